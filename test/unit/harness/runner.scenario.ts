import { existsSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { parseGoTests } from '../../clients/suites.ts';
import { CHECKOUT, type Command, execute } from '../../runner/execute.ts';
import { networkNamespace, program } from '../../runner/requirements.ts';
import { closingLines, parseClosingLines, type Result, result } from '../../runner/result.ts';
import { runSuites } from '../../runner/run-suites.ts';
import { measurement, node, type Task, vitest } from '../../runner/suite.ts';
import { temporaryFolder } from '../../support/temporary.ts';

const print = (): void => {};
const script = (source: string): Command => [process.execPath, '-e', source];
const UNLISTED = '(a skip that test/runner/allowed-skips.ts does not list)';
const PASS = 'console.log("2 passed, 0 failed");';
const run = (suite: Partial<Task>, strict = false): Promise<Result> =>
  runSuites([{ name: 's', command: script(PASS), ...suite }], { print, strict });

describe('a suite', () => {
  test.each<[string, Partial<Task>, string]>([
    ['exits with an error after passing', { command: script(`${PASS} process.exitCode = 3`) }, 's: exit code 3'],
    ['is killed', { command: script(`${PASS} process.kill(process.pid, 9)`) }, 's: ended by SIGKILL'],
    ['hangs', { command: script('setInterval(() => {}, 1000)'), timeoutSeconds: 0.2 }, 'timed out'],
    ['cannot start', { command: ['/no/such/program'] }, 'ENOENT'],
    ['cannot be prepared', { prepare: [['false']] }, 's: false: exit code 1'],
    ['prints no counts', { command: ['true'] }, 'printed no line'],
    ['runs no test', { command: ['echo', '0 passed, 0 failed'] }, 'ran no test'],
    ['reports a failure but exits with 0', { command: ['echo', 'failed: x\n5 passed, 1 failed'] }, 's: x'],
    ['does not name its skips', { command: ['echo', '5 passed, 0 failed, 1 skipped'] }, 'without naming'],
    ['is a benchmark that crashes', { command: ['false'], ...measurement }, 'exit code 1'],
  ])('fails when it %s', async (_, suite, reason) => {
    const { failed, failures } = await run(suite);
    expect(failed).toBe(1);
    expect(failures.join()).toContain(reason);
  });

  test('reports its counts after more output than a pipe holds', async () => {
    const command = script(`
      const tally = new (require('./test/faults/tally.ts').Tally)();
      for (let i = 0; i < 100; i++) tally.verify('x'.repeat(100_000), []);
      tally.end();`);
    expect(await run({ command })).toMatchObject({ passed: 100, failed: 0 });
  });

  test('runs after another has failed', async () => {
    const suites: Task[] = [
      { name: 'first', command: ['echo', '1 passed, 3 failed'] },
      { name: 'second', command: script(PASS) },
    ];
    expect(closingLines(await runSuites(suites, { print }))).toBe('failed: first\n3 passed, 3 failed');
  });

  test('runs beside another where the cores allow, or alone without it', async () => {
    const cwd = temporaryFolder();
    const waiting = (name: string, other: string): Task => ({
      name,
      cwd,
      cores: 1,
      command: ['sh', '-c', `touch ${name}; until [ -e ${other} ]; do sleep 0.05; done; echo 1 passed, 0 failed`],
    });
    expect((await runSuites([waiting('a', 'b'), waiting('b', 'a')], { print, cores: 2 })).passed).toBe(2);
    expect((await runSuites([waiting('b', 'a')], { print, cores: 2 })).passed).toBe(1);
  });

  test('takes turns with others when the cores are taken, and to prepare', async () => {
    const cwd = temporaryFolder();
    const command: Command = ['sh', '-c', 'mkdir lock && sleep 0.2 && rmdir lock && echo 1 passed, 0 failed'];
    const two = (fields: Omit<Task, 'name'>) => ['b', 'c'].map((name): Task => ({ name, cwd, cores: 1, ...fields }));
    const first: Task = { name: 'a', cores: 0.5, command: script(PASS) };
    expect(await runSuites([first, ...two({ command })], { print, cores: 1.5 })).toEqual(result({ passed: 4 }));
    const preparing = two({ prepare: [command], command: script(PASS) });
    expect(await runSuites(preparing, { print, cores: 2 })).toEqual(result({ passed: 4 }));
  });

  test('shows its output in a quiet run only if it fails or is verbose', async () => {
    const says = (name: string, failed: number): Task => ({
      name,
      command: ['sh', '-c', `echo log of ${name} >&2; echo 1 passed, ${failed} failed`],
    });
    let output = '';
    const suites = [says('good', 0), says('bad', 1), { ...says('verbose', 0), verbose: true }];
    await runSuites(suites, { quiet: true, print: (text) => (output += text) });
    expect(output.match(/log of \w+/g)).toEqual(['log of bad', 'log of verbose']);
    expect(output).toMatch(/^good +\d+ s +passed 1, failed 0, skipped 0$/m);
  });

  test.each(['own-tool', 'go'])('finds %s only if it declares it, and always has kubectl and npm', async (tool) => {
    const folder = temporaryFolder();
    writeFileSync(join(folder, tool), '#!/bin/sh\necho "$1" passed, 0 failed', { mode: 0o755 });
    vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
    onTestFinished(() => void vi.unstubAllEnvs());
    const command: Command = ['sh', '-ec', `test -x "$KUBECTL"; command -v kubectl; command -v npm; ${tool} 7`];
    expect(await run({ command, requires: [program(tool)] })).toEqual(result({ passed: 7 }));
    expect((await run({ command })).failures).toContain('s: exit code 127');
    expect((await run({ prepare: [[tool]] })).failures.join()).toContain('ENOENT');
  });

  test('does not count as a pass when it is a benchmark', async () => {
    expect(await run(measurement)).toMatchObject({ passed: 0, failed: 0 });
  });

  test('is skipped by name without its tool, and fails in a strict run', async () => {
    const requires = [program('no-such-tool')];
    const reason = ['s: needs no-such-tool on PATH'];
    expect(await run({ requires })).toEqual(result({ skipped: reason }));
    expect(await run({ requires }, true)).toEqual(result({ failures: [`${reason} ${UNLISTED}`] }));
  });

  test('may skip a test in a strict run only if the skip is listed', async () => {
    const listed = 'rest/written-paths · GET /.. (known disagreement)';
    const command: Command = ['echo', `skipped: ${listed}\nskipped: other\n5 passed, 0 failed, 2 skipped`];
    expect(await run({ command }, true)).toEqual(
      result({
        passed: 5,
        skipped: [`s: ${listed}: the runtime handles this request before the Worker runs`],
        failures: [`s: other ${UNLISTED}`],
      }),
    );
  });

  test('leaves no process running', async () => {
    const cwd = temporaryFolder();
    const background = `(trap 'touch ended; exit' TERM; touch started; while :; do sleep 0.05; done) &`;
    await run({ cwd, command: ['sh', '-c', `${background} until [ -e started ]; do sleep 0.05; done`] });
    expect(existsSync(join(cwd, 'ended'))).toBe(true);
  });

  test.skipIf(!networkNamespace.met())('has only the test interfaces in a network namespace', async () => {
    const command = script('console.log(Object.keys(os.networkInterfaces()).filter((n) => !/^test/.test(n)).join())');
    const parse = (stdout: string): Result => result({ notes: [stdout.trim()] });
    expect(await run({ isolate: true, command, parse })).toEqual(result({ notes: ['s: lo'] }));
  });

  test.skipIf(!networkNamespace.met())('finds no more programs in a network namespace', async () => {
    const parse = (stdout: string): Result => result({ notes: [String(stdout.split(':').length)] });
    expect(await run({ isolate: true, command: ['sh', '-c', 'echo "$PATH"'], parse })).toEqual(
      result({ notes: ['s: 1'] }),
    );
  });

  test('says so when it cannot have a network namespace', async () => {
    const met = vi.spyOn(networkNamespace, 'met').mockReturnValue(false);
    onTestFinished(() => met.mockRestore());
    expect(closingLines(await run({ isolate: true }))).toMatch(
      /^note: s: ran on the host network.*\n2 passed, 0 failed$/,
    );
  });
});

describe('vitest', () => {
  function runVitest(files: Record<string, string>): Promise<Result> {
    const config = 'export default { test: { projects: [{ test: { name: "p", globals: true } }] } }';
    const cwd = temporaryFolder({ ...files, 'vitest.config.mjs': config });
    symlinkSync(join(CHECKOUT, 'node_modules'), join(cwd, 'node_modules'));
    return run({ cwd, command: vitest('p', '--no-cache') });
  }

  test('fails on an unhandled rejection, and names skips and retries', async () => {
    const outcome = await runVitest({
      'a.test.js': `
        let tries = 0;
        test('leaks', () => new Promise((done) => { Promise.reject(new Error('lost')); setTimeout(done, 10); }));
        test('flaky', { retry: 1 }, () => expect(++tries).toBe(2));
        test.skip('later', () => {});`,
    });
    expect(closingLines(outcome).split('\n')).toEqual([
      'retried: s: a.test.js: flaky',
      'skipped: s: a.test.js: later',
      'failed: s: unhandled error: lost',
      'failed: s: exit code 1',
      '1 retried',
      '2 passed, 1 failed, 1 skipped',
    ]);
  });

  test('fails on a file that does not load, a failing hook and a forgotten .only', async () => {
    const { failures } = await runVitest({
      'load.test.js': 'throw new Error("broken")',
      'hook.test.js': 'describe("d", () => { afterAll(() => { throw new Error("hook") }); test("t", () => {}) })',
      'only.test.js': 'test.only("t", () => {})',
    });
    const expected = [
      's: load.test.js: broken',
      's: hook.test.js: hook',
      expect.stringMatching(/^s: only.test.js: t: .*\.only/),
    ];
    expect(failures).toEqual(expect.arrayContaining(expected));
  });
});

test('closing lines pass through a nested runner once', () => {
  const outcome = result({ passed: 4, failures: ['f'], skipped: ['a', 'b'], retried: ['r'], notes: ['n'] });
  expect(parseClosingLines(`${closingLines(outcome)}\n\n${closingLines(outcome)}\n`)).toEqual(outcome);
});

test('skipped Go tests are named', () => {
  const output = '--- PASS: TestA (0s)\n    --- SKIP: TestA/b (0s)\n--- FAIL: TestC (0s)\n';
  expect(parseGoTests(output)).toEqual(result({ passed: 1, skipped: ['TestA/b'], failures: ['TestC'] }));
});

test('the runner rejects an unknown suite', async () => {
  expect((await execute(node('test/runner/main.ts', 'test', 'typo'), { print })).error).toBe('exit code 2');
});

test('the runner exits with 1 after a failure, and ends with the counts', async () => {
  const { error, stdout } = await execute(node('test/runner/main.ts', 'ci', 'python'), {
    print,
    env: { PATH: '', SUITES_BIN: temporaryFolder() },
  });
  expect(error).toBe('exit code 1');
  expect(stdout).toMatch(/\nfailed: python: needs python3 with venv \(.*\)\n0 passed, 1 failed\n$/);
});
