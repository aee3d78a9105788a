/** Finds the regular expressions of a source file: literals, and `RegExp` calls whose arguments are constants. */
import { runInThisContext } from 'node:vm';
import { type Pattern as Binding, type Expression, type Module, parseSync, type Span } from '@swc/core';

export interface Pattern {
  source: string;
  flags: string;
}

export interface Use {
  line: number;
  /** Undefined if it is built at run time. */
  pattern: Pattern | undefined;
  /** From a comment `// regex-dynamic: REASON` on the line above. */
  reason: string | undefined;
}

type Constant = string | number | Pattern | Constant[];
type Scope = ReadonlyMap<string, Expression>;
type Node = Expression & { span: Span };

const REASON = '// regex-dynamic: ';

export function findPatterns(code: string, path: string): Use[] {
  const module = parseSync(code, { syntax: 'typescript', tsx: path.endsWith('x'), target: 'esnext' });
  const nodes = [...descendants(module)];
  const scope = constantsOf(module);
  const bytes = Buffer.from(code);
  const lines = code.split('\n');
  return nodes.filter(isRegExp).map((node) => {
    // Spans count bytes, from 1.
    const line = bytes.toString('utf8', 0, node.span.start).split('\n').length;
    const above = lines[line - 2]?.trim() ?? '';
    const reason = above.startsWith(REASON) ? above.slice(REASON.length) : undefined;
    return { line, pattern: evaluate(node, scope) as Pattern | undefined, reason };
  });
}

function* descendants(value: unknown): Generator<Node> {
  const pending = [value];
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    if ('type' in (next as object)) yield next as Node;
    for (const child of Object.values(next as object).reverse())
      if (typeof child === 'object' && child !== null) pending.push(child);
  }
}

const isName = (node: { type: string }, name: string): boolean =>
  node.type === 'Identifier' && 'value' in node && node.value === name;

function isRegExp(node: Node): boolean {
  if (node.type === 'RegExpLiteral') return true;
  return (node.type === 'NewExpression' || node.type === 'CallExpression') && isName(node.callee, 'RegExp');
}

/** swc gives each scope a number, which tells a top-level name from one that shadows it. */
const keyOf = (name: Binding & { value: string; ctxt?: number }): string => `${name.value}#${name.ctxt}`;

function constantsOf({ body }: Module): Scope {
  const scope = new Map<string, Expression>();
  for (const item of body) {
    const statement = item.type === 'ExportDeclaration' ? item.declaration : item;
    if (statement.type !== 'VariableDeclaration' || statement.kind !== 'const') continue;
    for (const { id, init } of statement.declarations) if (id.type === 'Identifier' && init) scope.set(keyOf(id), init);
  }
  return scope;
}

function evaluate(node: Expression, scope: Scope): Constant | undefined {
  const all = (nodes: readonly (Expression | undefined)[]): Constant[] | undefined => {
    const values = nodes.map((one) => one && evaluate(one, scope));
    return values.every((value) => value !== undefined) ? values : undefined;
  };
  const template = (texts: string[], nodes: Expression[]): string | undefined => {
    const values = all(nodes);
    return values?.every(isText) ? String.raw({ raw: texts }, ...values) : undefined;
  };
  switch (node.type) {
    case 'StringLiteral':
      return textOf(node.raw!);
    case 'NumericLiteral':
      return node.value;
    case 'RegExpLiteral':
      return { source: node.pattern, flags: node.flags };
    case 'Identifier':
      return all([scope.get(keyOf(node))])?.[0];
    case 'ParenthesisExpression':
    case 'TsConstAssertion':
      return evaluate(node.expression, scope);
    case 'ArrayExpression':
      return all(node.elements.map((element) => (element?.spread ? undefined : element?.expression)));
    case 'TemplateLiteral':
      return template(
        node.quasis.map(({ raw }) => textOf(`\`${raw}\``)),
        node.expressions,
      );
    case 'CallExpression':
    case 'NewExpression': {
      const { callee } = node;
      const args = all((node.arguments ?? []).map(({ spread, expression }) => (spread ? undefined : expression)));
      const [first, second] = args ?? [];
      if (first === undefined || Array.isArray(first)) return undefined;
      if (isName(callee, 'RegExp')) {
        const { source, flags } = isText(first) ? { source: String(first), flags: '' } : first;
        return { source, flags: String(second ?? flags) };
      }
      if (callee.type !== 'MemberExpression' || !isName(callee.property, 'join')) return undefined;
      const list = evaluate(callee.object, scope);
      return Array.isArray(list) && list.every(isText) ? list.join(String(first)) : undefined;
    }
    default:
      return undefined;
  }
}

const isText = (value: Constant): value is string | number => typeof value !== 'object';

/** The value of a string literal. swc's own doubles the backslash of `\\u`. */
const textOf = (literal: string): string => runInThisContext(literal);
