import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { lockFolder } from '../../../src/local/data/folder-lock.ts';

const root = mkdtempSync(join(tmpdir(), 'lock-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

describe.each([
  ['short', 'a'],
  ['long', 'b'.repeat(150)],
])('a folder with a %s path', (_, name) => {
  const folder = join(root, name);
  mkdirSync(folder);

  test('is taken by one at a time', async () => {
    const lock = await lockFolder(folder);
    await expect(lockFolder(folder)).rejects.toThrow(`${folder} is in use by process ${process.pid}.`);
    lock.close();
    await once(lock, 'close');
    (await lockFolder(folder)).close();
  });

  test('is free once the process that had it was killed', async () => {
    const module = JSON.stringify(join(import.meta.dirname, '../../../src/local/data/folder-lock.ts'));
    const script = `(await import(${module})).lockFolder(${JSON.stringify(folder)}).then((lock) => { lock.ref(); console.log('taken'); });`;
    const other = spawn(process.execPath, ['--input-type=module', '-e', script], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    await once(other.stdout, 'data');
    await expect(lockFolder(folder)).rejects.toThrow(`process ${other.pid}`);
    other.kill('SIGKILL');
    await once(other, 'exit');
    const lock = await lockFolder(folder);
    expect(lock.listening).toBe(true);
    lock.close();
  });
});

test('a folder that is not there is told of', async () => {
  await expect(lockFolder(join(root, 'none'))).rejects.toThrow();
  expect(existsSync(join(root, 'none'))).toBe(false);
});
