import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryFolder } from '../../support/temporary.ts';
import { gunwale, outputOf } from './run.ts';

test('the first cluster is created while a replica is frozen, and gets that replica later', async () => {
  const folder = temporaryFolder();
  const server = gunwale(['start', '--port=0', '--processes=3'], folder);
  onTestFinished(async () => void (await server.stop()));
  await server.printed('Ready after');
  const members = async (verb: string): Promise<number[]> =>
    JSON.parse(await outputOf(gunwale(['cluster', verb, 'dev', '--output=json'], folder))).status.members;
  const pid = JSON.parse(readFileSync(join(folder, '.gunwale/run.json'), 'utf8')).processes['replica-1'];
  process.kill(pid, 'SIGSTOP');
  expect(await members('create').finally(() => process.kill(pid, 'SIGCONT'))).toEqual([2, 3]);
  // Replica 4 is in the first process.
  await expect.poll(() => members('get'), { timeout: 120_000, interval: 5_000 }).toEqual([2, 3, 4]);
}, 240_000);
