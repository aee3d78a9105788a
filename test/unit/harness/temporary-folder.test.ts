import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { runSuites } from '../../runner/run-suites.ts';
import { memoryFolder } from '../../runner/temporary-folder.ts';
import { temporaryFolder } from '../../support/temporary.ts';

test('a temporary folder starts empty and goes with its suite', () => {
  const folder = memoryFolder(tmpdir(), 1)!;
  expect(readdirSync(folder.env.TMPDIR)).toEqual([]);
  folder[Symbol.dispose]();
  expect(existsSync(folder.env.TMPDIR)).toBe(false);
});

test('a machine without room in memory keeps its own temporary folder', () => {
  expect(memoryFolder(join(tmpdir(), 'no-such-folder'))).toBeUndefined();
  expect(memoryFolder(tmpdir(), 2 ** 60)).toBeUndefined();
});

test.each([
  ['with files stays', ['server.log']],
  ['without files goes', []],
])('a folder that is to be kept %s', (_name, files) => {
  const folder = memoryFolder(temporaryFolder(), 1)!;
  for (const file of files) writeFileSync(join(folder.env.TMPDIR, file), '');
  expect(folder.keep()).toBe(files.length > 0);
  folder[Symbol.dispose]();
  expect(existsSync(folder.env.TMPDIR)).toBe(files.length > 0);
});

test("a failed suite's log outlives the run", async () => {
  let output = '';
  const command = ['sh', '-c', 'mktemp; echo "0 passed, 1 failed"'] as const;
  const { notes } = await runSuites([{ name: 'a', command, inMemory: true }], { print: (text) => (output += text) });
  const log = /^\/.+$/m.exec(output)![0];
  const isInMemory = notes.includes(`a: its files are kept in ${dirname(log)}`);
  onTestFinished(() => rmSync(isInMemory ? dirname(log) : log, { recursive: true }));
  expect(existsSync(log)).toBe(true);
});
