import { spend } from '../../util/work-meter.ts';
import type { Constant } from './ast.ts';
import { type Issue, syntaxIssue } from './issues.ts';

/** Words of an expression (cel-spec, "Syntax"). */
export type Token =
  | { kind: 'op'; text: string; at: number }
  | { kind: 'ident'; text: string; at: number; escaped: boolean }
  | { kind: 'literal'; text: string; value: Constant; at: number }
  | { kind: 'end'; text: '<EOF>'; at: number };

const OPERATORS = [
  '==',
  '!=',
  '<=',
  '>=',
  '&&',
  '||',
  ...['<', '>', '+', '-', '*', '/', '%', '!', '?', ':', '.', ',', '(', ')', '[', ']', '{', '}'],
];
const HALVES: ReadonlySet<string> = new Set(['=', '&', '|']);
const SIMPLE_ESCAPES: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  '\\': '\\',
  "'": "'",
  '"': '"',
  '`': '`',
  '?': '?',
};
const HEX_ESCAPES: Readonly<Record<string, number>> = { x: 2, X: 2, u: 4, U: 8 };
const HEX = /^[0-9a-fA-F]$/;
const OCTAL = /^[0-7]$/;
const FIRST_OCTAL = /^[0-3]$/;
const MAX_UINT = 2n ** 64n - 1n;

const isLetter = (char: string | undefined) => char !== undefined && /[A-Za-z_]/.test(char);
const isDigit = (char: string | undefined) => char !== undefined && /[0-9]/.test(char);

class Lexer {
  /** Characters that begin no word, which are passed over. */
  readonly issues: Issue[] = [];
  readonly #chars: readonly string[];
  #i = 0;

  constructor(source: string) {
    this.#chars = [...source];
  }

  *tokens(): Generator<Token> {
    for (;;) {
      this.#skip();
      const at = this.#i;
      if (at >= this.#chars.length) {
        yield { kind: 'end', text: '<EOF>', at };
        return;
      }
      spend(150);
      const token = this.#next(at);
      if (token !== undefined) yield token;
    }
  }

  #skip(): void {
    for (;;) {
      const char = this.#chars[this.#i];
      if (char === ' ' || char === '\t' || char === '\n' || char === '\r' || char === '\f') this.#i++;
      else if (char === '/' && this.#chars[this.#i + 1] === '/') {
        while (this.#i < this.#chars.length && this.#chars[this.#i] !== '\n') this.#i++;
      } else return;
    }
  }

