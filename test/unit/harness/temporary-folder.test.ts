import { existsSync, readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { memoryFolder } from '../../runner/temporary-folder.ts';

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
