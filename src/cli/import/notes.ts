/** Collects how the copy differs from its source, in memory that does not grow with the number of objects. */
import type { KubeObject } from '../../machinery/api/object.ts';

const MAX_EXAMPLES = 3;
const MAX_EXAMPLE_LENGTH = 300;

export function labelOf({ kind, metadata: { namespace, name } }: KubeObject): string {
  return `${kind} ${namespace ? `${namespace}/` : ''}${name}`;
}

export class Notes {
  readonly #notes = new Map<string, { count: number; examples: string[] }>();

  add(message: string, example?: string, count = 1): void {
    const note = this.#notes.get(message) ?? { count: 0, examples: [] };
    note.count += count;
    if (example !== undefined && note.examples.length < MAX_EXAMPLES)
      note.examples.push(example.slice(0, MAX_EXAMPLE_LENGTH));
    this.#notes.set(message, note);
  }

  addAll(other: Notes): void {
    for (const [message, { count, examples }] of other.#notes) {
      this.add(message, undefined, count);
      for (const example of examples) this.add(message, example, 0);
    }
  }

  lines(): string[] {
    const lines = [...this.#notes].map(([message, { count, examples }]) => {
      const rest = count > examples.length ? ` and ${count - examples.length} more` : '';
      return examples.length === 0 ? message : `${message}: ${examples.join(', ')}${rest}`;
    });
    return lines.sort();
  }
}
