/** Locates the values of JSON that the server wrote (valid, without whitespace), without building a tree. */
import type { JsonValue } from '../api/object.ts';
import { parseTree } from './json.ts';

const QUOTE = 0x22;
export const OPEN_BRACKET = 0x5b;
export const OPEN_BRACE = 0x7b;
const CLOSE_BRACKET = 0x5d;
const CLOSE_BRACE = 0x7d;
const COMMA = 0x2c;
const COLON = 0x3a;
const MAX_TOKENS = 16_384;
const MAX_DEPTH = 64;
/** Up to this length a loop is faster than a call to the decoder. */
const SHORT = 32;
const NOTHING = new Uint8Array();
const decoder = new TextDecoder();

/**
 * Tokens are keys and values, numbered in the order in which they end. The last child of `t` is therefore `t - 1`, and its
 * previous sibling `first[t] - 1`. One tape is reused for many documents.
 */
export class JsonTape {
  bytes: Uint8Array = NOTHING;
  readonly start = new Int32Array(MAX_TOKENS);
  readonly end = new Int32Array(MAX_TOKENS);
  /** The first token within a token, or the token itself. */
  readonly first = new Int32Array(MAX_TOKENS);
  /** 1 for a string without escapes. */
  readonly plain = new Uint8Array(MAX_TOKENS);
  /** Start and first token of each open container. */
  readonly #open = new Int32Array(2 * MAX_DEPTH);

  /** Returns the root token; undefined if the document has too many tokens or levels. */
  load(bytes: Uint8Array): number | undefined {
    this.bytes = bytes;
    const open = this.#open;
    let count = 0;
    let top = 0;
    for (let at = 0; at < bytes.length; ) {
      const byte = bytes[at]!;
      if (count === MAX_TOKENS || top === open.length) return undefined;
      if (byte === QUOTE) at = this.#string(count++, at);
      else if (byte === COMMA || byte === COLON) at++;
      else if (byte === OPEN_BRACE || byte === OPEN_BRACKET) {
        open[top++] = count;
        open[top++] = at++;
      } else if (byte === CLOSE_BRACE || byte === CLOSE_BRACKET)
        at = this.#add(count++, open[--top]!, at + 1, open[--top]!, 0);
      else at = this.#literal(count++, at);
    }
    return count - 1;
  }

  /** Drops the document, which may be a view of a whole page. */
  unload(): void {
    this.bytes = NOTHING;
  }

  firstByte(token: number): number {
    return this.bytes[this.start[token]!]!;
  }

  /** Whether a token is the string with these bytes. */
  equals(token: number, text: Uint8Array): boolean {
    const start = this.start[token]! + 1;
    if (this.end[token]! - 1 - start !== text.length) return false;
    for (let i = 0; i < text.length; i++) if (this.bytes[start + i] !== text[i]) return false;
    return true;
  }

  value(token: number): JsonValue {
    const text = this.#text(this.start[token]!, this.end[token]!);
    return this.plain[token] === 1 ? text.slice(1, -1) : parseTree(text);
  }

  #text(start: number, end: number): string {
    const { bytes } = this;
    let text = '';
    let at = start;
    if (end - start <= SHORT) for (; at < end && bytes[at]! < 0x80; at++) text += String.fromCharCode(bytes[at]!);
    return at === end ? text : decoder.decode(bytes.subarray(start, end));
  }

  #string(token: number, start: number): number {
    const { bytes } = this;
    const { length } = bytes;
    let plain = 1;
    let at = start + 1;
    // The hottest loop. It has literals for the quote and the backslash, because bundling turns constants into variables.
    for (; at < length; at++) {
      const byte = bytes[at]!;
      if (byte === 0x22) break;
      if (byte !== 0x5c) continue;
      plain = 0;
      at++;
    }
    return this.#add(token, start, at + 1, token, plain);
  }

  #literal(token: number, start: number): number {
    const { bytes } = this;
    let at = start + 1;
    while (at < bytes.length && bytes[at] !== COMMA && bytes[at] !== CLOSE_BRACE && bytes[at] !== CLOSE_BRACKET) at++;
    return this.#add(token, start, at, token, 0);
  }

  #add(token: number, start: number, end: number, first: number, plain: number): number {
    this.start[token] = start;
    this.end[token] = end;
    this.first[token] = first;
    this.plain[token] = plain;
    return end;
  }
}
