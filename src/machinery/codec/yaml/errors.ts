import type { JsonValue } from '../../api/object.ts';
import { goSyntaxStyle, render } from '../json/render.ts';
import { sequenceAt } from '../utf8.ts';

/** Malformed YAML; the message is of upstream's form (`yaml: line 2: …`). */
export class YamlSyntaxError extends Error {}

/** A value as Go writes it in its own syntax, where what YAML gave is untyped. */
export const goSyntax = (value: JsonValue): string => render(value, goSyntaxStyle('interface {}'));

// biome-ignore lint/suspicious/noControlCharactersInRegex: these are what it looks for
const UNPRINTABLE = /[\0-\x08\x0b\x0c\x0e-\x1f\x7f-\x84\x86-\x9f\ufffe\uffff]/;

export const controlError = (text: string): string | undefined =>
  UNPRINTABLE.test(text) ? 'control characters are not allowed' : undefined;

/** libyaml's first error about the characters of a UTF-8 stream, if any. `text`: the bytes, decoded leniently. */
export function readerError(bytes: Uint8Array, text: string): string | undefined {
  if (!text.includes('\ufffd')) return controlError(text);
  for (let at = 0; at < bytes.length;) {
    const width = sequenceAt(bytes, at);
    if (typeof width === 'string') return controlError(new TextDecoder().decode(bytes.subarray(0, at))) ?? width;
    at += width;
  }
  return controlError(text);
}
