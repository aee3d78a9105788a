import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { TIMINGS_VARIABLE } from '../../runner/progress.ts';
import { runSuites } from '../../runner/run-suites.ts';
import { type Task, vitest } from '../../runner/suite.ts';
import { temporaryFolder } from '../../support/temporary.ts';

async function outputOf(suite: Task, budgetSeconds: number, onPrint = (_: string): void => {}): Promise<string> {
  let output = '';
  const print = (text: string): void => {
    output += text;
    onPrint(text);
  };
  expect(await runSuites([suite], { print, quiet: true, budgetSeconds })).toMatchObject({ failed: 0 });
  return output;
}

/** Reports twelve of twenty files, and ends once the file `stop` exists in its folder. */
const SCRIPT = `
  const { appendFileSync, existsSync } = require('node:fs');
  for (let i = 1; i <= 12; i++)
    appendFileSync(process.env.${TIMINGS_VARIABLE}, JSON.stringify({ file: 'f' + i, seconds: i, total: 20 }) + '\\n');
  console.log('1 passed, 0 failed');
  const timer = setInterval(() => existsSync('stop') && clearInterval(timer), 10);`;

test('a run shows its progress, and names its ten slowest files when it is over its budget', async () => {
  const cwd = temporaryFolder();
  const output = await outputOf({ name: 's', command: [process.execPath, '-e', SCRIPT], cwd }, 0.5, (text) => {
    if (text.includes('running s (12 of 20 files)')) writeFileSync(join(cwd, 'stop'), '');
  });
  const files = output.split('over the budget of 0.5 s')[1]!.match(/f\d+/g);
  expect(files).toEqual(['f12', 'f11', 'f10', 'f9', 'f8', 'f7', 'f6', 'f5', 'f4', 'f3']);
});

test('a run within its budget names no file', async () => {
  const cwd = temporaryFolder({ stop: '' });
  const output = await outputOf({ name: 's', command: [process.execPath, '-e', SCRIPT], cwd }, 3_600);
  expect(output).toMatch(/of a budget of 3600 s\.\n$/);
});

test('vitest reports the time of each file', async () => {
  const output = await outputOf({ name: 's', command: vitest('unit', 'test/unit/keyspace/known-pages') }, 0.5);
  expect(output).toMatch(/\d s {2}test\/unit\/keyspace\/known-pages\.test\.ts\n$/);
});
