// Disables each guard of mutations/guards/ in a copy of the tree, and fails unless the test that it names then fails.
// The same tests must pass without a mutation.
// usage: guard-mutations.ts [AREA...] [--only TEXT] [--jobs N]
// --only: takes the guards whose description, source file or test contains the text.
import { execFile } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { CHECKOUT } from '../runner/execute.ts';
import { applyEdits } from './edits/edit.ts';
import { copiedCheckout } from './edits/index.ts';
import { type Guard, readGuards, testFileOf } from './mutations/guards.ts';
import { Tally } from './tally.ts';

/** Without its guard, a test may wait or loop until its own timeout. That is not a fast test's failure. */
const TIMEOUT_MS = 170_000;

const { values, positionals } = parseArgs({
  options: { only: { type: 'string', default: '' }, jobs: { type: 'string', default: `${availableParallelism()}` } },
  allowPositionals: true,
});
const all = await readGuards(CHECKOUT);
const unknown = positionals.find((area) => !all.some((guard) => guard.area === area));
if (unknown !== undefined) throw new Error(`There is no area ${unknown} in test/faults/mutations/guards.`);
const chosen = all
  .filter(({ area }) => positionals.length === 0 || positionals.includes(area))
  .filter(({ guard, file, test }) => [guard, file, test].some((text) => text.includes(values.only)));
if (chosen.length === 0) throw new Error(`No guard matches ${values.only}.`);

const tally = new Tally();
const queue = [...chosen];
await Promise.all(Array.from({ length: Math.min(Number(values.jobs), chosen.length) }, (_, index) => work(index)));
tally.end();

async function work(index: number): Promise<void> {
  const copy = copiedCheckout(['test', 'docs', 'vitest.config.ts']);
  try {
    if (index === 0) await verifyUnmutated(copy);
    for (let guard = queue.shift(); guard !== undefined; guard = queue.shift())
      tally.verify(`${guard.area}: ${guard.guard}`, await mutate(copy, guard).catch((error) => [String(error)]));
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}

async function verifyUnmutated(copy: string): Promise<void> {
  const { outcomes, output } = await runTests(copy, chosen);
  const others = [...new Set(chosen.map(({ test }) => test))].filter((test) => outcomes.get(test) !== 'passed');
  const problems = others.map((test) => `${test}: ${outcomes.get(test) ?? 'did not run'}`);
  tally.verify('no mutation: the tests pass', problems.length === 0 ? [] : [...problems, output]);
}

/** Returns the problems. A copy that fails to load proves nothing, so the named test itself must fail. */
async function mutate(copy: string, guard: Guard): Promise<string[]> {
  const path = join(copy, guard.file);
  const original = readFileSync(path);
  try {
    writeFileSync(path, applyEdits(copy, [guard]).get(guard.file)!);
    const { outcomes, output } = await runTests(copy, [guard]);
    const outcome = outcomes.get(guard.test);
    if (outcome === 'failed') return [];
    return [outcome === 'passed' ? `${guard.test} passes without the guard` : `${guard.test} did not run: ${output}`];
  } finally {
    writeFileSync(path, original);
  }
}

interface Run {
  outcomes: Map<string, string>;
  output: string;
}

interface Report {
  testResults: { name: string; assertionResults: { ancestorTitles: string[]; title: string; status: string }[] }[];
}

async function runTests(copy: string, guards: readonly Guard[]): Promise<Run> {
  const report = join(copy, 'report.json');
  writeFileSync(report, '{"testResults":[]}');
  const titles = new Set(guards.map(({ test }) => RegExp.escape(test.split(' > ').at(-1)!)));
  const args = [
    join(CHECKOUT, 'node_modules/vitest/vitest.mjs'),
    'run',
    ...['--project=unit', '--project=unit-isolated', '--maxWorkers=1'],
    ...['--reporter=dot', '--reporter=json', `--outputFile.json=${report}`],
    `--testNamePattern=(${[...titles].join('|')})$`,
    ...new Set(guards.map(testFileOf)),
  ];
  const env = { ...process.env, NODE_COMPILE_CACHE: join(copy, '.compile-cache') };
  const options = { cwd: copy, env, timeout: TIMEOUT_MS * guards.length, maxBuffer: 1 << 28 };
  const output = await new Promise<string>((resolve) => {
    execFile(process.execPath, args, options, (_, stdout, stderr) => resolve(`${stdout}${stderr}`.slice(-2_000)));
  });
  const { testResults }: Report = JSON.parse(readFileSync(report, 'utf8'));
  const outcomes = testResults.flatMap(({ name, assertionResults }) =>
    assertionResults.map(({ ancestorTitles, title, status }): [string, string] => [
      [name.slice(name.lastIndexOf('test/unit/')), ...ancestorTitles, title].join(' > '),
      status,
    ]),
  );
  return { outcomes: new Map(outcomes), output };
}
