import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { CLUSTER_PATH } from '../../../../src/apiserver/tenants/management.ts';
import { generateRootKey } from '../../../../src/apiserver/tenants/root-key.ts';
import { extract, writeBackup } from '../../../../src/cli/backup/actions.ts';
import { BackupEncoder, BackupFile } from '../../../../src/cli/backup/file.ts';
import { rootKeysByFingerprint } from '../../../../src/cli/backup/keys.ts';
import { restoreCluster, restoreSection } from '../../../../src/cli/backup/restore.ts';
import { verifySection } from '../../../../src/cli/backup/verify.ts';
import { CLUSTERS, reconcileCluster } from '../lifecycle/support.ts';
import { CORE, newPath, Site } from './support.ts';

let path: string;
let printed: string;

beforeEach(() => {
  path = join(newPath(), 'file');
  mkdirSync(dirname(path));
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => {
    printed += String(text);
    return true;
  });
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

async function save(site: Site, { ring = site.rootKey, dryRun = false } = {}): Promise<void> {
  printed = '';
  const encoder = new BackupEncoder(site.rootKey.split(',')[0]!, undefined);
  await writeBackup(path, site.operator, encoder, { keys: await rootKeysByFingerprint([ring]), yes: true, dryRun });
}

const files = (): string[] => readdirSync(dirname(path)).sort();
const read = (suffix = ''): string => readFileSync(path + suffix, 'utf8');

async function remove(site: Site, name: string): Promise<void> {
  await site.must('DELETE', `${CLUSTERS}/${name}`);
  await site.settle();
}

it('replaces an empty file, and an earlier backup of the same clusters', async () => {
  const site = await Site.deploy();
  writeFileSync(path, '');
  await save(site);
  await site.create('dev');
  await save(site);
  await save(site);
  expect([files(), printed.includes('Warning')]).toEqual([['file'], false]);
});

it.each([
  ['another root key', false, "may be another deployment's backup"],
  ['the same root key', true, 'is the backup of another deployment'],
])('keeps the backup of a deployment with %s, through later runs', async (_, isSameKey, warning) => {
  const lost = await Site.deploy();
  await save(lost);
  const only = read();
  const empty = await Site.deploy(isSameKey ? lost.rootKey : undefined);
  await save(empty, { dryRun: true });
  expect([files(), read(), printed]).toEqual([['file'], only, expect.stringContaining(warning)]);
  await save(empty);
  expect(printed).toContain(warning);
  await save(empty);
  expect(files()).toEqual(['file', 'file.kept-1']);
  await save(await Site.deploy());
  expect([files(), read('.kept-1')]).toEqual([['file', 'file.kept-1', 'file.kept-2'], only]);
});

it('keeps a file that is no backup, or a damaged one', async () => {
  const site = await Site.deploy();
  writeFileSync(path, site.rootKey);
  await save(site);
  expect([read('.kept-1'), printed]).toEqual([site.rootKey, expect.stringContaining('is not a backup')]);
  const truncated = read().slice(0, -100);
  writeFileSync(path, truncated);
  await save(site);
  expect(read('.kept-2')).toBe(truncated);
});

it('knows its deployment after a rotation of the root key', async () => {
  const site = await Site.deploy();
  await site.create('dev');
  await save(site);
  site.env.GUNWALE_ROOT_KEY = `${generateRootKey()},${site.rootKey}`;
  site.restart();
  await save(site);
  expect(files()).toEqual(['file']);
});

it.each([false, true])('keeps the last backup of a deleted cluster, once (name reused: %s)', async (isReused) => {
  const site = await Site.deploy();
  await site.create('dev', { ttl: '48h' });
  await save(site);
  const last = read();
  await remove(site, 'dev');
  if (isReused) await site.create('dev');
  await save(site);
  expect(printed).toContain('holds cluster dev, which the new backup lacks');
  await save(site);
  expect([files(), read('.kept-1')]).toEqual([['file', 'file.kept-1'], last]);
});

it('keeps the last file with a cluster whose TTL has ended under a name that is used again', async () => {
  const site = await Site.deploy();
  await site.create('preview', { ttl: '1h' });
  await save(site);
  await remove(site, 'preview');
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 2 * 3_600_000 });
  await save(site);
  expect(files()).toEqual(['file', 'file.expired']);
  expect(printed).toContain('cluster preview, whose TTL has ended');
});

it('keeps an incomplete backup that has the only copy of a cluster', async () => {
  const site = await Site.deploy();
  await site.create('old');
  await save(site);
  const whole = read();
  await site.create('new');
  await site.lose('old');
  for (const _ of [1, 2]) await expect(save(site)).rejects.toThrow('incomplete');
  expect(files()).toEqual(['file', 'file.incomplete']);
  const partial = read('.incomplete');
  await site.lose('new');
  await expect(save(site)).rejects.toThrow('incomplete');
  expect([read(), read('.incomplete.kept-1')]).toEqual([whole, partial]);
});

