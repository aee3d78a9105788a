/** The outcome of one suite or of several. Suites report it in their closing lines. */
export interface Result {
  passed: number;
  failed: number;
  /** Names of what failed. One name may stand for several failures. */
  failures: string[];
  skipped: string[];
  retried: string[];
  /** Circumstances that qualify the result, such as a missing network namespace. */
  notes: string[];
}

const LABELS = [
  ['notes', 'note: '],
  ['retried', 'retried: '],
  ['skipped', 'skipped: '],
  ['failures', 'failed: '],
] as const;
const COUNTS = /^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$/;
const RETRY_COUNT = /^\d+ retried$/;

export function result(fields: Partial<Result> = {}): Result {
  return {
    passed: 0,
    failed: fields.failures?.length ?? 0,
    failures: [],
    skipped: [],
    retried: [],
    notes: [],
    ...fields,
  };
}

export function sum(results: readonly Result[]): Result {
  const total = result();
  for (const part of results) {
    total.passed += part.passed;
    total.failed += part.failed;
    for (const [field] of LABELS) total[field].push(...part[field]);
  }
  return total;
}

/** Prefixes every name in a result with the name of its suite. */
export function inSuite(suite: string, outcome: Result): Result {
  const named = { ...outcome };
  for (const [field] of LABELS) named[field] = outcome[field].map((name) => `${suite}: ${name}`);
  if (named.failed > 0 && named.failures.length === 0) named.failures = [suite];
  return named;
}

/** One line per note, retry, skip and failure, then the counts. */
export function closingLines(outcome: Result): string {
  const { passed, failed, skipped, retried } = outcome;
  return [
    ...LABELS.flatMap(([field, label]) => outcome[field].map((name) => label + name.replace(/\s+/g, ' '))),
    ...(retried.length > 0 ? [`${retried.length} retried`] : []),
    `${passed} passed, ${failed} failed${skipped.length > 0 ? `, ${skipped.length} skipped` : ''}`,
  ].join('\n');
}

/** Reads the last {@link closingLines} in a program's output. Output without them is a failure. */
export function parseClosingLines(output: string): Result {
  const lines = output.split('\n');
  const last = lines.findLastIndex((line) => COUNTS.test(line));
  if (last < 0) return result({ failures: ['printed no line "N passed, N failed"'] });
  const [, passed, failed, skipped = '0'] = COUNTS.exec(lines[last]!)!;
  const outcome = result({ passed: Number(passed), failed: Number(failed) });
  for (const line of lines.slice(0, last).reverse()) {
    const labelled = LABELS.find(([, label]) => line.startsWith(label));
    if (labelled !== undefined) outcome[labelled[0]].unshift(line.slice(labelled[1].length));
    else if (!RETRY_COUNT.test(line)) break;
  }
  if (outcome.skipped.length < Number(skipped)) {
    return sum([outcome, result({ failures: ['skipped tests without naming them'] })]);
  }
  return requireTests(outcome);
}

/** Turns a result without any test into a failure. */
export function requireTests(outcome: Result): Result {
  return outcome.passed + outcome.failed + outcome.skipped.length > 0 ? outcome : result({ failures: ['ran no test'] });
}

/** Prints the closing lines and sets the exit code of this process. */
export function finish(outcome: Result): void {
  console.log(closingLines(outcome));
  process.exitCode = outcome.failed > 0 ? 1 : 0;
}
