/** Finds a text in a stream, also across chunks. */
export class TextSearch {
  readonly #text: Buffer;
  #tail = Buffer.alloc(0);

  constructor(text: string) {
    this.#text = Buffer.from(text);
  }

  /** The offsets in this chunk at which an occurrence ends. */
  next(chunk: Uint8Array): number[] {
    const { length } = this.#text;
    const data = Buffer.concat([this.#tail, chunk]);
    const ends: number[] = [];
    for (let at = data.indexOf(this.#text); at >= 0; at = data.indexOf(this.#text, at + length))
      ends.push(at + length - this.#tail.length);
    this.#tail = Buffer.from(data.subarray(1 - length));
    return ends;
  }
}
