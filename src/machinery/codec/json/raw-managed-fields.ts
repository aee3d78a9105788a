const KEY = ',"managedFields":';

/**
 * Carries managedFields from stored JSON to compact JSON as text. They are about half of the cost of parsing and printing
 * an object, and no column of a built-in table reads them.
 */
export class RawManagedFields {
  /** Random, so that no user's text contains it. */
  readonly #marker = crypto.randomUUID();
  readonly #texts: string[] = [];

  /** Replaces the first list of managed fields by a placeholder. */
  readonly cut = (json: string): string => {
    const found = json.indexOf(`${KEY}[`);
    if (found < 0) return json;
    const start = found + KEY.length;
    const end = endOfArray(json, start);
    const index = this.#texts.push(json.slice(start, end)) - 1;
    return `${json.slice(0, start)}"${this.#marker}${index}"${json.slice(end)}`;
  };

  /** Replaces the placeholders that reached the output. */
  restore(json: string): string {
    const restored = (part: string) => this.#texts[Number.parseInt(part, 10)] + part.slice(part.indexOf('"') + 1);
    const [first, ...rest] = json.split(`"${this.#marker}`);
    return first + rest.map(restored).join('');
  }
}

function endOfArray(json: string, start: number): number {
  let depth = 0;
  let quoted = false;
  for (let at = start; at < json.length; at++) {
    const code = json.charCodeAt(at);
    if (code === 0x22 /* " */) quoted = !quoted;
    else if (code === 0x5c /* \ */) at++;
    else if (code === 0x5b /* [ */ && !quoted) depth++;
    else if (code === 0x5d /* ] */ && !quoted && --depth === 0) return at + 1;
  }
  return json.length;
}
