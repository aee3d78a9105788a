import { type CST, Lexer, Parser } from 'yaml';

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
