import { join } from 'node:path';
import { rejectUnlistedSkips } from './allowed-skips.ts';
import { CHECKOUT, type Command, type ExecuteOptions, execute } from './execute.ts';
import { isolated, networkNamespace, type Requirement } from './requirements.ts';
import { inSuite, parseClosingLines, type Result, result, sum } from './result.ts';

/** A named command. It fails when its output reports a failure and when it exits with anything but 0. */
export interface Suite extends Omit<ExecuteOptions, 'print'> {
  name: string;
  command: Command;
  /** Downloads and builds. They run first, on the host network. */
  prepare?: readonly Command[];
  requires?: readonly Requirement[];
  /** Runs in a network namespace where the machine allows one. */
  isolate?: boolean;
  /** Runs while the suite of this name does, if that is selected and runs alongside no other. Several take turns. */
  alongside?: string;
  /** Reads the result from stdout. Default: the closing lines. */
  parse?: (stdout: string, succeeded: boolean) => Result;
}

export interface RunOptions extends Pick<ExecuteOptions, 'print'> {
  /** A skip, such as for a missing tool, is a failure unless `allowed-skips.ts` lists it. */
  strict?: boolean;
}

/** For a tool whose exit code is its whole result. */
export const oneTest: Suite['parse'] = (_, succeeded) => result({ passed: succeeded ? 1 : 0 });

/** For a benchmark: it can fail to run, but its figures pass no test. */
export const measurement: Suite['parse'] = () => result({ notes: ['a measurement, not counted as a test'] });

/** Runs a file of the checkout in this Node.js. */
export function node(file: string, ...args: string[]): Command {
  return [process.execPath, join(CHECKOUT, file), ...args];
}

/** Runs a project of vitest.config.ts so that it prints closing lines. A forgotten `.only` is an error. */
export function vitest(project: string, ...args: string[]): Command {
  const reporters = ['--reporter=dot', `--reporter=${join(import.meta.dirname, 'vitest-reporter.ts')}`];
  return node(
    'node_modules/vitest/vitest.mjs',
    'run',
    `--project=${project}`,
    '--allowOnly=false',
    ...reporters,
    ...args,
  );
}

/** Runs a command against a new cluster, started with the given flags. */
export function withCluster(flags: readonly string[], command: Command): Command {
  return node('test/runner/with-cluster.ts', ...flags, '--', ...command);
}

/** The suites with the given names, or all when none is given. Throws for an unknown name. */
export function select(suites: readonly Suite[], names: readonly string[]): Suite[] {
  const known = suites.map(({ name }) => name);
  const unknown = names.filter((name) => !known.includes(name));
  if (unknown.length > 0) throw new Error(`Unknown suite ${unknown.join(', ')}. Choose from: ${known.join(', ')}.`);
  return suites.filter(({ name }) => names.length === 0 || names.includes(name));
}

/** Runs every suite in order, also after a failure, then prints how long each took. */
export async function runSuites(suites: readonly Suite[], options: RunOptions = {}): Promise<Result> {
  const { print = (text: string) => process.stdout.write(text) } = options;
  const runs: TimedResult[] = [];
  const partnerOf = ({ alongside }: Suite) => suites.find((other) => other.name === alongside && !other.alongside);
  for (const suite of suites.filter((other) => partnerOf(other) === undefined)) {
    const first = runTimed(suite, options, print);
    let output = '';
    const buffer = (text: string) => (output += text);
    const others: TimedResult[] = [];
    for (const other of suites.filter((candidate) => partnerOf(candidate) === suite))
      others.push(await runTimed(other, { ...options, print: buffer }, buffer));
    runs.push(await first, ...others);
    print(output);
  }
  print(`\n${runs.map(({ row }) => row).join('')}`);
  return sum(runs.map(({ outcome }) => outcome));
}

interface TimedResult {
  outcome: Result;
  row: string;
}

async function runTimed(suite: Suite, options: RunOptions, print: (text: string) => void): Promise<TimedResult> {
  print(`== ${suite.name}\n`);
  const started = performance.now();
  const reported = unmetRequirements(suite) ?? (await runSuite(suite, options));
  const outcome = options.strict ? rejectUnlistedSkips(reported) : reported;
  const seconds = ((performance.now() - started) / 1000).toFixed(0);
  const counts = `passed ${outcome.passed}, failed ${outcome.failed}, skipped ${outcome.skipped.length}`;
  return {
    outcome: inSuite(suite.name, outcome),
    row: `${suite.name.padEnd(24)}${seconds.padStart(5)} s   ${counts}\n`,
  };
}

function unmetRequirements({ requires = [] }: Suite): Result | undefined {
  const unmet = requires.filter((requirement) => !requirement.met());
  return unmet.length === 0 ? undefined : result({ skipped: [`needs ${unmet.map(({ name }) => name).join(' and ')}`] });
}

async function runSuite(suite: Suite, { print }: RunOptions): Promise<Result> {
  const { command, prepare = [], isolate, parse = parseClosingLines } = suite;
  for (const step of prepare) {
    const { error } = await execute(step, { ...suite, print });
    if (error !== undefined) return result({ failures: [`${step.join(' ')}: ${error}`] });
  }
  const inNamespace = isolate && networkNamespace.met();
  const { stdout, error } = await execute(inNamespace ? isolated(command) : command, { ...suite, print });
  const outcome = parse(stdout, error === undefined);
  if (isolate && !inNamespace) outcome.notes.push('ran on the host network: cannot create a network namespace here');
  if (error === undefined) return outcome;
  return { ...outcome, failed: Math.max(outcome.failed, 1), failures: [...outcome.failures, error] };
}
