/** What libyaml accepts although the YAML specification, and so the library, does not. */
import { CST, type Document, Lexer, Parser, visit } from 'yaml';

const STATES = ['parseQuotedScalar', 'parseFlowCollection'] as const;
type LexerInternals = { indentNext: number } & Record<(typeof STATES)[number], () => Generator<string, unknown>>;

/**
 * Tokens of a text whose quoted scalars and flow collections may continue at any indentation, as libyaml allows. The
 * library has no option for this, so its lexer's minimum indentation is suspended in those two states.
 */
export function* unindentedTokens(text: string): Generator<CST.Token> {
  const lexer = new Lexer();
  const internals = lexer as unknown as LexerInternals;
  for (const state of STATES) {
    const strict = internals[state].bind(lexer);
    internals[state] = function* () {
      const { indentNext } = internals;
      internals.indentNext = 0;
      const next = yield* strict();
      internals.indentNext = indentNext;
      return next;
    };
  }
  const parser = new Parser();
  for (const lexeme of lexer.lex(text)) yield* parser.next(lexeme);
  yield* parser.end();
}

/** Accepts a comment with no space before it, and the escape `\'`. */
export function allowAsLibyaml(document: Document.Parsed, text: string): void {
  document.errors = document.errors.filter(
    ({ code, message, pos }) =>
      !message.startsWith('Comments must be separated') &&
      !(code === 'BAD_DQ_ESCAPE' && text.startsWith("\\'", pos[0])),
  );
  if (document.errors.length > 0) return;
  visit(document, {
    Scalar(_, node) {
      if (node.type !== 'QUOTE_DOUBLE') return;
      const source = text
        .slice(node.range![0], node.range![1])
        .replace(/\\./g, (pair) => (pair === "\\'" ? "'" : pair));
      node.value = CST.resolveAsScalar({ type: 'double-quoted-scalar', source, offset: 0, indent: 0 }).value;
    },
  });
}
