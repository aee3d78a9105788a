import { allocate, bounded, requireRoom, spend } from '../../util/work-meter.ts';
import type { Expr } from './ast.ts';
import { Checker } from './checker.ts';
import { type Checked, CompileError, type Environment } from './environment.ts';
import { formatIssues, SyntaxIssue } from './issues.ts';
import { literalTypeIssues } from './literal-types.ts';
import { literalIssues } from './literals.ts';
import { parse } from './parser.ts';

/** Parses and checks an expression. Throws a {@link CompileError}. */
export function check(env: Environment, source: string): Checked {
  return bounded(
    () => parseAndCheck(env, source),
    ({ message }) => {
      throw new CompileError(message);
    },
  );
}

function parseAndCheck(env: Environment, source: string): Checked {
  // A longer source is refused unread.
  const length = Math.min(source.length, 200_000);
  spend(2000 + 30 * length);
  requireRoom(100 * length);
  allocate(1000 + 2 * length);
  let expr: Expr;
  try {
    expr = parse(source, env);
  } catch (error) {
    if (!(error instanceof SyntaxIssue)) throw error;
    throw new CompileError(formatIssues(error.issues, source));
  }
  const checker = new Checker(env);
  const type = checker.run(expr);
  const faults = checker.issues.length > 0 ? checker.issues : literalIssues(env, expr);
  const mixed = env.mixedLiterals || checker.issues.length > 0 ? [] : literalTypeIssues(expr);
  const issues = [...faults, ...mixed];
  if (issues.length > 0) throw new CompileError(formatIssues(issues, source));
  return { expr, type };
}
