import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { removeFolder } from '../../../src/local/platform/files.ts';
import { temporaryFolder } from '../../support/temporary.ts';

vi.mock('node:fs', async (original) => {
  const fs = await original<typeof import('node:fs')>();
  return { ...fs, rmSync: vi.fn(fs.rmSync) };
});

test('a folder is removed although the first attempt stops at an entry that another process has removed', () => {
  const folder = temporaryFolder({ 'secrets-file.json': 'key' });
  vi.mocked(rmSync).mockImplementationOnce(() => undefined);
  removeFolder(folder);
  expect(existsSync(join(folder, 'secrets-file.json'))).toBe(false);
});
