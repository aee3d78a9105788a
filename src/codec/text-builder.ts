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
