import { isOn } from '../api/features.ts';
import { type Expr, partsOf, qualifiedName } from './ast.ts';
import { NOWHERE, SyntaxIssue, syntaxIssue } from './issues.ts';
import { type Token, tokenize } from './lexer.ts';
import { expandMacro } from './macros.ts';
import { TokenStream } from './token-stream.ts';

const RESERVED: ReadonlySet<string> = new Set(
  'as break const continue else for function if import let loop package namespace return var void while'.split(' '),
);
const RELATIONS: ReadonlySet<string> = new Set(['<', '<=', '>=', '>', '==', '!=', 'in']);
/** Operators by how tightly they bind, loosest first. */
const LEVELS: readonly ReadonlySet<string>[] = [RELATIONS, new Set(['+', '-']), new Set(['*', '/', '%'])];
const MAX_INT = 2n ** 63n - 1n;
/** Deeper nesting is refused, as upstream's recursion limit does. */
const MAX_DEPTH = 250;
/** Height of the tree. Chains such as `a + b + c` and `a.b.c` are parsed in a loop, but later passes recurse. */
const MAX_HEIGHT = 1000;
/** Nodes after macro expansion. `optMap` repeats its target, so a chain of them doubles the tree with each call. */
const MAX_NODES = 200_000;
/** Longest source, in code points. */
const MAX_SOURCE = 100_000;

/** Which macros an environment has. */
type MacroFilter = (name: string, args: number, member: boolean) => boolean;

/** What an environment's expressions may be written with. */
export interface Syntax {
  macros: MacroFilter;
  /** Whether fields may be named in backquotes, which kube-apiserver does not take. */
  quotedFields?: boolean;
}

class Parser {
  readonly #in: TokenStream;
  readonly #syntax: Syntax;
  #depth = 0;
  /** What stands for parts that cannot be read; the expression is refused. */
  readonly #gaps = new Set<Expr>();

  constructor(tokens: TokenStream, syntax: Syntax) {
    this.#in = tokens;
    this.#syntax = syntax;
  }

