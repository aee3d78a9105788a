/** Splits YAML into tokens on demand, with indentation turned into explicit starts and ends of collections. */
import { type Cursor, END, isBlank, isSpaceOrEnd } from './cursor.ts';
import { blockScalar, isFlowIndicator, plainScalar, quotedScalar } from './strings.ts';

type Indicator = '[' | ']' | '{' | '}' | ',' | '-' | '?' | ':';
type Marker = 'blockMap' | 'blockList' | 'blockEnd' | '---' | '...' | 'end';
export type TokenType = Indicator | Marker | 'directive' | 'anchor' | 'alias' | 'tag' | 'plain' | 'string';

export interface Token {
  readonly type: TokenType;
  readonly line: number;
  readonly column: number;
  text: string;
  /** Whether it begins a key that has no `?`. Only a later colon tells; `required` makes a missing one an error. */
  key: 'no' | 'possible' | 'required';
}

/** How far from the start of a key its colon may be. This also bounds the queue. */
const MAX_KEY_LENGTH = 1024;
const NO_COLON = "could not find expected ':'";
const NAME = /[\w-]*/y;
/** YAML 1.2 allows more in names than libyaml does. */
const REST_OF_NAME = /[^ \t\n\u2028\u2029,[\]{}]*/y;
const TAG = /!<[^>\s]+>|![\w;/?:@&=+$,.!~*'()[\]%#-]*/y;

export class Tokens {
  readonly #cursor: Cursor;
  readonly #queue: Token[] = [];
  /** Columns of the open block collections. */
  readonly #indents: number[] = [-1];
  /** The latest token that may begin a key, outside flow collections and in each open one. */
  readonly #keys: (Token | undefined)[] = [undefined];
  #keyAllowed = true;
  #previous: TokenType = 'end';

  constructor(cursor: Cursor) {
    this.#cursor = cursor;
  }

  peek(): Token {
    while (this.#queue.length === 0 || this.#mayBeKey(this.#queue[0])) this.#scan();
    return this.#queue[0]!;
  }

  next(): Token {
    this.peek();
    return this.#queue.shift()!;
  }

  get #inFlow(): boolean {
    return this.#keys.length > 1;
  }

  get #indent(): number {
    return this.#indents[this.#indents.length - 1]!;
  }

  #mayBeKey(token: Token | undefined): token is Token {
    if (token === undefined || token.key === 'no') return false;
    const { line, column } = this.#cursor;
    if (line === token.line && column - token.column <= MAX_KEY_LENGTH) return true;
    this.#ruleOut(token);
    return false;
  }

  #ruleOut(token: Token | undefined = this.#keys[this.#keys.length - 1]): void {
    if (token?.key === 'required') throw this.#cursor.error(NO_COLON);
    if (token !== undefined) token.key = 'no';
  }

  #push(type: TokenType): Token {
    const token: Token = { type, line: this.#cursor.line, column: this.#cursor.column, text: '', key: 'no' };
    this.#queue.push(token);
    this.#previous = type;
    return token;
  }

  #indicator(type: Indicator, keyAllowed: boolean): void {
    this.#push(type);
    this.#cursor.at++;
    this.#keyAllowed = keyAllowed;
  }

  /** Adds a token that begins a node, and so perhaps a key. */
  #node(type: TokenType): Token {
    const token = this.#push(type);
    if (this.#keyAllowed) {
      this.#ruleOut();
      token.key = !this.#inFlow && token.column === this.#indent ? 'required' : 'possible';
      this.#keys[this.#keys.length - 1] = token;
    }
    this.#keyAllowed = false;
    return token;
  }

  #scan(): void {
    const cursor = this.#cursor;
    this.#skipToToken();
    this.#closeBlocks(cursor.column);
    const c = cursor.peek();
    if (c === END || (c === '%' && cursor.column === 0) || cursor.atDocumentMarker()) this.#boundary(c);
    else if (c === '[' || c === '{') {
      this.#node(c);
      cursor.at++;
      this.#keys.push(undefined);
      this.#keyAllowed = true;
    } else if (c === ']' || c === '}' || c === ',') {
      this.#ruleOut();
      if (c !== ',' && this.#inFlow) this.#keys.pop();
      this.#indicator(c, c === ',');
    } else if (c === '-' && isSpaceOrEnd(cursor.peek(1))) {
      this.#openBlock('blockList', 'block sequence entries');
      this.#ruleOut();
      this.#indicator(c, true);
    } else if (c === '?' && ((this.#inFlow && this.#previous !== ':') || isSpaceOrEnd(cursor.peek(1)))) {
      this.#openBlock('blockMap', 'mapping keys');
      this.#ruleOut();
      this.#indicator(c, !this.#inFlow);
    } else if (c === ':' && this.#isValueIndicator()) this.#colon();
    else this.#content(c);
  }

  #skipToToken(): void {
    const cursor = this.#cursor;
    for (;;) {
      if (this.#inFlow || !this.#keyAllowed) cursor.skipBlanks();
      else while (cursor.peek() === ' ') cursor.at++;
      if (cursor.peek() === '#') cursor.restOfLine();
      if (cursor.lineBreak() === '') return;
      if (!this.#inFlow) this.#keyAllowed = true;
    }
  }

  /** The end of the text, a directive or a document marker. */
  #boundary(c: string): void {
    const cursor = this.#cursor;
    if (c === END && cursor.column > 0) {
      cursor.line++;
      cursor.lineStart = cursor.at;
    }
    this.#closeBlocks(-1);
    this.#ruleOut();
    this.#keyAllowed = false;
    if (c === END) this.#push('end');
    else if (c === '%') {
      if (isSpaceOrEnd(cursor.peek(1))) throw cursor.error('could not find expected directive name');
      this.#push('directive').text = cursor.restOfLine();
    } else {
      this.#push(c === '-' ? '---' : '...');
      cursor.at += 3;
    }
  }

  #openBlock(type: 'blockMap' | 'blockList', what: string): void {
    if (this.#inFlow) return;
    if (!this.#keyAllowed) throw this.#cursor.error(`${what} are not allowed in this context`);
    if (this.#cursor.column <= this.#indent) return;
    this.#indents.push(this.#cursor.column);
    this.#push(type);
  }

  #closeBlocks(column: number): void {
    while (!this.#inFlow && this.#indent > column) {
      this.#indents.pop();
      this.#push('blockEnd');
    }
  }

  /** libyaml fails on `[::1]` and `{a: :b}`, where YAML 1.2 has a scalar. */
  #isValueIndicator(): boolean {
    const next = this.#cursor.peek(1);
    if (isSpaceOrEnd(next)) return true;
    return this.#inFlow && (isFlowIndicator(next) || !['[', '{', ',', ':'].includes(this.#previous));
  }

  #colon(): void {
    const start = this.#keys[this.#keys.length - 1];
    if (!this.#mayBeKey(start)) {
      this.#openBlock('blockMap', 'mapping values');
      this.#indicator(':', !this.#inFlow);
      return;
    }
    start.key = 'no';
    const index = this.#queue.lastIndexOf(start);
    this.#queue.splice(index, 0, { ...start, type: '?' });
    if (!this.#inFlow && start.column > this.#indent) {
      this.#indents.push(start.column);
      this.#queue.splice(index, 0, { ...start, type: 'blockMap' });
    }
    this.#indicator(':', false);
  }

  #content(c: string): void {
    const cursor = this.#cursor;
    if (c === '"' || c === "'") this.#node('string').text = quotedScalar(cursor);
    else if (c === '&' || c === '*') this.#node(c === '&' ? 'anchor' : 'alias').text = this.#name();
    else if (c === '!') this.#node('tag').text = this.#tag();
    else if ((c === '|' || c === '>') && !this.#inFlow) {
      this.#ruleOut();
      this.#push('string').text = blockScalar(cursor, this.#indent);
      this.#keyAllowed = true;
    } else if (isBlank(c) || '|>%@`'.includes(c)) throw cursor.error('found character that cannot start any token');
    else {
      const token = this.#node('plain');
      token.text = plainScalar(cursor, this.#indent, this.#inFlow);
      this.#keyAllowed = cursor.line > token.line && this.#atLineStart();
    }
  }

  #atLineStart(): boolean {
    const { text, lineStart } = this.#cursor;
    let { at } = this.#cursor;
    while (at > lineStart && isBlank(text[at - 1]!)) at--;
    return at === lineStart;
  }

  #name(): string {
    const cursor = this.#cursor;
    cursor.at++;
    let name = cursor.take(NAME);
    if (cursor.peek() !== ':') name += cursor.take(REST_OF_NAME);
    if (name === '' || cursor.peek() === '[' || cursor.peek() === '{')
      throw cursor.error('did not find expected alphabetic or numeric character');
    return name;
  }

  #tag(): string {
    const cursor = this.#cursor;
    const tag = cursor.take(TAG);
    if (tag === '!!' || (tag === '!' && cursor.peek() === '<')) throw cursor.error('did not find expected tag URI');
    if (!isSpaceOrEnd(cursor.peek())) throw cursor.error('did not find expected whitespace or line break');
    return tag;
  }
}
