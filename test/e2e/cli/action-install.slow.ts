/** Runs action.yml from a folder as a runner downloads it. Needs the npm registry or a warm cache. */

import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { freePort } from '../../support/ports.ts';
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

test('a hosted preview builds only the client, and the package when a step needs it', async () => {
  const action = download();
  const closed = `127.0.0.1:${await freePort()}`;
  const env = {
    ...process.env,
    PATH,
    ACTIONS_ID_TOKEN_REQUEST_URL: `http://${closed}`,
    ACTIONS_ID_TOKEN_REQUEST_TOKEN: 'job',
  };
  const job = new Job({ workspace: temporaryFolder(), action, env });
  // The client refuses the flag, so no deployment is needed.
  const { commands } = await job.step({
    uses: ACTION,
    with: { server: `https://${closed}`, flags: '--replicas=many' },
  });
  expect(commands.join()).toContain('--replicas');
  expect(await job.run({ run: 'gunwale cluster --help' })).toContain('kubeconfig');
  expect(readdirSync(action)).not.toContain('node_modules');
  expect(Number(await job.run({ run: `du -sm "${job.temp}" | cut -f1` }))).toBeLessThan(5);
  expect(await job.run({ run: 'gunwale start --version' })).toContain('Installing dependencies');
  expect(await job.finish()).toEqual([]);
});
