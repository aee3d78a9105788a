import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { applyCreation, createdShards } from '../../../src/local/data/creations.ts';
import { openDataFolder, readRecord, updateRecord } from '../../../src/local/data/data-folder.ts';
import { LOOPS_NAMESPACE_KEY, objectFile, REPLICA_NAMESPACE_KEY } from '../../../src/local/data/object-files.ts';
import { parseOptions } from '../../../src/local/options.ts';
import { planProcesses } from '../../../src/local/process/layout.ts';
import { temporaryFolder } from '../../support/temporary.ts';

function newFolder(): { data: string; uid: string; created(): string[] } {
  const data = temporaryFolder();
  const { tenant } = openDataFolder(parseOptions(['--data', data]), 1);
  return { data, uid: tenant.uid, created: () => createdShards(data, planProcesses(data, [1, 2, 3], 1)) };
}

function touch(file: string): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, '');
}

it('takes a new folder whose first start was interrupted for new', () => {
  const { data, uid, created } = newFolder();
  touch(join(data, 'kubeconfig'));
  expect(created()).toEqual([]);
  expect(applyCreation(data, { tenant: uid, shard: 'main' })).toBe(false);
  applyCreation(data, { tenant: uid, shard: 'main', record: true });
  applyCreation(data, { tenant: 'system', shard: 'main', record: true, members: [4, 5, 6] });
  expect(created()).toEqual(['default/main', 'system/main']);
  expect(readRecord(join(data, 'cluster.json')).systemMembers).toEqual([4, 5, 6]);
});

it.each([
  [[], []],
  [['kubeconfig', 'replica'], ['default/main']],
  [
    ['kubeconfig', 'replica', 'system'],
    ['default/main', 'system/main'],
  ],
  [['kubeconfig'], ['default/main', 'system/main']],
] as const)('infers the record of an earlier release from the files %j', (names, expected) => {
  const { data, uid, created } = newFolder();
  updateRecord(data, { created: undefined });
  const files = {
    kubeconfig: join(data, 'kubeconfig'),
    replica: objectFile(join(data, 'api'), REPLICA_NAMESPACE_KEY, `${uid}/main/2`),
    system: objectFile(join(data, 'api'), LOOPS_NAMESPACE_KEY, 'system'),
  };
  for (const name of names) touch(files[name]);
  expect(created()).toEqual(expected);
});
