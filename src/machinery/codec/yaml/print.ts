import { floatText } from '../../../util/go-numbers.ts';
import { utf8Length } from '../../../util/go-strings.ts';
import { replaceMany, TextBuilder } from '../../../util/text-builder.ts';
import { isObject, type JsonObject, type JsonValue, WrittenNumber } from '../../api/object.ts';
import { levelsToIndent, YAML_WIDTH as WIDTH } from '../json/indentation.ts';
import { render, type Style } from '../json/render.ts';
import { readsAsText } from './scalars.ts';

/** Longer keys are written as complex ones. */
export const MAX_SIMPLE_KEY_BYTES = 128;

/** YAML with sorted keys, as sigs.k8s.io/yaml prints it: two spaces, lists not indented, text folded at 80 columns. */
export function stringifyYaml(value: JsonValue): string {
  const out = new TextBuilder();
  block(value, 0, '', levelsToIndent(value, 'yaml'), out);
  return out.toString();
}

const FLOW: Style = {
  list: ['[', ']'],
  map: ['{', '}'],
  separator: ', ',
  key: (name) => `${utf8Length(name) > MAX_SIMPLE_KEY_BYTES ? '? ' : ''}${doubleQuoted(name, 0, 0, false)}: `,
  scalar: (value) => (typeof value === 'string' ? doubleQuoted(value, 0, 0, false) : scalar(value, 0, 0)),
};

/** Appends a value whose first line begins with `lead`; what follows it is indented by `indent`, for `levels` more levels. */
function block(value: JsonValue, indent: number, lead: string, levels: number, out: TextBuilder): void {
  const keys = isMap(value) ? Object.keys(value).filter((key) => value[key] !== undefined) : [];
  if (!(keys.length > 0 || (Array.isArray(value) && value.length > 0)))
    out.add(`${lead}${scalar(value, indent, lead.length)}\n`);
  else if (levels === 0) out.add(`${lead}${render(value, FLOW)}\n`);
  else if (Array.isArray(value)) {
    const dash = `${pad(indent)}- `;
    for (let i = 0; i < value.length; i++) block(value[i]!, indent + 2, i === 0 ? `${lead}- ` : dash, levels - 1, out);
  } else {
    const spaces = pad(indent);
    for (const [i, key] of keys.sort(compareKeys).entries())
      member(key, (value as JsonObject)[key]!, indent, i === 0 ? lead : spaces, levels - 1, out);
  }
}

function member(key: string, value: JsonValue, indent: number, lead: string, levels: number, out: TextBuilder): void {
  const name = text(key, 0, 0, true);
  let start = `${lead}${name}:`;
  if (key.includes('\n') || utf8Length(key) > MAX_SIMPLE_KEY_BYTES) {
    out.add(`${lead}? ${name}\n`);
    start = `${pad(indent)}:`;
  }
  const isList = Array.isArray(value) && value.length > 0;
  if (!isList && !(isMap(value) && Object.keys(value).length > 0))
    out.add(`${start} ${scalar(value, indent + 2, start.length + 1)}\n`);
  else if (levels === 0) out.add(`${start} ${render(value, FLOW)}\n`);
  else {
    const inner = isList ? indent : indent + 2;
    out.add(`${start}\n`);
    block(value, inner, pad(inner), levels, out);
  }
}

/** A scalar or empty collection that begins at `column`; further lines are indented by `indent`. */
function scalar(value: JsonValue, indent: number, column: number): string {
  if (typeof value === 'string') return text(value, indent, column, false);
  if (typeof value === 'number') return number(value);
  if (value instanceof WrittenNumber) return number(Number(value.literal));
  if (Array.isArray(value)) return '[]';
  return isMap(value) ? '{}' : String(value);
}

/** Go's shortest %g: an exponent from a million on, of at least two digits. Integers are printed as such. */
function number(value: number): string {
  return Number.isInteger(value) && value > -(2 ** 63) && value < 2 ** 64 ? String(value) : floatText(value);
}

/** What a double-quoted string must escape. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what it looks for
const UNPRINTABLE = /[\u0000-\u0009\u000b-\u001f\u007f-\u009f\u2028\u2029\ufeff\ufffe\uffff]|[\ud800-\udfff]/;
const LEADING_INDICATOR = /^(?:[#,[\]{}&*!|>'"%@`]|[?:-](?:[ \n]|$)|---|\.\.\.)/;
const INNER_INDICATOR = /:(?:[ \n]|$)|[ \n]#/;

/** How go-yaml writes a string. */
export function stringStyle(value: string, isKey: boolean): 'double' | 'literal' | 'single' | 'plain' {
  if (UNPRINTABLE.test(value) || / \n/.test(value)) return 'double';
  if (value.includes('\n')) return isKey || value.endsWith(' ') ? 'double' : 'literal';
  if (!readsAsText(value)) return 'double';
  return /^ | $/.test(value) || LEADING_INDICATOR.test(value) || INNER_INDICATOR.test(value) ? 'single' : 'plain';
}

function text(value: string, indent: number, column: number, key: boolean): string {
  switch (stringStyle(value, key)) {
    case 'double':
      return doubleQuoted(value, indent, column, !key);
    case 'literal':
      return literal(value, indent);
    case 'single':
      return `'${fold(replaceMany(value, "'", "''"), indent, column + 1, !key, true)}'`;
    default:
      return fold(value, indent, column, !key, false);
  }
}

