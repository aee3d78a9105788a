/** Runs action.yml from a folder as a runner downloads it. Needs the npm registry or a warm cache. */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryFolder } from '../../support/temporary.ts';
import { copyCheckout, PATH } from './checkout.ts';
import { Job } from './simulated-runner.ts';
import { ACTION } from './workflows.ts';

function download(): string {
  const folder = temporaryFolder();
  copyCheckout(folder);
  for (const name of ['node_modules', '.git']) rmSync(join(folder, name), { recursive: true });
  return folder;
}

test('the action installs Gunwale from its own folder', async () => {
  const env = { ...process.env, PATH, NODE_ENV: 'production', npm_config_prefer_offline: 'true' };
  const job = new Job({ workspace: temporaryFolder(), action: download(), env });
  expect(await job.run({ uses: ACTION })).toContain('Installing dependencies');
  expect(await job.run({ run: 'gunwale cluster list' })).toMatch(/^default +True/m);
  expect(await job.finish()).toEqual([]);
  expect(readdirSync(job.temp)).toEqual([]);
});

test('a runner without npm is told so', async () => {
  const job = new Job({ workspace: temporaryFolder(), action: download(), env: { PATH: temporaryFolder() } });
  expect(await job.step({ uses: ACTION })).toMatchObject({ code: 1, commands: [expect.stringContaining('needs npm')] });
  expect(await job.finish()).toEqual([]);
  expect(readdirSync(job.temp)).toEqual([]);
});
