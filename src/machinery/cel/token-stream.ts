import { spend } from '../../util/work-meter.ts';
import type { Issue } from './issues.ts';
import type { Token } from './lexer.ts';

/** Words and kinds of words in the order in which upstream's messages list what could have come. */
const ORDER = "'[' ']' '{' '}' '(' ')' '.' ',' '-' '!' '?' ':' 'true' 'false' 'null'"
  .split(' ')
  .concat(['NUM_FLOAT', 'NUM_INT', 'NUM_UINT', 'STRING', 'BYTES', 'IDENTIFIER', 'ESC_IDENTIFIER']);
const OPERAND = new Set(
  ORDER.filter((word) => !["']'", "'}'", "')'", "','", "'?'", "':'", 'ESC_IDENTIFIER'].includes(word)),
);
const OPERAND_OPS: ReadonlySet<string> = new Set(['[', '{', '(', '.', '-', '!']);
/** What may come after an operand, wherever it stands. */
const INFIX: ReadonlySet<string> = new Set('. [ * / % + - < <= >= > == != in && || ?'.split(' '));

const shownWord = ({ kind, text, ...rest }: Token): string =>
  kind === 'ident' && 'escaped' in rest && rest.escaped ? `'\`${text}\`'` : `'${text}'`;

function list(words: Iterable<string>): string {
  const wanted = new Set(words);
  const sorted = ORDER.filter((word) => wanted.has(word));
  return sorted.length === 1 ? sorted[0]! : `{${sorted.join(', ')}}`;
}

const isOp = (token: Token | undefined, text: string) => token?.kind === 'op' && token.text === text;

/** Whether an operand can begin with a word. */
function beginsOperand(token: Token | undefined): boolean {
  if (token === undefined || token.kind === 'end') return false;
  if (token.kind === 'op') return OPERAND_OPS.has(token.text);
  return token.kind === 'literal' || !token.escaped;
}

/**
 * The words of an expression. Where one is missing, too many or another, it says so and goes on, as the generated parser
 * of upstream does (ANTLR 4, DefaultErrorStrategy), so that the same faults are found.
 */
export class TokenStream {
  readonly issues: Issue[] = [];
  readonly #tokens: readonly Token[];
  /** What can end the parts that are being read, the innermost last. */
  readonly #ends: (readonly string[])[] = [['<EOF>']];
  /** After a fault nothing is told until a word fits again. */
  #recovering = false;
  /** What could come instead of the next operand. */
  #others: readonly string[] = [];
  #i = 0;
  readonly #source: string;

  constructor(tokens: readonly Token[], source: string) {
    this.#tokens = tokens;
    this.#source = source;
  }

  peek(): Token {
    return this.#tokens[this.#i]!;
  }

  take(): Token {
    const token = this.peek();
    if (token.kind !== 'end') this.#i++;
    this.#recovering = false;
    return token;
  }

  isOp(text: string): boolean {
    return isOp(this.peek(), text);
  }

  accept(text: string): Token | undefined {
    return this.isOp(text) ? this.take() : undefined;
  }

  /** Reads a part that one of these words ends. */
  within<T>(ends: readonly string[], read: () => T): T {
    this.#ends.push(ends);
    const out = read();
    this.#ends.pop();
    return out;
  }

