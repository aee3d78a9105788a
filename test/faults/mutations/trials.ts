/** Runs the tests of guards in a copy of the tree, with and without their mutations. */
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CHECKOUT } from '../../runner/execute.ts';
import { applyEdits } from '../edits/edit.ts';
import { type Guard, testFileOf } from './guards.ts';
import { SWITCH, withSwitches } from './switches.ts';

/** Without its guard, a test may loop for ever. */
const [TIMEOUT_MS, SHARED_TEST_MS] = [170_000, 10_000];
const TRIALS = 'test/unit/trials';
const IN_ORDER = `import config from './vitest.config.ts';
  class InOrder { sort = (files) => files.toSorted((a, b) => a.moduleId.localeCompare(b.moduleId)); }
  export default { test: { ...config.test, sequence: { sequencer: InOrder } } };`;

interface Report {
  testResults: {
    name: string;
    assertionResults: { ancestorTitles: string[]; title: string; status: string; failureMessages: string[] }[];
  }[];
}

interface Run {
  /** By `FILE > SUITE > TEST`. */
  outcomes: Map<string, string>;
  output: string;
}

const titlePattern = (test: string): string => `${RegExp.escape(test.split(' > ').at(-1)!)}$`;

async function vitest(copy: string, args: readonly string[]): Promise<Run> {
  const report = join(copy, 'report.json');
  writeFileSync(report, '{"testResults":[]}');
  const command = [
    join(CHECKOUT, 'node_modules/vitest/vitest.mjs'),
    ...['run', '--project=unit', '--project=unit-isolated', '--maxWorkers=1'],
    ...['--reporter=dot', '--reporter=json', `--outputFile.json=${report}`, ...args],
  ];
  const env = { ...process.env, NODE_COMPILE_CACHE: join(copy, '.compile-cache') };
  const options = { cwd: copy, env, timeout: TIMEOUT_MS, maxBuffer: 1 << 28 };
  const output = await new Promise<string>((resolve) => {
    execFile(process.execPath, command, options, (_, stdout, stderr) => resolve(`${stdout}${stderr}`.slice(-2_000)));
  });
  const { testResults }: Report = JSON.parse(readFileSync(report, 'utf8'));
  const outcomes = testResults.flatMap(({ name, assertionResults }) =>
    assertionResults.map(({ ancestorTitles, title, status, failureMessages }): [string, string] => [
      [name.slice(name.lastIndexOf('test/unit/')), ...ancestorTitles, title].join(' > '),
      /^\w*Error: (Test timed out|STACK_TRACE_ERROR)/.test(failureMessages[0] ?? '') ? 'timed out' : status,
    ]),
  );
  return { outcomes: new Map(outcomes), output };
}

async function withFiles<T>(copy: string, files: Map<string, string>, run: () => Promise<T>): Promise<T> {
  const originals = new Map([...files.keys()].map((file) => [file, readFileSync(join(copy, file))]));
  try {
    for (const [file, text] of files) writeFileSync(join(copy, file), text);
    return await run();
  } finally {
    for (const [file, bytes] of originals) writeFileSync(join(copy, file), bytes);
  }
}

/** Tries a mutation in a process of its own, and returns the problems. A copy that fails to load proves nothing. */
export async function tryAlone(copy: string, guard: Guard): Promise<string[]> {
  const run = async (wanted: string, when: string): Promise<string[]> => {
    const { outcomes, output } = await vitest(copy, [`-t=${titlePattern(guard.test)}`, testFileOf(guard)]);
    const outcome = outcomes.get(guard.test);
    if (outcome === wanted) return [];
    return [`${guard.test}: ${outcome ?? 'did not run'} ${when}`, ...(outcome === 'passed' ? [] : [output])];
  };
  const problems = await withFiles(copy, applyEdits(copy, [guard]), () => run('failed', 'without the guard'));
  return problems.length > 0 ? problems : run('passed', 'with the guard');
}

/**
 * Tries the mutations in one process, which is several times as fast, and returns those that it proves. Each test runs
 * last without any mutation, so a failure that another mutation has left behind does not count.
 */
export async function tryTogether(copy: string, guards: readonly Guard[]): Promise<Guard[]> {
  const files = new Map<string, string>();
  for (const [file, edits] of Map.groupBy(guards.entries(), ([, guard]) => guard.file))
    if (file.endsWith('.ts')) files.set(file, withSwitches(readFileSync(join(copy, file), 'utf8'), new Map(edits)));
  const tests = [...new Set(guards.map(({ test }) => test))];
  const trials = [...guards.map(({ test }) => test), ...tests].map((test, index) => {
    const [file, ...titles] = test.split(' > ');
    const path = `${TRIALS}/${String(index).padStart(4, '0')}.test.ts`;
    const text = `import { afterAll, describe, vi } from 'vitest';
      vi.setConfig({ testTimeout: ${SHARED_TEST_MS}, hookTimeout: ${SHARED_TEST_MS} });
      ${SWITCH} = ${index};
      afterAll(() => { ${SWITCH} = undefined; });
      describe('#${index}', async () => void (await import('../../../${file}?${index}')));`;
    return {
      path,
      text,
      name: [path, `#${index}`, ...titles].join(' > '),
      pattern: `^#${index} .*${titlePattern(test)}`,
    };
  });
  mkdirSync(join(copy, TRIALS));
  try {
    for (const { path, text } of trials) writeFileSync(join(copy, path), text);
    writeFileSync(join(copy, 'in-order.config.ts'), IN_ORDER);
    const args = ['--config=in-order.config.ts', `-t=${trials.map(({ pattern }) => pattern).join('|')}`, TRIALS];
    const { outcomes } = await withFiles(copy, files, () => vitest(copy, args));
    const outcome = (index: number): string | undefined => outcomes.get(trials[index]!.name);
    return guards.filter(
      ({ test }, index) => outcome(index) === 'failed' && outcome(guards.length + tests.indexOf(test)) === 'passed',
    );
  } finally {
    rmSync(join(copy, TRIALS), { recursive: true });
  }
}
