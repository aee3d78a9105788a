const BATCH = 1024;

/** Joins many short pieces. `+=` would keep a rope node of 32 bytes for each until the text is first read. */
export class TextBuilder {
  #joined = '';
  #pieces: string[] = [];

  add(piece: string): void {
    if (piece === '' || this.#pieces.push(piece) < BATCH) return;
    this.#joined += this.#pieces.join('');
    this.#pieces = [];
  }

  toString(): string {
    return this.#joined + this.#pieces.join('');
  }
}

/** `replaceAll` for a text that may have millions of matches, for each of which V8 would keep rope nodes. */
export function replaceMany(text: string, search: string, replacement: string): string {
  let at = text.indexOf(search);
  if (at < 0) return text;
  const out = new TextBuilder();
  let from = 0;
  for (; at >= 0; at = text.indexOf(search, from)) {
    out.add(text.slice(from, at));
    out.add(replacement);
    from = at + search.length;
  }
  out.add(text.slice(from));
  return out.toString();
}

/**
 * `replace` for a global pattern that matches single characters, of which a text may have millions. V8 keeps every match and
 * its replacement until the call ends, so the text is taken in pieces.
 */
export const escapeMany = (text: string, characters: RegExp, escaped: (character: string) => string): string =>
  text.replace(/.{1,4096}/gsu, (piece) => piece.replace(characters, escaped));