  /** Whether the last word that was read is this one. */
  follows(text: string): boolean {
    return isOp(this.#tokens[this.#i - 1], text);
  }

  /** Tells what is wrong with the meaning of a word, which can be read all the same. */
  refuse(at: number, message: string): void {
    this.issues.push({ at, message });
  }

  #tell(message: string): void {
    if (!this.#recovering) this.issues.push({ at: this.peek().at, message: `Syntax error: ${message}` });
    this.#recovering = true;
  }

  /** Tells of a word that does not fit, and goes on where something that is being read can go on. */
  fail(message: string, fits: (token: Token) => boolean = () => false): void {
    this.#tell(message);
    this.#passOver((token) => fits(token) || (token.kind === 'op' && INFIX.has(token.text)));
  }

  /** Goes on at the next word that fits, or that can end a part that is being read. */
  #passOver(fits: (token: Token) => boolean): void {
    spend(300 + 30 * this.#ends.length);
    const ends = new Set(this.#ends.flat());
    for (let token = this.peek(); token.kind !== 'end'; token = this.peek()) {
      if (fits(token) || (token.kind === 'op' && ends.has(token.text))) return;
      this.#i++;
    }
  }

  /** Tells that the next word is none of those that could come. */
  mismatch(wanted: string): void {
    this.fail(`mismatched input ${shownWord(this.peek())} expecting ${wanted}`);
  }

  /** Passes over what is left of a part, up to what can end it. */
  leave(): void {
    this.#passOver(() => false);
  }

  /**
   * Takes a word that has to come; `others` could have come, too. Gives the place of what stands there; undefined where
   * that is something else altogether, so that the part cannot be read on.
   */
  expect(text: string, others: readonly string[] = []): number | undefined {
    const token = this.accept(text);
    if (token !== undefined) return token.at;
    const found = this.peek();
    const wanted = list([text, ...others].map((word) => `'${word}'`));
    if (isOp(this.#tokens[this.#i + 1], text)) {
      this.#tell(`extraneous input ${shownWord(found)} expecting ${wanted}`);
      this.#i++;
      return this.take().at;
    }
    const fits = text === ':' ? beginsOperand(found) : this.#canFollow(found);
    if (others.length === 0 && fits) this.#tell(`missing ${wanted} at ${shownWord(found)}`);
    else {
      this.mismatch(wanted);
      return undefined;
    }
    return found.at;
  }

  #canFollow({ kind, text }: Token): boolean {
    return (kind === 'op' && INFIX.has(text)) || this.#ends.at(-1)!.includes(text);
  }

  /** Says what could come instead of the operand that has to come next. */
  orElse(others: readonly string[]): void {
    this.#others = others;
  }

  /** Whether an operand begins here, or after one word that is too much, which is passed over. */
  operand(): boolean {
    const others = this.#others;
    this.#others = [];
    const found = this.peek();
    if (beginsOperand(found)) return true;
    const wanted = list([...OPERAND, ...others.map((word) => `'${word}'`)]);
    if (!beginsOperand(this.#tokens[this.#i + 1])) {
      this.fail(`mismatched input ${shownWord(found)} expecting ${wanted}`);
      return false;
    }
    this.#tell(`extraneous input ${shownWord(found)} expecting ${wanted}`);
    this.#i++;
    this.#recovering = false;
    return true;
  }

  /** The same after a sign (`!` or `-`), where no other sign can come. */
  signed(sign: Token): boolean {
    const found = this.peek();
    const fits = beginsOperand(found) && !this.isOp('!') && !this.isOp('-');
    if (fits && !(sign.text === '-' && isOp(this.#tokens[this.#i - 2], '!'))) return true;
    if (sign.text === '-') {
      if (beginsOperand(found)) {
        this.noAlternative(sign);
        return false;
      }
      this.#tell(`no viable alternative at input '${this.#between(sign)}'`);
      this.#recovering = false;
      return this.operand();
    }
    this.fail(`extraneous input ${shownWord(found)} expecting ${list(OPERAND)}`, beginsOperand);
    return beginsOperand(this.peek());
  }

  /** Tells that nothing can be read from `first` to here. */
  noAlternative(first: Token): void {
    this.#tell(`no viable alternative at input '${this.#between(first)}'`);
    const isPart = () => this.isOp('.') || this.isOp('[');
    do {
      if (isPart()) this.#i++;
      this.fail('');
    } while (isPart());
  }

  /** The source from a word to the next one, as it is written. */
  #between(first: Token): string {
    const { kind, at, text } = this.peek();
    spend(2 * this.#source.length);
    return kind === 'end' ? first.text : [...this.#source].slice(first.at, at + [...text].length).join('');
  }

  /** The end of all; one word more is too much, others are wrong. */
  end(): void {
    const rest = this.peek();
    if (rest.kind === 'end') return;
    const what = this.#tokens[this.#i + 1]!.kind === 'end' ? 'extraneous' : 'mismatched';
    this.#tell(`${what} input ${shownWord(rest)} expecting <EOF>`);
  }
}