it("extracts over the cluster's older snapshot, and keeps any other file", async () => {
  const site = await Site.deploy();
  await site.create('dev');
  const [older, newer, keyFile] = [await site.save(), await site.save(), newPath()];
  writeFileSync(keyFile, site.rootKey);
  const flags = { keyFile, data: newPath(), yes: true };
  for (const backup of [older, newer, newer]) await extract(backup.path, 'dev', path, flags);
  const snapshot = read();
  await extract(newer.path, 'default', path, { ...flags, dryRun: true });
  expect([files(), read()]).toEqual([['file'], snapshot]);
  await extract(older.path, 'dev', path, flags);
  expect([read('.kept-1'), printed]).toEqual([snapshot, expect.stringContaining('is a newer snapshot')]);
  await save(site);
  const backup = read();
  await extract(path, 'dev', path, flags);
  expect(read('.kept-3')).toBe(backup);
});

it("extracts default over its own snapshot, and keeps another deployment's", async () => {
  const site = await Site.deploy();
  const keyFile = newPath();
  writeFileSync(keyFile, site.rootKey);
  const extractFrom = async (source: Site): Promise<string[]> => {
    await source.must('GET', CLUSTERS);
    await extract((await source.save()).path, 'default', path, { keyFile, data: newPath(), yes: true });
    return files();
  };
  await extractFrom(site);
  expect(await extractFrom(site)).toEqual(['file']);
  expect(await extractFrom(await Site.deploy(site.rootKey))).toEqual(['file', 'file.kept-1']);
});

it('keeps no file after a rotation of the token of default', async () => {
  const site = await Site.deploy();
  await save(site);
  expect((await site.must('PUT', CLUSTER_PATH, { rotateAdminToken: true })).adminToken).not.toBe(site.adminToken);
  await save(site);
  expect(files()).toEqual(['file']);
});

it('keeps the keys of a cluster that has lost its storage and was restored from a snapshot', async () => {
  const site = await Site.deploy();
  await site.create('dev');
  const snapshot = await (await site.fetch('GET', `${CLUSTERS}/dev/snapshot`)).bytes();
  await save(site);
  const last = read();
  await site.lose('dev');
  await restoreSection(site.operator, await verifySection('dev', () => [snapshot]), 'id');
  await save(site);
  expect(read('.kept-1')).toBe(last);
});

it.each([
  ['recreate', false],
  ['begin', false],
  ['part', false],
  ['finish', false],
  ['part', true],
])('an expired cluster survives a restore that stops at %s (begun during the save: %s)', async (step, isDuring) => {
  const site = await Site.deploy();
  const token = await site.create('dev', { ttl: '1h' });
  await save(site);
  const keys = await rootKeysByFingerprint([site.rootKey]);
  const restore = async (file: string, operator = site.operator): Promise<unknown> =>
    restoreCluster(operator, await BackupFile.open(file, keys), 'dev', keys);
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 2 * 3_600_000 });
  await reconcileCluster(site.deployment, 'dev');
  await site.settle();
  const { json, transfer } = site.operator;
  /** The client stops before the step, but after `recreate`. */
  const stopping: typeof json = async (method, url, body) => {
    if (url.includes('/recreate?')) await json(method, url, body);
    if (url.includes(`/${step}?`)) throw new Error('interrupted');
    return json(method, url, body);
  };
  const interrupt = (): Promise<void> =>
    expect(restore(path, { json: stopping, transfer })).rejects.toThrow('interrupted');
  if (isDuring) {
    site.operator.transfer = async (method, url) => {
      if (url.includes('/default/')) await interrupt();
      return transfer(method, url);
    };
    await save(site);
    site.operator.transfer = transfer;
  } else await interrupt();
  await site.settle();
  for (const _ of [1, 2]) await expect(save(site)).rejects.toThrow('Cluster dev could not be saved');
  await restore(isDuring ? `${path}.kept-1` : path);
  await site.settle();
  expect(await site.status(`/clusters/dev${CORE}/configmaps/own-dev`, token)).toBe(200);
});

it('keeps no file for a cluster that was deleted and restored', async () => {
  const site = await Site.deploy();
  await site.create('dev');
  await save(site);
  await remove(site, 'dev');
  const keys = await rootKeysByFingerprint([site.rootKey]);
  await restoreCluster(site.operator, await BackupFile.open(path, keys), 'dev', keys);
  await save(site);
  expect(files()).toEqual(['file']);
});
