import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import type { Client } from '../../../src/cli/shared/client.ts';
import type { Identity } from '../../../src/cli/snapshot/origin.ts';
import { saveSnapshot } from '../../../src/cli/snapshot/save.ts';
import { download, type SnapshotSource } from '../../../src/cli/snapshot/source.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { captureStderr, snapshotFile } from './backup/mock-server.ts';

const [FIRST, SECOND, THIRD] = ['01', '02', '03'].map((day) => `2026-01-${day}T00:00:00.000Z`);
const EARLIER = { cluster: 'dev', clusterUid: 'a', createdAt: SECOND, revision: 5 };
const NEXT = { ...EARLIER, createdAt: THIRD };
const NO_UID = { clusterUid: undefined };

let folder: string;
let path: string;
let printed: () => string;

beforeEach(() => {
  [folder, printed] = [temporaryFolder(), captureStderr()];
  path = join(folder, 'file');
});

/** As for a user who may not read the Cluster object. */
const sourceOf = (file: Buffer, identity: Partial<Identity> = {}): SnapshotSource => ({
  label: 'the snapshot',
  open: async () => [file],
  identify: async () => ({ name: 'dev', ...identity }),
});

const contents = (): Record<string, string> =>
  Object.fromEntries(readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), 'utf8')]));

it.each<[string, object, object, Partial<Identity>?]>([
  ['an older snapshot of the cluster', {}, {}],
  ['the same snapshot', { ...NEXT, ...NO_UID }, NO_UID],
  ['a snapshot without a uid from after the creation', NO_UID, {}, { creationTimestamp: FIRST }],
])('replaces %s', async (_, earlier, next, identity) => {
  const file = snapshotFile({ ...NEXT, ...next });
  writeFileSync(path, snapshotFile({ ...EARLIER, ...earlier }));
  await saveSnapshot(sourceOf(file, identity), path, { yes: true });
  expect(contents()).toEqual({ file: String(file) });
  expect(printed()).not.toContain('Warning');
});

it.each<[string, object, object, string]>([
  ['the snapshot of a deleted cluster of the same name', {}, { clusterUid: 'b' }, 'deleted, or of another deployment'],
  ["another cluster's snapshot", { cluster: 'prod', ...NO_UID }, {}, 'of cluster prod'],
  ['a newer snapshot', {}, { createdAt: FIRST }, 'a newer snapshot'],
  ['a snapshot of a later revision', {}, { revision: 4 }, 'a later revision'],
  ['a snapshot beside that of a replica', {}, NO_UID, 'may be of another cluster'],
  ['a snapshot that names no uid', NO_UID, NO_UID, 'may be of another cluster'],
])('keeps %s', async (_, earlier, next, warning) => {
  const [old, file] = [snapshotFile({ ...EARLIER, ...earlier }), snapshotFile({ ...NEXT, ...next })];
  writeFileSync(path, old);
  await saveSnapshot(sourceOf(file), path, { yes: true });
  expect(contents()).toEqual({ file: String(file), 'file.kept-1': String(old) });
  expect(printed().split(warning)).toHaveLength(2);
});

it('keeps a file that appears during the download, and never replaces a kept one', async () => {
  const file = snapshotFile(NEXT);
  writeFileSync(`${path}.kept-1`, 'first');
  const open = async (): Promise<Buffer[]> => {
    writeFileSync(path, 'second');
    return [file];
  };
  await saveSnapshot({ ...sourceOf(file), open }, path, { yes: true });
  expect(contents()).toEqual({ file: String(file), 'file.kept-1': 'first', 'file.kept-2': 'second' });
});

it('replaces nothing with a snapshot that is truncated or cannot be restored', async () => {
  const [old, invalid] = [snapshotFile(EARLIER), snapshotFile(NEXT, ['{"resource":"pods"}'])];
  writeFileSync(path, old);
  writeFileSync(`${path}.unrestorable`, 'notes');
  const save = (file: Buffer): Promise<void> => saveSnapshot(sourceOf(file), path, { yes: true });
  await expect(save(old.subarray(0, old.indexOf('\n')))).rejects.toThrow('truncated');
  for (const _ of [1, 2]) await expect(save(invalid)).rejects.toThrow('cannot be restored');
  expect(contents()).toEqual({
    file: String(old),
    'file.unrestorable': String(invalid),
    'file.unrestorable.kept-1': 'notes',
  });
});

it('warns in a dry run that a scheduled snapshot is older than the file', async () => {
  writeFileSync(path, snapshotFile(EARLIER));
  const system = { json: async () => ({ metadata: { name: 'dev', uid: 'a' } }) } as unknown as Client;
  await saveSnapshot(download(system, 'dev', '20260101T000000000Z-4'), path, { dryRun: true });
  expect([readdirSync(folder), printed()]).toEqual([['file'], expect.stringContaining('is a newer snapshot')]);
});
