import { byteString } from '../../../util/base64.ts';
import { escapeHtml } from '../../../util/go-json-escapes.ts';
import type { JsonObject, JsonValue } from '../../api/object.ts';
import { isObject, rawJSON, setKey, WrittenNumber } from '../../api/object.ts';
import { MAX_VALUES } from '../limits.ts';
import { decodeUtf8 } from '../utf8.ts';
import { levelsToIndent } from './indentation.ts';
import { LiteralCursor } from './literals.ts';
import {
  type Entry,
  endOfString,
  JsonCharacterError,
  JsonSyntaxError,
  type Limits,
  type ParsedValue,
  Parser,
} from './parser.ts';

export { JsonSyntaxError, type ParsedValue };

const NO_DUPLICATES: readonly string[] = [];
const NO_LITERALS: ReadonlyMap<string, string> = new Map();
const NO_ENTRIES: ReadonlyMap<JsonObject, readonly Entry[]> = new Map();

/** A tree that did not come from text (the result of a patch), or whose text had nothing special. */
export function plainValue(value: JsonValue): ParsedValue {
  return { value, duplicates: NO_DUPLICATES, literals: NO_LITERALS, entries: NO_ENTRIES, strict: NO_DUPLICATES };
}

/** Deepest nesting of a request. Go allows 10,000, but later stages recurse over the tree and have a 1 MB stack. */
export const MAX_JSON_DEPTH = 1500;

export const REQUEST_LIMITS: Limits = {
  depth: MAX_JSON_DEPTH,
  pathCharacters: 8 << 20,
  values: MAX_VALUES,
  duplicates: 10_000,
};
/** Whatever an earlier version accepted must stay readable. */
const STORED_LIMITS: Limits = { depth: 10_000, pathCharacters: Infinity, values: Infinity, duplicates: Infinity };

/**
 * Parses strict JSON, as text or as its bytes (what is no UTF-8 becomes U+FFFD). Whole numbers beyond 2^53 become bigint.
 * Throws {@link JsonSyntaxError}.
 */
export function parseJson(source: string | Uint8Array, limits: Limits = REQUEST_LIMITS): ParsedValue {
  const text = typeof source === 'string' ? source : decodeUtf8(source);
  const plain = SURROGATE.test(text) ? undefined : parsePlainJson(text, limits.values);
  if (plain !== undefined) return plainValue(plain);
  try {
    return new Parser(text, limits).parse();
  } catch (error) {
    if (!(error instanceof JsonCharacterError) || ASCII.test(text)) throw error;
    // Go looks at bytes: outside ASCII it names the first one of a character.
    const bytes = typeof source === 'string' ? new TextEncoder().encode(source) : source;
    return new Parser(byteString(bytes), limits).parse();
  }
}

/** JSON text that the native parser reads as a whole: no repeated keys, and only integers of up to 15 digits. */
export function parsePlainJson(text: string, maxValues = Infinity): JsonValue | undefined {
  const keys = plainKeyCount(text, maxValues);
  if (keys < 0) return undefined;
  const value = tryNative(text);
  return value !== undefined && countKeys(value) === keys ? value : undefined;
}

const ASCII = /^[\0-\x7f]*$/;

/** Only the tree of {@link parseJson}, the last of repeated keys; for text that the server wrote itself. */
export function parseTree(text: string): JsonValue {
  if (!(LONG_DIGITS.test(text) && LONG_NUMBER.test(text))) {
    const value = tryNative(text);
    if (value !== undefined) return value;
  }
  return parseJson(text, STORED_LIMITS).value;
}

