import type { Execution } from '../../runner/execute.ts';
import { type Result, requireTests, result } from '../../runner/result.ts';

export interface Expectation {
  passes: readonly string[];
  /** The reason for each test that is not run. */
  leftOut: Readonly<Record<string, string>>;
}

/** Judges the output of `go test -v`. It counts upstream's tests, and not their subtests. */
export function verdictOf({ stdout, error }: Execution, expected?: Expectation): Result {
  const lines = [...stdout.matchAll(/^ *--- (PASS|FAIL|SKIP): TestConformance\/([^\s/]+)(\/\S+)?/gm)];
  const testsWith = (verdict: string): string[] =>
    lines.filter((line) => line[1] === verdict && line[3] === undefined).map((line) => line[2]!);
  const [passed, failed] = [testsWith('PASS'), testsWith('FAIL')];
  const failures = [...failed];
  if (error !== undefined && failed.length === 0) failures.push(`the tests did not run to their end: ${error}`);
  for (const [, verdict, test, subtest] of lines)
    if (verdict === 'SKIP' && subtest !== undefined) failures.push(`${test}${subtest} was skipped`);
  if (expected === undefined) return requireTests(result({ passed: passed.length, failures }));

  const { passes, leftOut } = expected;
  for (const test of passes) if (!passed.includes(test) && !failed.includes(test)) failures.push(`${test} did not run`);
  for (const test of passed) if (!passes.includes(test)) failures.push(`${test} passes, but is not in expected.ts`);
  const notes = Object.entries(leftOut).map(([test, reason]) => `${test} is left out: ${reason}`);
  return result({ passed: passed.filter((test) => passes.includes(test)).length, failures, notes });
}
