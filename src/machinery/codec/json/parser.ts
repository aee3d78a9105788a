import { type JsonObject, type JsonValue, setKey } from '../../api/object.ts';
import { LONG_PATHS, MAX_FINDINGS, tooMany } from '../limits.ts';
import type { Literals } from './literals.ts';

/** A parsed body with what a plain tree cannot say. */
export interface ParsedValue {
  value: JsonValue;
  /** Paths of the first repeated keys in document order, for example `metadata.labels.a` or `spec.containers[0].name`. */
  duplicates: readonly string[];
  /** Number literals by path, where the value prints otherwise: `3.0`, `3e0`, `1.50`. Integer fields reject these. */
  literals: Literals;
  /** All entries, in document order, of the objects that repeat a key (`value` keeps the last of each). */
  entries: ReadonlyMap<JsonObject, readonly Entry[]>;
  /** Findings of a strict reading of YAML: `line 2: key "a" already set in map`. */
  strict: readonly string[];
}
export type Entry = readonly [key: string, value: JsonValue];

/** Malformed JSON; the message is Go's (`unexpected end of JSON input`). */
export class JsonSyntaxError extends Error {}

/** Names the character that is invalid. */
export class JsonCharacterError extends JsonSyntaxError {}

/** The text may be JSON, but exceeds a limit. */
export class JsonLimitError extends JsonSyntaxError {}

export interface Limits {
  depth: number;
  values: number;
  duplicates: number;
  /** Total length of the paths in `duplicates` and `literals`, which can be thousands of times that of the text. */
  pathCharacters: number;
}

const BACKSLASH = 0x5c;

/** Index of the quote that ends a string whose content begins at `start`; the text's length when there is none. */
export function endOfString(text: string, start: number): number {
  let from = start;
  for (;;) {
    const end = text.indexOf('"', from);
    if (end < 0) return text.length;
    let slashes = 0;
    while (text.charCodeAt(end - 1 - slashes) === BACKSLASH && end - 1 - slashes >= start) slashes++;
    if (slashes % 2 === 0) return end;
    from = end + 1;
  }
}

const tooDeep = (character: string) => new JsonLimitError(`invalid character '${character}' exceeded max depth`);
const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][-+]?\d+)?/y;
const INTEGER = /^-?\d+$/;
const ESCAPES: ReadonlySet<string> = new Set('"\\/bfnrt');

/** The slow way: keeps repeated keys and literals, and words errors as Go does. */
export class Parser {
  readonly #text: string;
  readonly #limits: Limits;
  #pathCharacters = 0;
  #values = 0;
  #repeats = 0;
  #at = 0;
  #depth = 0;
  readonly #path: (string | number)[] = [];
  readonly #duplicates = new Set<string>();
  readonly #literals = new Map<string, string>();
  readonly #entries = new Map<JsonObject, Entry[]>();

  constructor(text: string, limits: Limits) {
    this.#text = text;
    this.#limits = limits;
  }

