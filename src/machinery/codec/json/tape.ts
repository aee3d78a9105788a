/** Locates the values of JSON that the server wrote (valid, without whitespace), without building a tree. */
import type { JsonValue } from '../../api/object.ts';
import { parseTree } from './json.ts';

/** What a token is. `ESCAPED` is a string with escapes, `FIELD_SET` an object whose members have no tokens. */
export const PLAIN = 1;
export const OBJECT = 2;
export const LIST = 3;
export const FIELD_SET = 4;
const ESCAPED = 5;
const LITERAL = 6;

const MAX_TOKENS = 16_384;
const MAX_DEPTH = 64;
/** Up to this length a loop is faster than a call to the decoder. */
const SHORT = 32;
/** Integers of up to this many digits are exact. */
const EXACT_DIGITS = 15;
const NOTHING = new Uint8Array();
const FIELDS_KEY = new TextEncoder().encode('fieldsV1');
const decoder = new TextDecoder('utf-8', { fatal: false, ignoreBOM: true });

/**
 * Tokens are keys and values, numbered in the order in which they end. The last child of `t` is therefore `t - 1`, and its
 * previous sibling `first[t] - 1`. One tape is reused for many documents.
 *
 * The loops over bytes have literals for JSON's punctuation, because bundling turns constants into variables.
 */
export class JsonTape {
  bytes: Uint8Array = NOTHING;
  readonly start = new Int32Array(MAX_TOKENS);
  readonly end = new Int32Array(MAX_TOKENS);
  /** The first token within a token, or the token itself. */
  readonly first = new Int32Array(MAX_TOKENS);
  readonly kind = new Uint8Array(MAX_TOKENS);
  /** Start and first token of each open container. */
  readonly #open = new Int32Array(2 * MAX_DEPTH);

  /** Returns the root token; undefined if the document has too many tokens or levels. */
  load(bytes: Uint8Array): number | undefined {
    this.bytes = bytes;
    const { start, end, first, kind } = this;
    const { length } = bytes;
    const open = this.#open;
    let count = 0;
    let top = 0;
    for (let at = 0; at < length;) {
      const byte = bytes[at]!;
      let from = at++;
      let inner = count;
      if (count === kind.length || top === open.length) return undefined;
      if (byte === 0x22 /* " */) {
        kind[count] = PLAIN;
        for (; at < length; at++) {
          const next = bytes[at]!;
          if (next === 0x22) break;
          if (next !== 0x5c /* \ */) continue;
          kind[count] = ESCAPED;
          at++;
        }
        at++;
      } else if (byte === 0x7d /* } */ || byte === 0x5d /* ] */) {
        kind[count] = byte === 0x7d ? OBJECT : LIST;
        from = open[--top]!;
        inner = open[--top]!;
      } else if (byte === 0x7b /* { */ && bytes[from - 3] === 0x31 /* 1 */ && this.#followsFieldsKey(count, from)) {
        kind[count] = FIELD_SET;
        at = endOfObject(bytes, at);
      } else if (byte === 0x7b || byte === 0x5b /* [ */) {
        open[top++] = count;
        open[top++] = from;
        continue;
      } else {
        kind[count] = LITERAL;
        at = endOfLiteral(bytes, at);
      }
      start[count] = from;
      end[count] = at;
      first[count++] = inner;
      if (at < length && (bytes[at] === 0x2c /* , */ || bytes[at] === 0x3a) /* : */) at++;
    }
    return count - 1;
  }

  /** Drops the document, which may be a view of a whole page. */
  unload(): void {
    this.bytes = NOTHING;
  }

  /** Whether a token is the string with these bytes. */
  equals(token: number, text: Uint8Array): boolean {
    const start = this.start[token]! + 1;
    if (this.end[token]! - 1 - start !== text.length) return false;
    const { bytes } = this;
    for (let i = 0; i < text.length; i++) if (bytes[start + i] !== text[i]) return false;
    return true;
  }

  value(token: number): JsonValue {
    const start = this.start[token]!;
    const end = this.end[token]!;
    if (this.kind[token] === PLAIN) return this.#text(start + 1, end - 1);
    return simpleLiteral(this.bytes, start, end) ?? parseTree(this.#text(start, end));
  }

  /** Managed fields hold about half of an object's tokens, and are only copied. */
  #followsFieldsKey(count: number, at: number): boolean {
    return count > 0 && this.bytes[at - 1] === 0x3a && this.equals(count - 1, FIELDS_KEY);
  }

  #text(start: number, end: number): string {
    const { bytes } = this;
    let text = '';
    let at = start;
    if (end - start <= SHORT) for (; at < end && bytes[at]! < 0x80; at++) text += String.fromCharCode(bytes[at]!);
    return at === end ? text : decoder.decode(bytes.subarray(start, end));
  }
}

/** `from` is just inside the object. */
function endOfObject(bytes: Uint8Array, from: number): number {
  const { length } = bytes;
  let at = from;
  for (let depth = 1; depth > 0 && at < length;) {
    const byte = bytes[at++]!;
    if (byte === 0x7b) depth++;
    else if (byte === 0x7d) depth--;
    else if (byte === 0x22) {
      while (at < length) {
        const next = bytes[at++]!;
        if (next === 0x22) break;
        if (next === 0x5c) at++;
      }
    }
  }
  return at;
}

function endOfLiteral(bytes: Uint8Array, from: number): number {
  let at = from;
  while (at < bytes.length && bytes[at] !== 0x2c && bytes[at] !== 0x7d && bytes[at] !== 0x5d) at++;
  return at;
}

/** A boolean or a short natural number; undefined for any other value. */
function simpleLiteral(bytes: Uint8Array, start: number, end: number): boolean | number | undefined {
  if (bytes[start] === 0x74 /* t */) return true;
  if (bytes[start] === 0x66 /* f */) return false;
  if (end - start > EXACT_DIGITS) return undefined;
  let value = 0;
  for (let at = start; at < end; at++) {
    const digit = bytes[at]! - 0x30;
    if (digit < 0 || digit > 9) return undefined;
    value = value * 10 + digit;
  }
  return value;
}
