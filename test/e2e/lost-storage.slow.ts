import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { phaseOf } from '../../src/apiserver/tenants/conditions.ts';
import { clusterPath } from '../../src/cli/shared/management.ts';
import { objectFile, REPLICA_NAMESPACE_KEY } from '../../src/local/data/object-files.ts';
import { tenantUidOf } from '../../src/protocol/groups/placement.ts';
import {
  clusterObject,
  expectMembers,
  inData,
  inEach,
  lose,
  POLL,
  read,
  recoverAndLoseAll,
  restart,
  run,
  start,
  system,
} from './lost-disks.ts';

test('three disks are lost and replaced in turn', async () => {
  await start();
  for (const id of ['1', '2', '3']) {
    await lose(`replica-${id}`);
    await inEach('replace', id);
  }
  await restart(() => undefined);
  await expectMembers([4, 5, 6]);
});

test('clusters in isolates of their own recover from the loss of two disks', () =>
  recoverAndLoseAll('--isolate-clusters'));

test('a replica with a damaged file is replaced and abandoned', async () => {
  await start();
  const uid = tenantUidOf((await clusterObject('a')).metadata.uid!);
  const file = objectFile(inData('replica-3'), REPLICA_NAMESPACE_KEY, `${uid}/main/3`);
  expect(existsSync(file)).toBe(true);
  await restart(() => {
    // Large enough for the start to try to defragment it.
    writeFileSync(file, Buffer.alloc(9 << 20, 'garbage'));
    for (const suffix of ['-wal', '-shm']) rmSync(file + suffix, { force: true });
  });
  await expect(run('replicas', 'abandon', '3', '--cluster', 'a')).rejects.toThrow('replicas replace 3');
  await run('replicas', 'replace', '3', '--cluster', 'a');
  await system().json('PATCH', clusterPath('a'), { spec: { replicas: 1 } });
  await expect
    .poll(async () => JSON.stringify((await clusterObject('a')).status), POLL)
    .toContain('gunwale replicas abandon 3 --cluster a');
  expect(await run('replicas', 'abandon', '3', '--cluster', 'a')).toContain(file);
  await expect.poll(async () => phaseOf(await clusterObject('a')), POLL).toBe('Ready');
  expect(await read('a')).toBe('kept');
  expect(await run('cluster', 'delete', 'a')).toContain('is deleted');
});