const LONG_DIGITS = /\d{16}/;
/** Slower, but passes over most digits in strings, such as those of a resourceVersion or a digest. */
const LONG_NUMBER = /(?<!["\w])\d{16}/;
/** A surrogate written as an escape may stand alone, which Go replaces. */
export const SURROGATE: RegExp = /\\u[dD]/;

/** The tree of JSON text whose numbers are to be given back as they were written. Throws {@link JsonSyntaxError}. */
export function parseRawJson(text: string, limits: Limits = STORED_LIMITS): JsonValue {
  const { value, literals } = parseJson(text, limits);
  return asWritten(value, LiteralCursor.of(literals));
}

/** A part of a parsed tree with its numbers as they were written. Shares the parts that have no literals. */
export function asWritten(value: JsonValue, literals: LiteralCursor | undefined): JsonValue {
  if (literals === undefined) return value;
  if (Array.isArray(value)) return value.map((item, i) => asWritten(item, literals.child(i)));
  if (isObject(value)) {
    const out: JsonObject = {};
    for (const key of Object.keys(value)) setKey(out, key, asWritten(value[key] ?? null, literals.child(key)));
    return out;
  }
  const literal = literals.literalOf(value);
  return literal === undefined ? value : (new WrittenNumber(literal) as unknown as JsonValue);
}

/** JSON text; `pretty`: two spaces, as curl and browsers get it. Neither ends in a newline. */
export function stringifyJson(value: JsonValue, pretty = false): string {
  if (!pretty) return escapeHtml(jsonText(value));
  const levels = levelsToIndent(value, 'json');
  return escapeHtml(levels === Infinity ? jsonText(value, 2) : partlyIndented(value, levels, '\n'));
}

function partlyIndented(value: JsonValue, levels: number, newline: string): string {
  if (levels === 0 || typeof value !== 'object' || value === null) return jsonText(value);
  const inner = `${newline}  `;
  const isList = Array.isArray(value);
  const lines = Object.entries(value)
    .filter(([, member]) => member !== undefined)
    .map(
      ([key, member]) =>
        inner + (isList ? '' : `${JSON.stringify(key)}: `) + partlyIndented(member!, levels - 1, inner),
    );
  const body = lines.length === 0 ? '' : lines.join(',') + newline;
  return isList ? `[${body}]` : `{${body}}`;
}

/** `JSON.stringify` that also writes bigint. */
export function jsonText(value: JsonValue, indent?: number): string {
  try {
    return JSON.stringify(value, undefined, indent);
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    return JSON.stringify(value, bigintAsRaw, indent);
  }
}

function bigintAsRaw(_: string, value: unknown): unknown {
  return typeof value === 'bigint' ? rawJSON(String(value)) : value;
}

function tryNative(text: string): JsonValue | undefined {
  try {
    return JSON.parse(text) as JsonValue;
  } catch {
    return undefined;
  }
}

const QUOTE = 0x22;
const COLON = 0x3a;

/**
 * How many keys a JSON text writes out, or -1 when the native parser would lose something: a fraction, an exponent,
 * more than 15 digits, `-0`, great depth, or perhaps more than `maxValues`. Says nothing about whether the text is well formed.
 */
function plainKeyCount(text: string, maxValues: number): number {
  let values = 1;
  let keys = 0;
  let digits = 0;
  let depth = 0;
  for (let i = 0; i < text.length; i++) {
    const c = text.charCodeAt(i);
    if (c === QUOTE) {
      i = endOfString(text, i + 1);
      digits = 0;
    } else if (c === COLON) keys++;
    else if (c >= 0x30 && c <= 0x39) {
      if (++digits > 15 || (c === 0x30 && text.charCodeAt(i - 1) === 0x2d)) return -1;
    } else if (digits > 0 && (c === 0x2e || c === 0x65 || c === 0x45)) return -1;
    else {
      digits = 0;
      if (c === 0x2c) values++;
      else if (c === 0x7b || c === 0x5b) {
        if (++depth > MAX_JSON_DEPTH) return -1;
        // `}` and `]` are two after `{` and `[`.
        if (text.charCodeAt(i + 1) !== c + 2) values++;
      } else if (c === 0x7d || c === 0x5d) depth--;
    }
  }
  return values > maxValues ? -1 : keys;
}

/** The values of a JSON text, counted without building them. */
export function countValues(text: string): number {
  let values = 1;
  for (let i = 0; i < text.length; i++) {
    const c = text.charCodeAt(i);
    if (c === QUOTE) i = endOfString(text, i + 1);
    else if (c === 0x2c || ((c === 0x7b || c === 0x5b) && text.charCodeAt(i + 1) !== c + 2)) values++;
  }
  return values;
}

function countKeys(value: JsonValue): number {
  if (typeof value !== 'object' || value === null) return 0;
  let total = 0;
  if (Array.isArray(value)) {
    for (const item of value) total += countKeys(item);
    return total;
  }
  for (const key in value) {
    total += 1;
    const inner = value[key] as JsonValue;
    if (typeof inner === 'object' && inner !== null) total += countKeys(inner);
  }
  return total;
}
