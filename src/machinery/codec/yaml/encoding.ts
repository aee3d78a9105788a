/** Decodes a YAML stream as libyaml does: UTF-8, or UTF-16 after a byte order mark. */
import { controlError, readerError } from './errors.ts';

const utf8 = new TextDecoder();

/** The text without its byte order mark, or libyaml's error. */
export function decodeYaml(bytes: Uint8Array): string | { error: string } {
  const mark = (bytes[0] ?? 0) * 256 + (bytes[1] ?? 0);
  const isUtf16 = mark === 0xfffe || mark === 0xfeff;
  const text = isUtf16 ? fromUtf16(bytes, mark === 0xfffe) : utf8.decode(bytes);
  if (typeof text !== 'string') return text;
  const error = isUtf16 ? controlError(text) : readerError(bytes, text);
  return error === undefined ? text : { error };
}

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
