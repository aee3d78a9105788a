import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { expect, it } from 'vitest';
import { CLUSTER_PATH } from '../../src/apiserver/tenants/management.ts';
import { temporaryFolder } from '../support/temporary.ts';
import { startRig } from './rig/rig.ts';

function isReplica(file: string): boolean {
  if (!file.endsWith('.sqlite')) return false;
  using database = new DatabaseSync(file);
  return database.prepare("SELECT 1 FROM sqlite_master WHERE name = 'identity'").get() !== undefined;
}

it('a deployment whose replicas are all empty creates neither `default` nor `system` again', async () => {
  const data = join(temporaryFolder(), 'data');
  const first = await startRig({ rtt: 2, isolates: 1, data });
  await first.json('/clusters/system/version', { token: first.operatorToken }).finally(() => first.stop());
  const stored = readdirSync(join(data, 'state'), { recursive: true, encoding: 'utf8' });
  const replicas = stored.map((path) => join(data, 'state', path)).filter(isReplica);
  expect(replicas).toHaveLength(6);
  for (const file of replicas) for (const suffix of ['', '-wal', '-shm']) rmSync(file + suffix, { force: true });

  const rig = await startRig({ rtt: 2, isolates: 1, data, provision: false });
  try {
    const token = rig.operatorToken;
    for (const response of [
      await rig.fetch(CLUSTER_PATH, { method: 'PUT', token, body: {} }),
      await rig.fetch('/version', { token }),
      await rig.fetch('/clusters/system/version', { token }),
    ])
      expect([response.status, await response.text()]).toEqual([500, expect.stringContaining('is missing')]);
  } finally {
    await rig.stop();
  }
});
