/** Decodes a YAML stream as libyaml does: UTF-8, or UTF-16 after a byte order mark. */
import { sequenceAt } from './utf8.ts';

const utf8 = new TextDecoder();
const CONTROL = { error: 'control characters are not allowed' };

/** The text without its byte order mark, or libyaml's error. */
export function decodeYaml(bytes: Uint8Array): string | { error: string } {
  const mark = (bytes[0] ?? 0) * 256 + (bytes[1] ?? 0);
  const text = mark === 0xfffe || mark === 0xfeff ? fromUtf16(bytes, mark === 0xfffe) : fromUtf8(bytes);
  return typeof text === 'string' && UNPRINTABLE.test(text) ? CONTROL : text;
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: these are what it looks for
const UNPRINTABLE = /[\0-\x08\x0b\x0c\x0e-\x1f\x7f-\x84\x86-\x9f\ufffe\uffff]/;

function fromUtf16(bytes: Uint8Array, littleEndian: boolean): string | { error: string } {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const surrogateAt = (at: number): number => view.getUint16(at, littleEndian) & 0xfc00;
  for (let at = 2; at < bytes.length; at += 2) {
    if (at + 2 > bytes.length) return { error: 'incomplete UTF-16 character' };
    if (surrogateAt(at) === 0xdc00) return { error: 'unexpected low surrogate area' };
    if (surrogateAt(at) !== 0xd800) continue;
    at += 2;
    if (at + 2 > bytes.length) return { error: 'incomplete UTF-16 surrogate pair' };
    if (surrogateAt(at) !== 0xdc00) return { error: 'expected low surrogate area' };
  }
  return new TextDecoder(littleEndian ? 'utf-16le' : 'utf-16be').decode(bytes);
}

function fromUtf8(bytes: Uint8Array): string | { error: string } {
  const text = utf8.decode(bytes);
  if (!text.includes('\ufffd')) return text;
  for (let at = 0; at < bytes.length; ) {
    const width = sequenceAt(bytes, at);
    if (typeof width === 'string')
      return UNPRINTABLE.test(utf8.decode(bytes.subarray(0, at))) ? CONTROL : { error: width };
    at += width;
  }
  return text;
}