  #text(from: number): string {
    return this.#chars.slice(from, this.#i).join('');
  }

  /** Passes over what has been read since `at`. */
  #pass(at: number): undefined {
    this.issues.push({ at, message: `Syntax error: token recognition error at: '${this.#text(at)}'` });
  }

  #next(at: number): Token | undefined {
    const char = this.#chars[at]!;
    const string = this.#stringStart(at);
    if (string !== undefined) return this.#string(at, string);
    if (isDigit(char) || (char === '.' && isDigit(this.#chars[at + 1]))) return this.#number(at);
    if (isLetter(char)) return this.#word(at);
    if (char === '`') return this.#escapedWord(at);
    const text = [char + (this.#chars[at + 1] ?? ''), char].find((op) => OPERATORS.includes(op));
    // half of a word of two signs is told of with the sign that should have been its other half
    const length = text?.length ?? (HALVES.has(char) ? 2 : 1);
    this.#i = Math.min(at + length, this.#chars.length);
    if (text === undefined) return this.#pass(at);
    return { kind: 'op', text, at };
  }

  #word(at: number): Token {
    while (isLetter(this.#chars[this.#i]) || isDigit(this.#chars[this.#i])) this.#i++;
    const text = this.#text(at);
    if (text === 'true' || text === 'false') return { kind: 'literal', text, value: text === 'true', at };
    if (text === 'null') return { kind: 'literal', text, value: null, at };
    if (text === 'in') return { kind: 'op', text, at };
    return { kind: 'ident', text, at, escaped: false };
  }

  #escapedWord(at: number): Token | undefined {
    this.#i++;
    while (this.#i < this.#chars.length && /[A-Za-z0-9_.\-/ ]/.test(this.#chars[this.#i]!)) this.#i++;
    if (this.#chars[this.#i] !== '`' || this.#i === at + 1) {
      this.#i = Math.min(this.#i + 1, this.#chars.length);
      return this.#pass(at);
    }
    this.#i++;
    return { kind: 'ident', text: this.#text(at).slice(1, -1), at, escaped: true };
  }

  #number(at: number): Token {
    let end = at;
    while (end < at + 400 && /[\w.+-]/.test(this.#chars[end] ?? '')) end++;
    spend(5 * (end - at));
    const rest = this.#chars.slice(at, end).join('');
    const float = /^(?:\d+\.\d+(?:[eE][+-]?\d+)?|\d+[eE][+-]?\d+|\.\d+(?:[eE][+-]?\d+)?)/.exec(rest)?.[0];
    const int = /^(?:0x[0-9a-fA-F]+|\d+)/.exec(rest)?.[0] ?? '';
    if (float !== undefined && float.length > int.length) {
      this.#i += float.length;
      if (!Number.isFinite(Number(float))) throw syntaxIssue(at, 'invalid double literal');
      return { kind: 'literal', text: float, value: Number(float), at };
    }
    this.#i += int.length;
    const unsigned = this.#chars[this.#i] === 'u' || this.#chars[this.#i] === 'U';
    if (unsigned) this.#i++;
    const value = BigInt(int);
    if (unsigned) {
      if (value > MAX_UINT) throw syntaxIssue(at, 'invalid uint literal');
      return { kind: 'literal', text: `${int}u`, value: { uint: value }, at };
    }
    return { kind: 'literal', text: int, value, at };
  }

  /** Prefixes and quotes of a string literal that begins here. */
  #stringStart(at: number): { raw: boolean; bytes: boolean; quote: string; length: number } | undefined {
    const match = /^([rRbB]{0,2})("""|'''|"|')/.exec(this.#chars.slice(at, at + 5).join(''));
    if (match === null) return undefined;
    const [all, prefix, quote] = match as unknown as [string, string, string];
    const lower = prefix.toLowerCase();
    if (lower === 'rr' || lower === 'bb') return undefined;
    return { raw: lower.includes('r'), bytes: lower.includes('b'), quote, length: all.length };
  }

  #string(at: number, start: { raw: boolean; bytes: boolean; quote: string; length: number }): Token | undefined {
    const { raw, bytes, quote } = start;
    this.#i += start.length;
    const out = new TextCollector(bytes);
    for (;;) {
      const char = this.#chars[this.#i];
      const open = char === undefined || (quote.length === 1 && (char === '\n' || char === '\r'));
      if (open) return this.#unended(at, start);
      if (this.#chars.slice(this.#i, this.#i + quote.length).join('') === quote) break;
      if (char === '\\' && !raw) {
        if (!this.#escape(at, out)) return this.#unended(at, start);
      } else {
        out.text(char);
        this.#i++;
      }
    }
    this.#i += quote.length;
    return { kind: 'literal', text: this.#text(at), value: out.value(), at };
  }

  /** A string that cannot go on here: its longest beginning that is a word counts, else all is passed over. */
  #unended(at: number, { quote, length }: { quote: string; length: number }): Token | undefined {
    spend(50 * (this.#i - at));
    const prefix = length - quote.length;
    if (prefix > 0) {
      this.#i = at + prefix;
      return { kind: 'ident', text: this.#text(at), at, escaped: false };
    }
    if (quote.length === 3) {
      this.#i = at + 2;
      return { kind: 'literal', text: this.#text(at), value: '', at };
    }
    this.#i = Math.min(this.#i + 1, this.#chars.length);
    return this.#pass(at);
  }

  /** Reads an escape sequence; false where it is none, at the character that is wrong. */
  #escape(at: number, out: TextCollector): boolean {
    const kind = this.#chars[this.#i + 1] ?? '';
    const simple = SIMPLE_ESCAPES[kind];
    if (simple !== undefined) {
      out.text(simple);
      this.#i += 2;
      return true;
    }
    const hex = HEX_ESCAPES[kind];
    this.#i += hex === undefined ? 1 : 2;
    const digits = Array.from({ length: hex ?? 3 }, (_, i) =>
      hex !== undefined ? HEX : i === 0 ? FIRST_OCTAL : OCTAL,
    );
    const from = this.#i;
    for (const digit of digits) {
      if (!digit.test(this.#chars[this.#i] ?? '')) return false;
      this.#i++;
    }
    const code = Number.parseInt(this.#text(from), hex === undefined ? 8 : 16);
    if (code > 0x10ffff || (code >= 0xd800 && code < 0xe000)) throw syntaxIssue(at, 'invalid unicode code point');
    if (hex !== undefined && hex > 2) out.text(String.fromCodePoint(code));
    else out.octet(code);
    return true;
  }
}

/** Gathers a string literal, or the bytes of one. */
class TextCollector {
  readonly #bytes: number[] | undefined;
  readonly #text: string[] = [];

  constructor(bytes: boolean) {
    this.#bytes = bytes ? [] : undefined;
  }

  text(text: string): void {
    if (this.#bytes === undefined) this.#text.push(text);
    else if (text < '\x80') this.#bytes.push(text.charCodeAt(0));
    else this.#bytes.push(...new TextEncoder().encode(text));
  }

  /** A byte, or the character of that number. */
  octet(code: number): void {
    if (this.#bytes === undefined) this.#text.push(String.fromCodePoint(code));
    else this.#bytes.push(code);
  }

  value(): Constant {
    return this.#bytes === undefined ? this.#text.join('') : { bytes: new Uint8Array(this.#bytes) };
  }
}

/**
 * Splits a source into words, the last of which is the end; `issues` are about what is no word and was passed over.
 * Throws a {@link SyntaxIssue}.
 */
export function tokenize(source: string): { tokens: Token[]; issues: readonly Issue[] } {
  const lexer = new Lexer(source);
  return { tokens: [...lexer.tokens()], issues: lexer.issues };
}