/** Breaks at single spaces past the width; quoted text never at its first or last character. */
function fold(value: string, indent: number, column: number, allowed: boolean, quoted: boolean): string {
  if (!allowed || column + value.length <= WIDTH || !value.includes(' ')) return value;
  const out = new TextBuilder();
  let from = 0;
  for (let i = 0, at = column; i < value.length; i++) {
    const lone = value[i] === ' ' && value[i - 1] !== ' ' && value[i + 1] !== ' ';
    if (lone && at > WIDTH && (!quoted || (i > 0 && i < value.length - 1))) {
      out.add(`${value.slice(from, i)}\n${pad(indent)}`);
      from = i + 1;
      at = indent;
    } else at++;
  }
  return out.toString() + value.slice(from);
}

export function literal(value: string, indent: number, step = 2): string {
  const hint = /^[ \n]/.test(value) ? step : '';
  const chomp = !value.endsWith('\n') ? '-' : value === '\n' || value.endsWith('\n\n') ? '+' : '';
  const body = value.endsWith('\n') ? value.slice(0, -1) : value;
  const out = new TextBuilder();
  const newline = `\n${pad(indent)}`;
  for (let from = 0; from <= body.length;) {
    const found = body.indexOf('\n', from);
    const end = found < 0 ? body.length : found;
    out.add(end === from ? '\n' : newline + body.slice(from, end));
    from = end + 1;
  }
  return `|${hint}${chomp}${out}`;
}

const ESCAPES: ReadonlyMap<number, string> = new Map([
  [0x00, '0'],
  [0x07, 'a'],
  [0x08, 'b'],
  [0x09, 't'],
  [0x0a, 'n'],
  [0x0b, 'v'],
  [0x0c, 'f'],
  [0x0d, 'r'],
  [0x1b, 'e'],
  [0x22, '"'],
  [0x5c, '\\'],
  [0x85, 'N'],
  [0x2028, 'L'],
  [0x2029, 'P'],
]);

export function doubleQuoted(value: string, indent: number, column: number, allowed: boolean): string {
  const out = new TextBuilder();
  let from = 0;
  for (let i = 0, at = column + 1; i < value.length; i++) {
    const code = value.codePointAt(i)!;
    const isBreak = allowed && code === 0x20 && at > WIDTH && i > 0 && i < value.length - 1 && value[i - 1] !== ' ';
    const isPlain =
      code >= 0x20 && code < 0x7f ? code !== 0x22 && code !== 0x5c : code !== 0x0a && !UNPRINTABLE.test(value[i]!);
    if (!isBreak && isPlain) {
      at++;
      continue;
    }
    const shown = isBreak ? `\n${pad(indent)}${value[i + 1] === ' ' ? '\\' : ''}` : escaped(code);
    out.add(value.slice(from, i));
    out.add(shown);
    at = isBreak ? shown.length - 1 : at + shown.length;
    if (code > 0xffff) i++;
    from = i + 1;
  }
  return `"${out}${value.slice(from)}"`;
}

function escaped(code: number): string {
  const short = ESCAPES.get(code);
  if (short !== undefined) return `\\${short}`;
  const hex = code.toString(16).toUpperCase();
  if (code <= 0xff) return `\\x${hex.padStart(2, '0')}`;
  return code <= 0xffff ? `\\u${hex.padStart(4, '0')}` : `\\U${hex.padStart(8, '0')}`;
}

function pad(indent: number): string {
  return ' '.repeat(indent);
}

function isMap(value: JsonValue): value is JsonObject {
  return isObject(value) && !(value instanceof WrittenNumber);
}

const LETTER = /\p{L}/uy;
const DIGIT = /\p{Nd}/uy;
const DIGITS = /[0-9]{0,64}/y;

function matchesAt(pattern: RegExp, text: string, at: number): boolean {
  pattern.lastIndex = at;
  return pattern.test(text);
}

/** go-yaml's order of keys: letters after everything else, runs of digits by their value. */
function compareKeys(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  let i = 0;
  while (i < length && a.charCodeAt(i) === b.charCodeAt(i)) i++;
  if (i === length) return a.length - b.length;
  if (i > 0 && a.codePointAt(i - 1)! > 0xffff) i--;
  const isLetter = matchesAt(LETTER, a, i);
  if (isLetter !== matchesAt(LETTER, b, i)) return isLetter ? 1 : -1;
  return (isLetter ? 0 : compareNumbers(a, b, i)) || a.codePointAt(i)! - b.codePointAt(i)!;
}

function compareNumbers(a: string, b: string, at: number): number {
  // A zero inside a number counts by its place: 10 and 1 differ there, 01 and 1 do not.
  let inside = false;
  if (a[at] === '0' || b[at] === '0') {
    for (let j = at - 1; j >= 0 && !inside && matchesAt(DIGIT, a, j); j--) inside = a[j] !== '0';
  }
  const [p, q] = [digitsFrom(a, at), digitsFrom(b, at)];
  const [x, y] = inside ? [p, q] : [p.replace(/^0+/, ''), q.replace(/^0+/, '')];
  return x.length - y.length || (x < y ? -1 : x > y ? 1 : p.length - q.length);
}

/** Go's sum overflows at 19 digits. Stopping soon after keeps one long key from slowing each comparison. */
function digitsFrom(text: string, at: number): string {
  matchesAt(DIGITS, text, at);
  return text.slice(at, DIGITS.lastIndex);
}
