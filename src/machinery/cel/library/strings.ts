import { requireRoom, spend } from '../../../util/work-meter.ts';
import { isOn } from '../../api/features.ts';
import type { Definition } from '../functions.ts';
import { type CelList, Fault, hasPairs, ITEM_BYTES, joined, plainText, sizeOf, TextList } from '../values.ts';
import { formatString } from './format-string.ts';

/** cel-go's strings extension, version 2. Positions count code points. */

const outOfRange = (index: bigint) => new Fault(`index out of range: ${index}`);

/** The offset in code units of a position, or the text's length beyond its end. */
function offsetOf(text: string, position: bigint): number {
  const count = Math.min(Number(position), text.length);
  if (!hasPairs(text)) return count;
  spend(count);
  let offset = 0;
  for (let i = 0; i < count && offset < text.length; i++) offset += text.codePointAt(offset)! > 0xffff ? 2 : 1;
  return offset;
}

const positionOf = (text: string, offset: number): bigint => (offset < 0 ? -1n : BigInt(sizeOf(text.slice(0, offset))));

/** Counts the worst case of a substring search. */
const searching = (text: string, part: string): void => spend(Math.floor((text.length * part.length) / 16));

function charAt(text: string, index: bigint): string {
  if (index < 0n || index > BigInt(sizeOf(text))) throw outOfRange(index);
  return text.slice(offsetOf(text, index), offsetOf(text, index + 1n));
}

/** Where the empty string is found when the search starts at `from`. */
function emptyIndex(text: string, from: bigint): bigint {
  if (!isOn('CelStricterArguments')) return from;
  if (from < 0n) throw outOfRange(from);
  const size = BigInt(sizeOf(text));
  return from > size ? size : from;
}

function indexOf(text: string, part: string, from = 0n): bigint {
  if (part === '') return emptyIndex(text, from);
  if (from < 0n) throw outOfRange(from);
  searching(text, part);
  return positionOf(text, text.indexOf(part, offsetOf(text, from)));
}

function lastIndexOf(text: string, part: string, from?: bigint): bigint {
  const size = BigInt(sizeOf(text));
  if (part === '') return emptyIndex(text, from ?? size);
  if (from !== undefined && from < 0n) throw outOfRange(from);
  if (from !== undefined && from >= size) return -1n;
  searching(text, part);
  return positionOf(text, text.lastIndexOf(part, offsetOf(text, from ?? size)));
}

function mapAscii(text: string, letters: RegExp, to: (part: string) => string): string {
  if (!/[^\0-\x7f]/.test(text)) return to(text);
  spend(10 * text.length);
  requireRoom(ITEM_BYTES * text.length);
  return text.replace(letters, to);
}
const lower = (text: string) => mapAscii(text, /[A-Z]+/g, (part) => part.toLowerCase());
const upper = (text: string) => mapAscii(text, /[a-z]+/g, (part) => part.toUpperCase());

/** Cuts at the first `cuts` separators, or at all if that is negative. An empty separator is found between characters. */
function cut(text: string, separator: string, cuts: number): TextList {
  searching(text, separator);
  const parts = new TextList([]);
  if (text === '' && separator === '') return parts;
  let from = 0;
  while (parts.size !== cuts) {
    const at = separator === '' ? from + (text.codePointAt(from)! > 0xffff ? 2 : 1) : text.indexOf(separator, from);
    if (at < 0 || at === text.length) break;
    spend(5);
    parts.push(text.slice(from, at));
    from = at + separator.length;
  }
  parts.push(text.slice(from));
  return parts;
}

/** Replaces the first `limit` occurrences; all where it is negative. An empty `from` is found around every character. */
function replace(text: string, from: string, to: string, limit = -1n): string {
  if (limit === 0n) return text;
  if (from !== '') return joined(cut(text, from, Number(limit)).items as string[], to);
  const parts = cut(text, '', Number(limit) - 1).items as string[];
  parts.unshift('');
  if (limit < 0n || parts.length <= limit) parts.push('');
  return joined(parts, to);
}

const split = (text: string, separator: string, limit = -1n): TextList =>
  limit === 0n ? new TextList([]) : cut(text, separator, Number(limit) - 1);

function substring(text: string, from: bigint, to?: bigint): string {
  const size = BigInt(sizeOf(text));
  if (to !== undefined && from > to) throw new Fault(`invalid substring range. start: ${from}, end: ${to}`);
  if (from < 0n || from > size) throw outOfRange(from);
  if (to !== undefined && (to < 0n || to > size)) throw outOfRange(to);
  return text.slice(offsetOf(text, from), offsetOf(text, to ?? size));
}

/** White space as Go's unicode package has it. */
const SPACE = /[\t\n\v\f\r \u0085\u00a0\u1680\u2000-\u200a\u2028\u2029\u202f\u205f\u3000]/;

function trim(text: string): string {
  let [start, end] = [0, text.length];
  while (start < end && SPACE.test(text[start]!)) start++;
  while (end > start && SPACE.test(text[end - 1]!)) end--;
  spend(3 * (text.length - (end - start)));
  return text.slice(start, end);
}

function join(list: CelList, separator = ''): string {
  const parts = list.toArray();
  const other = parts.find((part) => typeof part !== 'string');
  if (other !== undefined) throw new Fault(`join: invalid input: ${plainText(other)}`);
  return joined(parts as string[], separator);
}

const ESCAPES: Readonly<Record<string, string>> = {
  '\x07': '\\a',
  '\b': '\\b',
  '\f': '\\f',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\v': '\\v',
  '\\': '\\\\',
  '"': '\\"',
};
const quote = (text: string) => `"${text.toWellFormed().replace(/[\p{Cc}"\\]/gu, (c) => ESCAPES[c] ?? c)}"`;

export const strings: readonly Definition[] = [
  ['string_char_at_int', 'string.charAt(int): string', charAt],
  ['string_index_of_string', 'string.indexOf(string): int', indexOf],
  ['string_index_of_string_int', 'string.indexOf(string, int): int', indexOf],
  ['string_last_index_of_string', 'string.lastIndexOf(string): int', lastIndexOf],
  ['string_last_index_of_string_int', 'string.lastIndexOf(string, int): int', lastIndexOf],
  ['string_lower_ascii', 'string.lowerAscii(): string', lower],
  ['string_upper_ascii', 'string.upperAscii(): string', upper],
  ['string_replace_string_string', 'string.replace(string, string): string', replace],
  ['string_replace_string_string_int', 'string.replace(string, string, int): string', replace],
  ['string_split_string', 'string.split(string): list(string)', split],
  ['string_split_string_int', 'string.split(string, int): list(string)', split],
  ['string_substring_int', 'string.substring(int): string', substring],
  ['string_substring_int_int', 'string.substring(int, int): string', substring],
  ['string_trim', 'string.trim(): string', trim],
  ['string_format', 'string.format(list(dyn)): string', formatString],
  ['strings_quote', 'strings.quote(string): string', quote],
  ['list_join', 'list(string).join(): string', join],
  ['list_join_string', 'list(string).join(string): string', join],
];
