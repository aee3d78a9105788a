import { availableParallelism } from 'node:os';
import { rejectUnlistedSkips } from './allowed-skips.ts';
import { type ExecuteOptions, execute } from './execute.ts';
import type { History } from './history.ts';
import { Progress } from './progress.ts';
import { isolated, networkNamespace } from './requirements.ts';
import { inSuite, parseClosingLines, type Result, result, sum } from './result.ts';
import { schedule } from './schedule.ts';
import type { Task } from './suite.ts';
import { suiteRow } from './summary.ts';
import { memoryFolder } from './temporary-folder.ts';
import { provideTools } from './tools.ts';

type Print = (text: string) => void;

export interface RunOptions {
  print?: Print;
  /** A skip, such as for a missing tool, is a failure unless `allowed-skips.ts` lists it. */
  strict?: boolean;
  /** Hides the output of suites that pass. */
  quiet?: boolean;
  /** Default: all of this machine's. */
  cores?: number;
  /** Records each result. */
  history?: History;
  /** Takes the passes that `history` has for this code, and runs the suites that failed there last. */
  resume?: boolean;
  /** How long all suites should take together. With a budget, progress is printed twelve times within it. */
  budgetSeconds?: number;
}

/** Runs every suite, also after a failure, and prints a line for each as it ends. */
export async function runSuites(suites: readonly Task[], options: RunOptions = {}): Promise<Result> {
  const { print = (text: string) => process.stdout.write(text), history, quiet = false, budgetSeconds } = options;
  const judge = (reported: Result): Result => (options.strict ? rejectUnlistedSkips(reported) : reported);
  const outcomes = new Map<Task, Result>();
  const [untried, failed]: [Task[], Task[]] = [[], []];
  const earlier = options.resume ? history?.current() : undefined;
  for (const suite of suites) {
    const run = earlier?.get(suite.name);
    const outcome = run && judge(run.result);
    if (run === undefined || outcome === undefined) untried.push(suite);
    else if (outcome.failed > 0) failed.push(suite);
    else {
      outcomes.set(suite, outcome);
      print(`${suiteRow(suite.name, run.seconds, outcome)} (recorded)\n`);
    }
  }

  using progress = new Progress();
  let isStreaming = false;
  const showProgress = (): unknown => isStreaming || print(progress.status());
  using _ticker = budgetSeconds === undefined ? undefined : setInterval(showProgress, (budgetSeconds * 1000) / 12);
  await schedule([...untried, ...failed], options.cores ?? availableParallelism(), async (suite) => {
    const streams = (!quiet || suite.verbose) && (suite.cores === undefined || suites.length === 1);
    isStreaming = Boolean(streams);
    let output = '';
    const log: Print = streams ? print : (text) => (output += text);
    const started = performance.now();
    const unmet = unmetRequirements(suite);
    const record = unmet === undefined ? history?.begin(suite.name) : undefined;
    log(`== ${suite.name}\n`);
    const env = { ...suite.env, ...progress.begin(suite.name) };
    const reported = unmet ?? (await runSuite({ ...suite, env }, log));
    progress.end(suite.name);
    const seconds = Math.round((performance.now() - started) / 1000);
    record?.(reported, seconds);
    const outcome = judge(reported);
    outcomes.set(suite, outcome);
    if (!quiet || suite.verbose || outcome.failed > 0) print(output);
    print(`${suiteRow(suite.name, seconds, outcome)}\n`);
  });
  if (budgetSeconds !== undefined) print(progress.summary(budgetSeconds));
  return sum(suites.map((suite) => inSuite(suite.name, outcomes.get(suite)!)));
}

function unmetRequirements({ requires = [] }: Task): Result | undefined {
  const unmet = requires.filter((requirement) => !requirement.met());
  return unmet.length === 0 ? undefined : result({ skipped: [`needs ${unmet.map(({ name }) => name).join(' and ')}`] });
}

/** The programs that a suite declares. */
export function programsOf({ requires = [], isolate }: Task): string[] {
  return [...requires, ...(isolate ? [networkNamespace] : [])].flatMap(({ programs = [] }) => programs);
}

async function runSuite(suite: Task, print: Print): Promise<Result> {
  const { command, isolate, parse = parseClosingLines } = suite;
  using tools = provideTools(programsOf(suite));
  using temporary = suite.inMemory ? memoryFolder() : undefined;
  const options: ExecuteOptions = { ...suite, env: { ...tools.env, ...temporary?.env, ...suite.env }, print };
  const unprepared = await prepare(suite, options);
  if (unprepared !== undefined) return result({ failures: [unprepared] });
  const inNamespace = isolate && networkNamespace.met();
  const { stdout, error } = await execute(inNamespace ? isolated(command) : command, options);
  const outcome = parse(stdout, error === undefined);
  if (isolate && !inNamespace) outcome.notes.push('ran on the host network: cannot create a network namespace here');
  if ((error !== undefined || outcome.failed > 0) && temporary?.keep())
    outcome.notes.push(`its files are kept in ${temporary.env.TMPDIR}`);
  if (error === undefined) return outcome;
  return { ...outcome, failed: Math.max(outcome.failed, 1), failures: [...outcome.failures, error] };
}

let lastPreparation: Promise<unknown> = Promise.resolve();

/** Resolves with the first error. Suites prepare one at a time, because they fill the same caches. */
async function prepare({ prepare: steps = [] }: Task, options: ExecuteOptions): Promise<string | undefined> {
  if (steps.length === 0) return undefined;
  const preparation = lastPreparation.then(async () => {
    for (const step of steps) {
      const { error } = await execute(step, options);
      if (error !== undefined) return `${step.join(' ')}: ${error}`;
    }
    return undefined;
  });
  lastPreparation = preparation;
  return preparation;
}