  #unread(at: number): Expr {
    const gap: Expr = { kind: 'literal', value: null, at };
    this.#gaps.add(gap);
    return gap;
  }

  parse(): Expr {
    const expr = this.#expr();
    this.#in.end();
    requireBoundedTree(expr);
    return expr;
  }

  #expr(): Expr {
    if (++this.#depth > MAX_DEPTH) {
      throw syntaxIssue(this.#in.peek().at, `expression recursion limit exceeded: ${MAX_DEPTH}`);
    }
    const condition = this.#condition();
    const op = this.#in.accept('?');
    let out = condition;
    if (op !== undefined) {
      const yes = this.#in.within([':'], () => this.#condition());
      if (this.#in.expect(':') === undefined) this.#in.leave();
      else out = { kind: 'call', name: '_?_:_', args: [condition, yes, this.#expr()], at: op.at };
    }
    this.#depth--;
    return out;
  }

  #condition(): Expr {
    return this.#logical('||', '_||_', () => this.#logical('&&', '_&&_', () => this.#binary(0)));
  }

  /** Chains of `&&` and `||` become balanced trees, as upstream's parser makes them. */
  #logical(op: string, name: string, operand: () => Expr): Expr {
    const terms = [operand()];
    const places: number[] = [];
    for (let token = this.#in.accept(op); token !== undefined; token = this.#in.accept(op)) {
      places.push(token.at);
      terms.push(operand());
    }
    const tree = (low: number, high: number): Expr => {
      const mid = Math.floor((low + high + 1) / 2);
      const left = mid === low ? terms[mid]! : tree(low, mid - 1);
      const right = mid === high ? terms[mid + 1]! : tree(mid + 1, high);
      return { kind: 'call', name, args: [left, right], at: places[mid]! };
    };
    return places.length === 0 ? terms[0]! : tree(0, places.length - 1);
  }

  #binary(level: number): Expr {
    const ops = LEVELS[level];
    if (ops === undefined) return this.#unary();
    let left = this.#binary(level + 1);
    for (;;) {
      const token = this.#in.peek();
      if (token.kind !== 'op' || !ops.has(token.text)) return left;
      this.#in.take();
      const name = token.text === 'in' ? '@in' : `_${token.text}_`;
      left = { kind: 'call', name, args: [left, this.#binary(level + 1)], at: token.at };
    }
  }

  #unary(): Expr {
    const { at } = this.#in.peek();
    if (!this.#in.operand()) return this.#unread(at);
    const first = this.#in.peek();
    const op = first.kind === 'op' && (first.text === '!' || first.text === '-') ? first.text : undefined;
    if (op === undefined) return this.#member(this.#primary());
    this.#in.take();
    const negative = op === '-' ? this.#negative(first.at) : undefined;
    if (negative !== undefined) return this.#member(negative);
    let count = 1;
    let last = first;
    for (let more = this.#in.accept(op); more !== undefined; more = this.#in.accept(op)) {
      last = more;
      count++;
    }
    const minus = op === '!' ? this.#in.accept('-') : undefined;
    const number = minus && this.#negative(minus.at);
    if (number === undefined && !this.#in.signed(minus ?? last)) return this.#unread(first.at);
    const operand = this.#member(number ?? this.#primary());
    if (count % 2 === 0) return operand;
    return { kind: 'call', name: op === '!' ? '!_' : '-_', args: [operand], at: first.at };
  }

  /** A negative number, whose minus at a place has been read. */
  #negative(at: number): Expr | undefined {
    const next = this.#in.peek();
    if (next.kind !== 'literal' || (typeof next.value !== 'bigint' && typeof next.value !== 'number')) return undefined;
    this.#in.take();
    if (typeof next.value === 'bigint' && next.value > MAX_INT + 1n) throw syntaxIssue(at, 'invalid int literal');
    return { kind: 'literal', value: -next.value, at };
  }

  /** A word that begins an operand comes next. */
  #primary(): Expr {
    const first = this.#in.take();
    if (first.kind === 'literal') {
      if (typeof first.value === 'bigint' && first.value > MAX_INT) throw syntaxIssue(first.at, 'invalid int literal');
      return { kind: 'literal', value: first.value, at: first.at };
    }
    if (first.kind === 'ident') return this.#identifier(first, '');
    if (first.text === '(') {
      const inner = this.#in.within([')'], () => this.#expr());
      this.#in.expect(')');
      return inner;
    }
    if (first.text === '[') return this.#list(first.at);
    if (first.text === '{') return this.#map(first.at);
    const name = this.#in.peek();
    if (first.text === '.' && name.kind === 'ident') {
      this.#in.take();
      return this.#identifier(name, '.');
    }
    this.#in.noAlternative(first);
    return this.#unread(first.at);
  }

  #identifier(token: Token, dot: '' | '.'): Expr {
    if (RESERVED.has(token.text)) this.#in.refuse(token.at, `reserved identifier: ${token.text}`);
    const name = dot + token.text;
    const open = this.#in.accept('(');
    if (open !== undefined) return this.#call(name, undefined, open.at);
    return { kind: 'ident', name, at: token.at };
  }

  #call(name: string, target: Expr | undefined, at: number): Expr {
    const args: Expr[] = [];
    this.#in.within([',', ')'], () => {
      if (this.#in.isOp(')')) return;
      this.#in.orElse([')']);
      do args.push(this.#expr());
      while (this.#in.accept(',') !== undefined);
    });
    this.#in.expect(')');
    const call: Expr = { kind: 'call', name, target, args, at };
    const isWhole = !args.some((arg) => this.#gaps.has(arg));
    if (!isWhole || !this.#syntax.macros(name, args.length, target !== undefined)) return call;
    try {
      return expandMacro(name, target, args, at) ?? call;
    } catch (error) {
      if (!(error instanceof SyntaxIssue)) throw error;
      for (const issue of error.issues) this.#in.refuse(issue.at, issue.message);
      return call;
    }
  }

  #member(start: Expr): Expr {
    let expr = start;
    for (;;) {
      const dot = this.#in.accept('.');
      if (dot !== undefined) {
        expr = this.#selection(expr, dot);
        continue;
      }
      const bracket = this.#in.accept('[');
      if (bracket !== undefined) {
        const name = this.#in.accept('?') === undefined ? '_[_]' : '_[?_]';
        if (name === '_[_]') this.#in.orElse(['?']);
        const index = this.#in.within([']'], () => this.#expr());
        this.#in.expect(']');
        expr = { kind: 'call', name, args: [expr, index], at: bracket.at };
      } else if (this.#in.isOp('{') && qualifiedName(expr) !== undefined) {
        expr = this.#struct(qualifiedName(expr)!, this.#in.take().at);
      } else return expr;
    }
  }

  #selection(operand: Expr, dot: Token): Expr {
    const { at } = dot;
    const optional = this.#in.accept('?') !== undefined;
    const token = this.#in.peek();
    if (token.kind !== 'ident') {
      if (optional) {
        this.#in.mismatch('{IDENTIFIER, ESC_IDENTIFIER}');
        this.#in.refuse(token.at, 'unsupported ident kind');
      } else if (/^(?:true|false|null)$/.test(token.text)) this.#in.mismatch('IDENTIFIER');
      else this.#in.noAlternative(dot);
      return this.#unread(dot.at);
    }
    this.#in.take();
    this.#requireQuotable(token);
    if (optional) {
      const field: Expr = { kind: 'literal', value: token.text, at: token.at };
      return { kind: 'call', name: '_?._', args: [operand, field], at };
    }
    const open = token.escaped ? undefined : this.#in.accept('(');
    if (open !== undefined) return this.#call(token.text, operand, open.at);
    return { kind: 'select', operand, field: token.text, test: false, at };
  }

  /** Refuses a name in backquotes where there is no such syntax. */
  #requireQuotable(token: Token): void {
    if (token.kind !== 'ident' || !token.escaped || this.#syntax.quotedFields || isOn('CelQuotedFields')) return;
    this.#in.refuse(token.at, "unsupported syntax: '`'");
  }

  #list(at: number): Expr {
    const elements: Expr[] = [];
    const optional = new Set<number>();
    this.#in.within([',', ']'], () => {
      if (this.#in.accept(',') !== undefined) return;
      this.#in.orElse([']', ',', '?']);
      while (!this.#in.isOp(']')) {
        if (this.#in.accept('?') !== undefined) {
          optional.add(elements.length);
          this.#in.orElse([]);
        }
        elements.push(this.#expr());
        if (this.#in.accept(',') === undefined || this.#in.isOp(',')) break;
      }
    });
    this.#in.expect(']', elements.length > 0 && !this.#in.follows(',') ? [','] : []);
    return { kind: 'list', elements, optional, at };
  }

  #map(at: number): Expr {
    this.#in.orElse(['}', ',', '?']);
    const entries = this.#fields(() => this.#expr());
    return { kind: 'map', entries: entries.map(({ name, ...rest }) => ({ ...rest, key: name })), at };
  }

  #struct(name: string, at: number): Expr {
    const fields = this.#fields((isFirst, optional) => {
      const token = this.#in.peek();
      if (token.kind === 'ident') {
        this.#in.take();
        this.#requireQuotable(token);
        return token.text;
      }
      const others = optional ? '' : `'}', ${isFirst ? "',', " : ''}'?', `;
      this.#in.mismatch(`{${others}IDENTIFIER, ESC_IDENTIFIER}`);
      return '';
    });
    return { kind: 'struct', name, fields, at };
  }

  #fields<T>(
    read: (isFirst: boolean, optional: boolean) => T,
  ): { at: number; name: T; value: Expr; optional: boolean }[] {
    const out: { at: number; name: T; value: Expr; optional: boolean }[] = [];
    this.#in.within([',', '}'], () => {
      if (this.#in.accept(',') !== undefined) return;
      while (!this.#in.isOp('}')) {
        const optional = this.#in.accept('?') !== undefined;
        if (optional) this.#in.orElse([]);
        const name = this.#in.within([':'], () => read(out.length === 0, optional));
        const at = this.#in.expect(':');
        if (at !== undefined) out.push({ at, name, value: this.#expr(), optional });
        if (this.#in.accept(',') === undefined || at === undefined || this.#in.isOp(',')) break;
      }
    });
    this.#in.expect('}', out.length > 0 && !this.#in.follows(',') ? [','] : []);
    return out;
  }
}

function requireBoundedTree(root: Expr): void {
  const pending: [expr: Expr, height: number][] = [[root, 1]];
  for (let nodes = 1; pending.length > 0; nodes++) {
    const [expr, height] = pending.pop()!;
    if (height > MAX_HEIGHT) throw syntaxIssue(expr.at, `expression recursion limit exceeded: ${MAX_HEIGHT}`);
    if (nodes > MAX_NODES) throw syntaxIssue(root.at, `expression expands to more than ${MAX_NODES} nodes`);
    for (const part of partsOf(expr)) pending.push([part, height + 1]);
  }
}

/** Parses an expression, macros expanded. Throws a {@link SyntaxIssue}. */
export function parse(source: string, syntax: Syntax): Expr {
  if (source.length > MAX_SOURCE) {
    const size = [...source].length;
    if (size > MAX_SOURCE) {
      throw syntaxIssue(NOWHERE, `expression code point size exceeds limit: size: ${size}, limit ${MAX_SOURCE}`);
    }
  }
  const { tokens, issues } = tokenize(source);
  const stream = new TokenStream(tokens, source);
  try {
    const expr = new Parser(stream, syntax).parse();
    if (issues.length + stream.issues.length === 0) return expr;
  } catch (error) {
    if (!(error instanceof SyntaxIssue)) throw error;
    throw new SyntaxIssue([...issues, ...stream.issues, ...error.issues]);
  }
  throw new SyntaxIssue([...issues, ...stream.issues]);
}
