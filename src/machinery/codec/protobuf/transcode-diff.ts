/**
 * Compares two JSON documents that the server wrote (valid, without whitespace), without tokenizing the second.
 *
 * The loops over bytes have literals for JSON's punctuation, because bundling turns constants into variables.
 */

/** The values of a document that may differ in another: strings, literals and objects that are opaque to the caller. */
export class JsonDiff {
  /** Start, end and id of each value, in the document's order. */
  readonly #values: Int32Array;
  #length = 0;
  /** By id: where the other document has its value. The end is 0 if the values are equal. */
  readonly start: Int32Array;
  readonly end: Int32Array;
  /** By id: 1 if a value that differs is now a string without escapes. */
  readonly isPlain: Uint8Array;
  #ids = 0;

  /** Ids are below `capacity`. */
  constructor(capacity: number) {
    this.#values = new Int32Array(3 * capacity);
    this.start = new Int32Array(capacity);
    this.end = new Int32Array(capacity);
    this.isPlain = new Uint8Array(capacity);
  }

  /** Begins a document whose ids are below `ids`. */
  clear(ids: number): void {
    this.#ids = ids;
    this.#length = 0;
  }

  add(start: number, end: number, id: number): void {
    this.#values[this.#length++] = start;
    this.#values[this.#length++] = end;
    this.#values[this.#length++] = id;
  }

  /** Whether `other` differs from `base` only in these values, each of which is still a string, a literal or an object. */
  compare(base: Uint8Array, other: Uint8Array): boolean {
    const values = this.#values;
    const a = new DataView(base.buffer, base.byteOffset, base.length);
    const b = new DataView(other.buffer, other.byteOffset, other.length);
    this.end.fill(0, 0, this.#ids);
    for (let at = 0, shift = 0, i = 0; ; i += 3) {
      at = firstDifference(a, b, at, shift, Math.min(base.length, other.length - shift));
      if (at === base.length) return at + shift === other.length;
      // A number can differ just after its end.
      while (i < this.#length && values[i + 1]! < at) i += 3;
      if (i === this.#length || values[i]! > at) return false;
      const start = values[i]! + shift;
      if (typeOf(base[values[i]!]) !== typeOf(other[start])) return false;
      const plainEnd = endOfPlainString(other, start);
      const end = plainEnd || endOfValue(other, start);
      const id = values[i + 2]!;
      this.start[id] = start;
      this.end[id] = end;
      this.isPlain[id] = plainEnd === 0 ? 0 : 1;
      at = values[i + 1]!;
      shift = end - at;
    }
  }
}

function firstDifference(a: DataView, b: DataView, from: number, shift: number, limit: number): number {
  let at = from;
  // Equal doubles have equal bytes, except for the two zeros, and JSON has no zero byte.
  while (at + 8 <= limit && a.getFloat64(at, true) === b.getFloat64(at + shift, true)) at += 8;
  while (at < limit && a.getUint8(at) === b.getUint8(at + shift)) at++;
  return at;
}

/** The first byte of a value, or 0 for a literal. `]` is where a list has no value. */
const typeOf = (byte: number | undefined): number =>
  byte === 0x22 /* " */ || byte === 0x7b /* { */ || byte === 0x5b /* [ */ || byte === 0x5d /* ] */ ? byte : 0;

/** 0 for a string with escapes, or any other value. */
function endOfPlainString(bytes: Uint8Array, start: number): number {
  if (bytes[start] !== 0x22) return 0;
  for (let at = start + 1, { length } = bytes; at < length; at++) {
    const byte = bytes[at]!;
    if (byte === 0x22) return at + 1;
    if (byte === 0x5c /* \ */) break;
  }
  return 0;
}

function endOfValue(bytes: Uint8Array, start: number): number {
  const { length } = bytes;
  let at = start;
  for (let depth = 0; at < length; at++) {
    const byte = bytes[at]!;
    if (byte === 0x22) {
      for (at++; at < length && bytes[at] !== 0x22; at++) if (bytes[at] === 0x5c /* \ */) at++;
    } else if (byte === 0x7b) depth++;
    else if (depth === 0 && (byte === 0x2c /* , */ || byte === 0x7d /* } */ || byte === 0x5d)) break;
    else if (byte === 0x7d) depth--;
  }
  return at;
}
