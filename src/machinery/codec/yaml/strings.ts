/** Reads the text of plain, quoted and block scalars. `indent` is the column of the enclosing block collection, or -1. */
import { TextBuilder } from '../../../util/text-builder.ts';
import { type Cursor, END, isBlank, isBreak, isSpaceOrEnd } from './cursor.ts';

const EMPTY_LAST_LINE = /[ \t]*(?:#[^\n\u2028\u2029]*)?$/y;

/** Consumes blanks and line breaks, and returns what they fold to. A tab before `minColumn` is an error. */
function foldGap(cursor: Cursor, minColumn: number, escapedBreak = false): string {
  const start = cursor.at;
  cursor.skipBlanks();
  const first = cursor.lineBreak();
  if (first === '') return cursor.text.slice(start, cursor.at);
  let others: TextBuilder | undefined;
  for (let c = cursor.peek(); isBlank(c) || isBreak(c); c = cursor.peek()) {
    if (c === '\t' && cursor.column < minColumn) {
      if (cursor.take(EMPTY_LAST_LINE) === '') throw cursor.error('found a tab character that violates indentation');
    } else if (isBlank(c)) cursor.at++;
    else {
      others ??= new TextBuilder();
      others.add(cursor.lineBreak());
    }
  }
  const rest = others?.toString() ?? '';
  if (escapedBreak) return rest;
  return first === '\n' ? rest || ' ' : first + rest;
}

export const isFlowIndicator = (c: string): boolean => c === ',' || c === '[' || c === ']' || c === '{' || c === '}';

const endsKey = (next: string, inFlow: boolean): boolean =>
  isSpaceOrEnd(next) || (inFlow && (next === '[' || next === '{'));

/** The part of a plain scalar on this line, without trailing blanks. */
function plainLine(cursor: Cursor, inFlow: boolean): string {
  const start = cursor.at;
  let end = start;
  for (let c = cursor.peek(); c !== END && !isBreak(c); c = cursor.peek()) {
    if (c === ':' && endsKey(cursor.peek(1), inFlow)) break;
    if ((c === '#' && (cursor.at > end || end === start)) || (inFlow && isFlowIndicator(c))) break;
    cursor.at++;
    if (!isBlank(c)) end = cursor.at;
  }
  return cursor.text.slice(start, end);
}

export function plainScalar(cursor: Cursor, indent: number, inFlow: boolean): string {
  const first = plainLine(cursor, inFlow);
  let out: TextBuilder | undefined;
  while (isBreak(cursor.peek())) {
    const gap = foldGap(cursor, indent + 1);
    if ((!inFlow && cursor.column <= indent) || cursor.atDocumentMarker()) break;
    const line = plainLine(cursor, inFlow);
    if (line === '') break;
    out ??= new TextBuilder();
    out.add(gap);
    out.add(line);
  }
  return out === undefined ? first : first + out.toString();
}

const SINGLE_QUOTED = /[^'\n\u2028\u2029]*/y;
const DOUBLE_QUOTED = /[^"\\\n\u2028\u2029]*/y;

export function quotedScalar(cursor: Cursor): string {
  const quote = cursor.peek();
  const out = new TextBuilder();
  for (cursor.at++; ;) {
    if (cursor.atDocumentMarker()) throw cursor.error('found unexpected document indicator');
    const run = cursor.take(quote === '"' ? DOUBLE_QUOTED : SINGLE_QUOTED);
    const c = cursor.peek();
    if (c === END) throw cursor.error('found unexpected end of stream');
    let kept = run.length;
    if (isBreak(c)) while (kept > 0 && isBlank(run[kept - 1]!)) kept--;
    out.add(run.slice(0, kept));
    if (isBreak(c)) out.add(foldGap(cursor, 0));
    else if (c === '\\') out.add(escapeSequence(cursor));
    else if (c === "'" && cursor.peek(1) === "'") {
      out.add(c);
      cursor.at += 2;
    } else break;
  }
  cursor.at++;
  const text = out.toString();
  if (!text.isWellFormed()) throw cursor.error(BAD_CODE_POINT);
  return text;
}

const BAD_CODE_POINT = 'found invalid Unicode character escape code';
const ESCAPES: ReadonlyMap<string, string> = new Map(
  [...'0abt\tnvfre "\'/\\N_LP'].map((name, i) => [name, '\0\x07\b\t\t\n\v\f\r\x1b "\'/\\\x85\xa0\u2028\u2029'[i]!]),
);
const HEX_ESCAPES: ReadonlyMap<string, RegExp> = new Map([
  ['x', /[\da-f]{2}/iy],
  ['u', /[\da-f]{4}/iy],
  ['U', /[\da-f]{8}/iy],
]);

function escapeSequence(cursor: Cursor): string {
  cursor.at++;
  const name = cursor.peek();
  if (isBreak(name)) return foldGap(cursor, 0, true);
  cursor.at++;
  const simple = ESCAPES.get(name);
  if (simple !== undefined) return simple;
  const digits = HEX_ESCAPES.get(name);
  if (digits === undefined) throw cursor.error('found unknown escape character');
  const code = Number.parseInt(cursor.take(digits), 16);
  if (Number.isNaN(code)) throw cursor.error('did not find expected hexdecimal number');
  if (code > 0x10ffff) throw cursor.error(BAD_CODE_POINT);
  return String.fromCodePoint(code);
}

const BLOCK_HEADER = /[|>](?:[-+]\d?|\d[-+]?)?/y;

export function blockScalar(cursor: Cursor, indent: number): string {
  const header = cursor.take(BLOCK_HEADER);
  const digit = /\d/.exec(header)?.[0];
  if (digit === '0') throw cursor.error('found an indentation indicator equal to 0');
  endOfLine(cursor);
  let column = digit === undefined ? undefined : Math.max(indent, 0) + Number(digit);
  const leading = emptyLines(cursor, column);
  column ??= Math.max(leading.widest, indent + 1, 1);
  const out = new TextBuilder();
  let { breaks } = leading;
  let lineEnd = '';
  let wasIndented = false;
  while (cursor.column === column && cursor.peek() !== END) {
    const isIndented = isBlank(cursor.peek());
    const folds = header[0] === '>' && lineEnd === '\n' && !wasIndented && !isIndented;
    out.add(folds ? breaks || ' ' : lineEnd + breaks);
    out.add(cursor.restOfLine());
    wasIndented = isIndented;
    lineEnd = cursor.lineBreak();
    breaks = emptyLines(cursor, column).breaks;
  }
  if (!header.includes('-')) out.add(lineEnd);
  if (header.includes('+')) out.add(breaks);
  return out.toString();
}

/** Consumes the rest of a line that may hold only a comment. */
function endOfLine(cursor: Cursor): void {
  cursor.skipBlanks();
  if (cursor.peek() === '#') cursor.restOfLine();
  if (cursor.lineBreak() === '' && cursor.peek() !== END)
    throw cursor.error('did not find expected comment or line break');
}

/** Consumes empty lines and the next line's indentation, up to `column`. */
function emptyLines(cursor: Cursor, column = Infinity): { breaks: string; widest: number } {
  let breaks: TextBuilder | undefined;
  for (let widest = 0; ;) {
    while (cursor.column < column && cursor.peek() === ' ') cursor.at++;
    widest = Math.max(widest, cursor.column);
    if (cursor.column < column && cursor.peek() === '\t')
      throw cursor.error('found a tab character where an indentation space is expected');
    const found = cursor.lineBreak();
    if (found === '') return { breaks: breaks?.toString() ?? '', widest };
    breaks ??= new TextBuilder();
    breaks.add(found);
  }
}
