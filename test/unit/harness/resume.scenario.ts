import { execFileSync } from 'node:child_process';
import { appendFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { codeVersion, History } from '../../runner/history.ts';
import { program } from '../../runner/requirements.ts';
import { result } from '../../runner/result.ts';
import { type RunOptions, runSuites } from '../../runner/run-suites.ts';
import type { Task } from '../../runner/suite.ts';
import { listSuites } from '../../runner/summary.ts';
import { temporaryFolder } from '../../support/temporary.ts';

function setUp() {
  const cwd = temporaryFolder();
  const file = join(cwd, 'cache/results.jsonl');
  const code = { version: 'a'.repeat(40) };
  const history = new History(file, () => code.version);
  const suite = (name: string, report = '1 passed, 0 failed'): Task => ({
    name,
    cwd,
    command: ['sh', '-c', 'printf %s "$1" >>ran; echo "$2"', 'sh', name, report],
  });
  async function run(suites: Task[], options: RunOptions = {}) {
    writeFileSync(join(cwd, 'ran'), '');
    const { passed, failed } = await runSuites(suites, { print() {}, history, resume: true, ...options });
    return { ran: readFileSync(join(cwd, 'ran'), 'utf8'), passed, failed };
  }
  return { file, code, history, suite, run };
}

test('a resumed run counts earlier passes, and tries failures last', async () => {
  const { suite, run } = setUp();
  await run([suite('a'), suite('b', '0 passed, 1 failed')]);
  const all = ['a', 'b', 'c'].map((name) => suite(name));
  expect(await run(all)).toEqual({ ran: 'cb', passed: 3, failed: 0 });
  expect(await run(all)).toEqual({ ran: '', passed: 3, failed: 0 });
  expect(await run(all, { resume: false })).toEqual({ ran: 'abc', passed: 3, failed: 0 });
});

test('a pass does not count for other code, nor after a later failure', async () => {
  const { code, suite, run } = setUp();
  await run([suite('a')]);
  code.version = 'b'.repeat(40);
  expect((await run([suite('a')])).ran).toBe('a');
  await run([suite('a', '0 passed, 1 failed')], { resume: false });
  expect((await run([suite('a')])).ran).toBe('a');
});

test('a suite that lacked a tool, or skipped a test that a strict run needs, runs again', async () => {
  const { suite, run } = setUp();
  await run([
    { ...suite('a'), requires: [program('no-such-tool')] },
    suite('b', 'skipped: x\n1 passed, 0 failed, 1 skipped'),
  ]);
  expect((await run([suite('a'), suite('b')], { strict: true })).ran).toBe('ab');
});

test('a result belongs to no code if that changed during the run', () => {
  const { code, history } = setUp();
  const first = code.version;
  const end = history.begin('a');
  code.version = `${first}+edit`;
  end(result({ passed: 1 }), 5);
  expect(history.current().size).toBe(0);
  code.version = first;
  expect(history.current().size).toBe(0);
});

test('a line that was cut short loses no other result', async () => {
  const { file, history, suite, run } = setUp();
  await run([suite('a')]);
  appendFileSync(file, '\n{"suite":"b","co');
  await run([suite('c')]);
  expect([...history.current().keys()]).toEqual(['a', 'c']);
});

test('the list shows the tier, how long the last pass took, the last result and the description', () => {
  const { code, history } = setUp();
  history.begin('old')(result({ passed: 1 }), 1200);
  history.begin('broken')(result({ passed: 1 }), 60);
  code.version = 'b'.repeat(40);
  history.begin('broken')(result({ failures: ['x'] }), 2);
  history.begin('good')(result({ passed: 1 }), 7);
  const suites = ['old', 'broken', 'good', 'new'].map((name) => ({ name, tier: 'ci', description: `Is ${name}` }));
  const { rows, total } = listSuites(suites, history);
  expect(rows.map((row) => row.split(/ {2,}/))).toEqual([
    ['old', 'ci', '20 min', 'passed on aaaaaaaa', 'Is old'],
    ['broken', 'ci', '60 s', 'FAILED on this code', 'Is broken'],
    ['good', 'ci', '7 s', 'passed on this code', 'Is good'],
    ['new', 'ci', 'not run on this machine', 'Is new'],
  ]);
  expect(total).toBe('1 of 4 have passed on this code. Of the others, 2 took 21 min together.');
});

test('the version of the code is the commit, and changes with each uncommitted edit', () => {
  const cwd = temporaryFolder({ '.gitignore': 'ignored', kept: '1' });
  const git = (...args: string[]) => execFileSync('git', args, { cwd, encoding: 'utf8' }).trim();
  git('init', '--quiet');
  expect(codeVersion(cwd)).toBeUndefined();
  git('add', '.');
  git(
    '-c',
    'user.name=test',
    '-c',
    'user.email=test@example.test',
    'commit',
    '--quiet',
    '--no-gpg-sign',
    '--message=first',
  );
  writeFileSync(join(cwd, 'ignored'), '');
  const commit = git('rev-parse', 'HEAD');
  expect(codeVersion(cwd)).toBe(commit);
  const edits = [
    () => writeFileSync(join(cwd, 'kept'), '2'),
    () => writeFileSync(join(cwd, 'new'), '1'),
    () => writeFileSync(join(cwd, 'new'), '2'),
    () => rmSync(join(cwd, 'kept')),
  ];
  const versions = edits.map((edit) => {
    edit();
    return codeVersion(cwd);
  });
  expect(new Set([commit, ...versions]).size).toBe(5);
});
