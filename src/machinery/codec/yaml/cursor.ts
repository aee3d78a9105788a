import { replaceMany } from '../../../util/text-builder.ts';
import { YamlSyntaxError } from './errors.ts';

export const END = '';

export const isBlank = (c: string): boolean => c === ' ' || c === '\t';
/** YAML 1.1 also breaks lines at the Unicode line and paragraph separators. */
export const isBreak = (c: string): boolean => c === '\n' || c === '\u2028' || c === '\u2029';
export const isSpaceOrEnd = (c: string): boolean => c === END || isBlank(c) || isBreak(c);

/** A position in a YAML text. Lines and columns count from 0. */
export class Cursor {
  readonly text: string;
  at = 0;
  line = 0;
  lineStart = 0;

  constructor(text: string) {
    this.text = ['\r\n', '\r', '\x85'].reduce((out, lineEnd) => replaceMany(out, lineEnd, '\n'), text);
  }

  get column(): number {
    return this.at - this.lineStart;
  }

  peek(ahead = 0): string {
    const at = this.at + ahead;
    return at < this.text.length ? this.text[at]! : END;
  }

  /** Consumes what a sticky pattern matches here. The pattern must not match a line break. */
  take(pattern: RegExp): string {
    const start = this.at;
    pattern.lastIndex = start;
    if (pattern.test(this.text)) this.at = pattern.lastIndex;
    return this.text.slice(start, this.at);
  }

  skipBlanks(): void {
    while (isBlank(this.peek())) this.at++;
  }

  /** Stops before the line break. */
  restOfLine(): string {
    return this.take(LINE);
  }

  /** Consumes a line break, if there is one. */
  lineBreak(): string {
    const c = this.peek();
    if (!isBreak(c)) return '';
    this.lineStart = ++this.at;
    this.line++;
    return c;
  }

  atDocumentMarker(): boolean {
    const { text, at } = this;
    return (
      this.column === 0 && (text.startsWith('---', at) || text.startsWith('...', at)) && isSpaceOrEnd(this.peek(3))
    );
  }

  /** go-yaml names every line but the first. */
  error(message: string): YamlSyntaxError {
    return new YamlSyntaxError(`yaml: ${this.line === 0 ? '' : `line ${this.line + 1}: `}${message}`);
  }
}

const LINE = /[^\n\u2028\u2029]*/y;
