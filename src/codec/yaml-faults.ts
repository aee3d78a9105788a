import type { LineCounter } from 'yaml';
import type { JsonValue } from '../api/object.ts';
import { sequenceAt } from './utf8.ts';

/** A fault that the library has found: where it begins and ends. */
export interface YamlFault {
  code: string;
  message: string;
  pos: [number, number];
}

/** Who finds a fault upstream: the scanner counts lines from one, the parser from none, and neither names the first. */
type Finder = 'scanner' | 'parser';

interface Row {
  /** What the library says, its code first. */
  pattern: RegExp;
  words: string;
  finder: Finder;
  /** Lines further down, or where the fault ends, that upstream finds it. */
  later?: number | 'end';
  /** What the text before the fault must be like. */
  after?: RegExp;
}

const NO_VALUES = 'mapping values are not allowed in this context';
const NO_COLON = "could not find expected ':'";
const NO_KEY = 'did not find expected key';
const NO_TOKEN = 'found character that cannot start any token';

/** The library's faults in libyaml's words; the first row that fits one of a document's faults counts. */
const rows: readonly Row[] = [
  { pattern: /Missing closing/, words: 'found unexpected end of stream', finder: 'scanner' },
  { pattern: /end with a }/, words: "did not find expected ',' or '}'", finder: 'parser' },
  { pattern: /end with a \]/, words: "did not find expected ',' or ']'", finder: 'parser' },
  { pattern: /^BAD_INDENT Flow map/, words: "did not find expected ',' or '}'", finder: 'parser' },
  { pattern: /^BAD_INDENT Flow seq/, words: "did not find expected ',' or ']'", finder: 'parser' },
  { pattern: /^BAD_INDENT/, words: NO_KEY, finder: 'parser' },
  { pattern: /^BAD_SCALAR_START/, words: NO_TOKEN, finder: 'scanner' },
  { pattern: /^BAD_ALIAS/, words: 'did not find expected alphabetic or numeric character', finder: 'scanner' },
  { pattern: /^TAG_RESOLVE_FAILED/, words: 'did not find expected tag URI', finder: 'scanner' },
  {
    pattern: /^BAD_DQ_ESCAPE.* \\[xuU](?![\da-fA-F]{8})/,
    words: 'did not find expected hexdecimal number',
    finder: 'scanner',
  },
  { pattern: /^BAD_DQ_ESCAPE/, words: 'found unknown escape character', finder: 'scanner' },
  { pattern: /Block scalar header/, words: 'did not find expected comment or line break', finder: 'scanner' },
  { pattern: /Missing directives-end/, words: 'could not find expected directive name', finder: 'scanner' },
  { pattern: /A block sequence may not be|block-seq-ind on same line/, words: NO_KEY, finder: 'parser' },
  { pattern: /^MULTILINE_IMPLICIT_KEY/, words: NO_VALUES, finder: 'scanner', later: 'end', after: /^\s*$|:[ \t]+$/ },
  { pattern: /^MULTILINE_IMPLICIT_KEY/, words: NO_COLON, finder: 'scanner', later: 'end' },
  { pattern: /^BLOCK_AS_IMPLICIT_KEY/, words: NO_VALUES, finder: 'scanner' },
  { pattern: /Implicit map keys need/, words: NO_COLON, finder: 'scanner', later: 1 },
  {
    pattern: /scalar at node end/,
    words: "did not find expected '-' indicator",
    finder: 'parser',
    after: /^- [\s\S]*\n$/,
  },
  { pattern: /scalar at node end/, words: NO_KEY, finder: 'parser' },
  {
    pattern: /Unexpected flow-\w+-end|within flow collections/,
    words: 'did not find expected node content',
    finder: 'parser',
  },
  { pattern: /Missing , or :/, words: "did not find expected ',' or '}'", finder: 'parser' },
];

/** A value as Go writes it in its own syntax, where what YAML gave is untyped. */
export function goSyntax(value: JsonValue): string {
  if (value === null) return 'interface {}(nil)';
  if (Array.isArray(value)) return `[]interface {}{${value.map(goSyntax).join(', ')}}`;
  if (typeof value !== 'object') return typeof value === 'string' ? JSON.stringify(value) : String(value);
  const members = Object.entries(value).map(([key, member]) => `${JSON.stringify(key)}:${goSyntax(member ?? null)}`);
  return `map[interface {}]interface {}{${members.join(', ')}}`;
}

/** What go-yaml says of a text with these faults: `line 2: did not find expected key`. */
export function faultText(faults: readonly YamlFault[], text: string, lines: LineCounter): string {
  for (const { pattern, words, finder, later = 0, after } of rows) {
    const fault = faults.find(
      ({ code, message, pos }) => pattern.test(`${code} ${message}`) && (after?.test(text.slice(0, pos[0])) ?? true),
    );
    if (fault === undefined) continue;
    const [start, end] = fault.pos;
    let before = lines.linePos(later === 'end' ? end : start).line - 1 + (later === 'end' ? 0 : later);
    // a text that does not end its last line is read as if it did
    if (finder === 'parser' && text.slice(end).trim() === '' && /^BAD_INDENT|^MISSING/.test(fault.code)) {
      before = lines.linePos(text.length).line - (text.endsWith('\n') ? 1 : 0);
    }
    if (before === 0) return words;
    return `line ${finder === 'scanner' ? before + 1 : before}: ${words}`;
  }
  return faults[0]!.message.split('\n')[0]!;
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: these are what it looks for
const UNPRINTABLE = /[\0-\x08\x0b\x0c\x0e-\x1f\x7f-\x84\x86-\x9f\ufffe\uffff]/;

export const controlFault = (text: string): string | undefined =>
  UNPRINTABLE.test(text) ? 'control characters are not allowed' : undefined;

/** libyaml's first error about the characters of a UTF-8 stream, if any. `text`: the bytes, decoded leniently. */
export function readerFault(bytes: Uint8Array, text: string): string | undefined {
  if (!text.includes('\ufffd')) return controlFault(text);
  for (let at = 0; at < bytes.length; ) {
    const width = sequenceAt(bytes, at);
    if (typeof width === 'string') return controlFault(new TextDecoder().decode(bytes.subarray(0, at))) ?? width;
    at += width;
  }
  return controlFault(text);
}
