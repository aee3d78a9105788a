/** The runner's tables. */
import type { History, Run } from './history.ts';
import type { Result } from './result.ts';

function duration(seconds: number): string {
  return seconds < 600 ? `${seconds} s` : `${Math.round(seconds / 60)} min`;
}

const row = (name: string, time: string, rest: string): string =>
  `${name.padEnd(30)}${time.padStart(8)}   ${rest}`.trimEnd();

export function suiteRow(name: string, seconds: number, { passed, failed, skipped }: Result): string {
  return row(name, duration(seconds), `passed ${passed}, failed ${failed}, skipped ${skipped.length}`);
}

const hasPassed = (run: Run): boolean => run.result.failed === 0;

function verdict(run: Run, isCurrent: boolean): string {
  const [commit, changes] = run.code?.split('+') ?? [];
  const other = commit === undefined ? 'other code' : commit.slice(0, 8) + (changes ? ' with changes' : '');
  return `${hasPassed(run) ? 'passed' : 'FAILED'} on ${isCurrent ? 'this code' : other}`;
}

interface Listed {
  name: string;
  tier: string;
  description: string;
}

/** A line per suite, with how long its last pass took and its last result. Then what `--resume` would have to do. */
export function listSuites(suites: readonly Listed[], history: History): { rows: string[]; total: string } {
  const bySuite = Map.groupBy(history.runs(), ({ suite }) => suite);
  const current = history.current();
  const entries = suites.map(({ name, tier, description }) => {
    const runs = bySuite.get(name) ?? [];
    const last = current.get(name) ?? runs.at(-1);
    // A failure may have ended early.
    const seconds = (runs.findLast(hasPassed) ?? last)?.seconds;
    return { name, tier, description, last, seconds, isCurrent: current.has(name) };
  });
  const rows = entries.map(({ name, tier, description, last, seconds = 0, isCurrent }) => {
    const [time, status] =
      last === undefined ? ['', 'not run on this machine'] : [duration(seconds), verdict(last, isCurrent)];
    return row(`${name.padEnd(32)}${tier.padEnd(4)}`, time, `${status.padEnd(33)}${description}`);
  });
  const left = entries.filter(({ last, isCurrent }) => !(isCurrent && last !== undefined && hasPassed(last)));
  const known = left.flatMap(({ seconds }) => seconds ?? []);
  const time = duration(known.reduce((sum, seconds) => sum + seconds, 0));
  const estimate = known.length === 0 ? '' : ` Of the others, ${known.length} took ${time} together.`;
  return { rows, total: `${suites.length - left.length} of ${suites.length} have passed on this code.${estimate}` };
}

/** The workflow gives each group a machine, so the slowest one decides how long a push waits. */
export function slowestGroup(groups: Record<string, readonly { name: string }[]>, history: History): string {
  const last = new Map(history.runs().map(({ suite, seconds }) => [suite, seconds]));
  const totals = Object.entries(groups).map(
    ([group, suites]) => [group, suites.reduce((sum, { name }) => sum + (last.get(name) ?? 0), 0)] as const,
  );
  const [group, seconds] = totals.sort((a, b) => b[1] - a[1])[0]!;
  return `The slowest group is ${group}: the times of its suites add up to ${duration(seconds)}.`;
}
