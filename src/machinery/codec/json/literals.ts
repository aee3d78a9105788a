/** Number literals by path (`spec.ports[0].port`), where the value prints otherwise: `3.0`, `3e0`, `1.50`. */
export type Literals = ReadonlyMap<string, string>;

type Entries = readonly (readonly [path: string, literal: string])[];

/**
 * Finds literals during a walk of a tree. Building each number's path would cost the length of all the keys above it, so
 * a step narrows a range of the sorted paths instead. Undefined stands for a part of the tree without literals.
 */
export class LiteralCursor {
  readonly #entries: Entries;
  readonly #start: number;
  readonly #end: number;
  /** Length of the prefix that the paths in the range share. */
  readonly #offset: number;
  readonly #isRoot: boolean;

  private constructor(entries: Entries, start: number, end: number, offset: number, isRoot = false) {
    this.#entries = entries;
    this.#start = start;
    this.#end = end;
    this.#offset = offset;
    this.#isRoot = isRoot;
  }

  static of(literals: Literals | undefined): LiteralCursor | undefined {
    if (literals === undefined || literals.size === 0) return undefined;
    const entries = [...literals].sort((a, b) => (a[0] < b[0] ? -1 : 1));
    return new LiteralCursor(entries, 0, entries.length, 0, true);
  }

  child(key: string | number): LiteralCursor | undefined {
    const step = typeof key === 'number' ? `[${key}]` : this.#isRoot ? key : `.${key}`;
    const start = this.#search(step, false);
    const end = this.#search(step, true);
    return start < end ? new LiteralCursor(this.#entries, start, end, this.#offset + step.length) : undefined;
  }

  /** How the value here was written, if it is still the parsed one. */
  literalOf(value: unknown): string | undefined {
    const [path, literal] = this.#entries[this.#start]!;
    return path.length === this.#offset && Number(literal) === value ? literal : undefined;
  }

  /** The first path that goes on with `step` or later text; with `after`, only later text. */
  #search(step: string, after: boolean): number {
    let low = this.#start;
    let high = this.#end;
    while (low < high) {
      const middle = (low + high) >> 1;
      const part = this.#entries[middle]![0].slice(this.#offset, this.#offset + step.length);
      if (after ? part <= step : part < step) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