  parse(): ParsedValue {
    const value = this.#root();
    this.#space();
    if (this.#at < this.#text.length) this.#fail('after top-level value');
    return {
      value,
      duplicates: [...this.#duplicates],
      literals: this.#literals,
      entries: this.#entries,
      strict: [],
    };
  }

  #root(): JsonValue {
    try {
      return this.#value();
    } catch (error) {
      if (error instanceof RangeError) throw tooDeep(this.#text[this.#at - 1] === '[' ? '[' : '{');
      throw error;
    }
  }

  #value(): JsonValue {
    if (++this.#values > this.#limits.values) throw new JsonLimitError(tooMany(this.#limits.values));
    this.#space();
    const c = this.#text[this.#at];
    if (c === '{') return this.#nested(() => this.#object());
    if (c === '[') return this.#nested(() => this.#array());
    if (c === '"') return this.#string();
    if (c === 't') return this.#literal('true', true);
    if (c === 'f') return this.#literal('false', false);
    if (c === 'n') return this.#literal('null', null);
    if (c !== undefined && (c === '-' || (c >= '0' && c <= '9'))) return this.#number();
    return this.#fail('looking for beginning of value');
  }

  #nested<T>(read: () => T): T {
    if (++this.#depth > this.#limits.depth) throw tooDeep(this.#text[this.#at]!);
    const value = read();
    this.#depth--;
    return value;
  }

  #object(): JsonObject {
    const out: JsonObject = {};
    const keys: string[] = [];
    let entries: Entry[] | undefined;
    this.#at++;
    this.#space();
    if (this.#text[this.#at] === '}') {
      this.#at++;
      return out;
    }
    for (;;) {
      this.#space();
      if (this.#text[this.#at] !== '"') this.#fail('looking for beginning of object key string');
      const key = this.#string();
      this.#path.push(key);
      if (Object.hasOwn(out, key)) {
        if (++this.#repeats > this.#limits.duplicates)
          throw new JsonLimitError(`exceeded the limit of ${this.#limits.duplicates} duplicate keys`);
        entries ??= keys.map((earlier) => [earlier, out[earlier]!]);
        const path = this.#recordedPath();
        if (this.#duplicates.size < MAX_FINDINGS) this.#duplicates.add(path);
      }
      this.#space();
      if (this.#text[this.#at] !== ':') this.#fail('after object key');
      this.#at++;
      const value = this.#value();
      this.#path.pop();
      setKey(out, key, value);
      if (entries === undefined) keys.push(key);
      else entries.push([key, value]);
      this.#space();
      const c = this.#text[this.#at];
      if (c !== ',' && c !== '}') this.#fail('after object key:value pair');
      this.#at++;
      if (c === '}') break;
    }
    if (entries !== undefined) this.#entries.set(out, entries);
    return out;
  }

  #array(): JsonValue[] {
    const out: JsonValue[] = [];
    this.#at++;
    this.#space();
    if (this.#text[this.#at] === ']') {
      this.#at++;
      return out;
    }
    for (;;) {
      this.#path.push(out.length);
      out.push(this.#value());
      this.#path.pop();
      this.#space();
      const c = this.#text[this.#at];
      if (c !== ',' && c !== ']') this.#fail('after array element');
      this.#at++;
      // A copy has no spare slots, of which a short list would keep 16.
      if (c === ']') return out.slice();
    }
  }

  #string(): string {
    const end = endOfString(this.#text, this.#at + 1);
    const raw = this.#text.slice(this.#at + 1, end);
    this.#checkString(raw);
    if (end >= this.#text.length) throw new JsonSyntaxError('unexpected end of JSON input');
    this.#at = end + 1;
    return raw.includes('\\') ? (JSON.parse(`"${raw}"`) as string).toWellFormed() : raw;
  }

  /** Rejects control characters and unknown escapes. */
  #checkString(raw: string): void {
    for (let i = 0; i < raw.length; i++) {
      const c = raw.charCodeAt(i);
      if (c < 0x20) throw new JsonCharacterError(`invalid character ${quoteCharacter(raw[i])} in string literal`);
      if (c !== BACKSLASH) continue;
      const code = raw[++i];
      if (code === 'u') {
        const hex = raw.slice(i + 1, i + 5);
        const bad = /[^0-9a-fA-F]/.exec(hex);
        if (bad)
          throw new JsonCharacterError(
            `invalid character ${quoteCharacter(bad[0])} in \\u hexadecimal character escape`,
          );
        if (hex.length < 4) {
          const next = this.#at + 1 + raw.length < this.#text.length ? '"' : ' ';
          throw new JsonCharacterError(`invalid character ${quoteCharacter(next)} in \\u hexadecimal character escape`);
        }
        i += 4;
      } else if (code === undefined || !ESCAPES.has(code)) {
        throw new JsonCharacterError(`invalid character ${quoteCharacter(code ?? ' ')} in string escape code`);
      }
    }
  }

  #literal<T extends JsonValue>(word: string, value: T): T {
    for (let i = 1; i < word.length; i++) {
      if (this.#text[this.#at + i] !== word[i]) {
        this.#at += i;
        this.#fail(`in literal ${word} (expecting ${quoteCharacter(word[i])})`, ' ');
      }
    }
    this.#at += word.length;
    return value;
  }

  #number(): number | bigint {
    NUMBER.lastIndex = this.#at;
    const found = NUMBER.exec(this.#text);
    if (found === null) {
      this.#at++;
      return this.#fail('in numeric literal', ' ');
    }
    const literal = found[0];
    this.#at += literal.length;
    const next = this.#text[this.#at];
    if (next === '.') return this.#failAt(1, 'after decimal point in numeric literal');
    if (next === 'e' || next === 'E')
      return this.#failAt(/[-+]/.test(this.#text[this.#at + 1] ?? '') ? 2 : 1, 'in exponent of numeric literal');
    const value = Number(literal);
    if (INTEGER.test(literal)) {
      if (Number.isSafeInteger(value)) return value + 0; // An integer has no negative zero.
      // BigInt takes more than linear time.
      if (Math.abs(value) > 2 ** 63) return this.#keep(literal, value);
      const exact = BigInt(literal);
      return exact >= -(2n ** 63n) && exact < 2n ** 63n ? exact : this.#keep(literal, value);
    }
    return this.#keep(literal, value);
  }

  #keep(literal: string, value: number): number {
    if (String(value) !== literal) this.#literals.set(this.#recordedPath(), literal);
    return value;
  }

  #recordedPath(): string {
    const path = this.#path
      .map((step, i) => (typeof step === 'number' ? `[${step}]` : i === 0 ? step : `.${step}`))
      .join('');
    this.#pathCharacters += path.length;
    if (this.#pathCharacters > this.#limits.pathCharacters) {
      throw new JsonLimitError(LONG_PATHS);
    }
    return path;
  }

  #space(): void {
    for (;;) {
      const c = this.#text.charCodeAt(this.#at);
      if (c !== 0x20 && c !== 0x0a && c !== 0x0d && c !== 0x09) return;
      this.#at++;
    }
  }

  #failAt(offset: number, context: string): never {
    this.#at += offset;
    return this.#fail(context, ' ');
  }

  /** `atEnd`: what Go takes the end of the text for where more must come at once. */
  #fail(context: string, atEnd?: string): never {
    const character = this.#text[this.#at] ?? atEnd;
    if (character === undefined) throw new JsonSyntaxError('unexpected end of JSON input');
    throw new JsonCharacterError(`invalid character ${quoteCharacter(character)} ${context}`);
  }
}

function quoteCharacter(c: string | undefined): string {
  if (c === "'") return `'\\''`;
  if (c === '"') return `'"'`;
  const quoted = JSON.stringify(c ?? '').slice(1, -1);
  const shown = quoted.replace(/^\\u00/, '\\x').replace('\x7f', '\\x7f');
  return `'${shown.replace(/[\x80-\xa0\xad]/, (hidden) => `\\u00${hidden.charCodeAt(0).toString(16)}`)}'`;
}
