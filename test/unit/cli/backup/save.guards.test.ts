import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { ORIGINAL_UID_ANNOTATION } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { BackupFile } from '../../../../src/cli/backup/file.ts';
import { temporaryFolder } from '../../../support/temporary.ts';
import { captureStderr, type MockCluster, MockServer, mockCluster, PAST } from './mock-server.ts';

const INVALID = '{"resource":"configmaps","object":{}}';

let server: MockServer;
let dev: MockCluster;
let folder: string;
let path: string;
let printed: () => string;
let earlier: string;

/** The file holds cluster `dev`, whose TTL has ended. */
beforeEach(async () => {
  [server, dev, folder, printed] = [new MockServer(), mockCluster({ ttl: '1h' }), temporaryFolder(), captureStderr()];
  server.clusters.dev = dev;
  path = join(folder, 'file');
  await server.save(path);
  earlier = readFileSync(path, 'utf8');
});

/** The files that still have the earlier backup. */
const holders = (): string[] =>
  readdirSync(folder).filter((name) => readFileSync(join(folder, name), 'utf8') === earlier);

const change = (fields: Partial<MockCluster>) => (): unknown => Object.assign(dev, fields);

const recreate = (fields: Partial<MockCluster>) => (): void => {
  server.clusters.dev = mockCluster(fields);
};

const beginRestore = (): void =>
  recreate({
    metadata: { annotations: { [ORIGINAL_UID_ANNOTATION]: dev.uid } },
    isReady: false,
    isReadable: false,
    isInDirectory: false,
  })();

const remove = (): boolean => delete server.clusters.dev;

function on(suffix: string, act: () => unknown): void {
  server.onRequest = (requested) => requested.endsWith(suffix) && act();
}

describe('the earlier file is replaced', () => {
  it.each<[string, () => unknown]>([
    ['if nothing has changed', change({})],
    ['if a token was rotated', () => Object.assign(dev.keys!, { adminToken: 'new' })],
    ['if a CA was rotated', () => Object.assign(dev.keys!, { ca: 'new' })],
    ['if the cluster was restored after its deletion', change({ uid: 'new', revision: 11 })],
  ])('%s', async (_, act) => {
    act();
    await server.save(path);
    expect([readdirSync(folder), holders()]).toEqual([['file'], []]);
    expect(printed()).not.toContain('Warning');
    expect(statSync(path).mode & 0o777).toBe(0o600);
  });
});

describe('the last file with an expired cluster', () => {
  /** Saves a further cluster, and then saves without it. */
  async function expireAnother(): Promise<string> {
    server.clusters.next = mockCluster({ ttl: '1h' });
    await server.save(path);
    const last = readFileSync(path, 'utf8');
    delete server.clusters.next;
    await server.save(path);
    return last;
  }

  it.each<[string, () => unknown]>([
    ['is gone', remove],
    ['has lost its name to another', recreate({})],
  ])('outlasts later saves if the cluster %s', async (_, act) => {
    act();
    for (const _ of [1, 2]) await server.save(path);
    expect([readdirSync(folder), holders()]).toEqual([['file', 'file.expired'], ['file.expired']]);
    expect(printed()).toContain(`${path}.expired`);
    expect(printed()).not.toContain('Warning');
    expect(statSync(`${path}.expired`).mode & 0o777).toBe(0o600);
  });

  it("serves a restore that begins after the save's last request", async () => {
    remove();
    await server.save(path);
    beginRestore();
    await expect(server.save(path)).rejects.toThrow('its restore is unfinished');
    expect(holders()).toEqual(['file.expired']);
  });

  it('gives way to the next such file', async () => {
    remove();
    await server.save(path);
    earlier = await expireAnother();
    expect([readdirSync(folder), holders()]).toEqual([['file', 'file.expired'], ['file.expired']]);
  });

  it('replaces no other file of its name', async () => {
    writeFileSync(`${path}.expired`, 'notes');
    remove();
    await server.save(path);
    expect([holders(), readFileSync(`${path}.expired.kept-1`, 'utf8')]).toEqual([['file.expired'], 'notes']);
  });

  it('stays as it is in a dry run', async () => {
    remove();
    await server.save(path, true);
    expect([readdirSync(folder), holders()]).toEqual([['file'], ['file']]);
  });
});

describe('the earlier file is kept, through later saves,', () => {
  const deleting = { metadata: { deletionTimestamp: PAST }, isReady: false, isInDirectory: false };

  it.each<[string, () => unknown]>([
    ['if the cluster is being deleted', change(deleting)],
    [
      'if its deletion begins during the save',
      () => on('/dev/gunwale/backup/section', change({ ...deleting, isReadable: false })),
    ],
    ['if it is skipped as new', change({ isReady: false, isReadable: false })],
    ['if only the directory has it', change({ hasObject: false })],
    ['if its name belongs to a cluster that has not served', recreate({ isReady: false, isReadable: false })],
    ['if it has new keys under the same uid', () => recreate({ uid: dev.uid })()],
    ['if it has gone back to an earlier revision', change({ revision: 9 })],
    ['if its restore begins during the save', () => remove() && on('/default/gunwale/backup/section', beginRestore)],
    [
      'if the server does not say whether it exists',
      () => remove() && on('/clusters', () => Promise.reject(new Error('down'))),
    ],
  ])('%s', async (_, act) => {
    act();
    await server.save(path);
    expect(printed()).toMatch(/file holds (cluster dev, which the new backup lacks|a later state of cluster dev)/);
    server.onRequest = undefined;
    remove();
    await server.save(path);
    expect(holders()).toEqual(['file.kept-1']);
  });

  it('if the cluster was deleted before the end of its TTL', async () => {
    dev.ttl = '876000h';
    await server.save(path);
    earlier = readFileSync(path, 'utf8');
    remove();
    await server.save(path);
    expect(holders()).toEqual(['file.kept-1']);
  });

  it('if a default without stored keys has another uid', async () => {
    server.clusters.default!.keys = undefined;
    const other = join(folder, 'other');
    for (const _ of [1, 2]) await server.save(other);
    earlier = readFileSync(other, 'utf8');
    server.clusters.default!.uid = 'new';
    await server.save(other);
    expect([readdirSync(folder).length, holders()]).toEqual([3, ['other.kept-1']]);
  });

  it('if it is of another deployment, has another root key, or is no backup', async () => {
    server.clusters.system = mockCluster({ uid: 'system' });
    await server.save(path);
    await new MockServer().save(path);
    writeFileSync(path, 'notes');
    await server.save(path);
    expect(printed()).toMatch(/is the backup of another deployment.*another root key.*is not a backup/s);
    expect([readdirSync(folder).length, holders()]).toEqual([4, ['file.kept-1']]);
    expect(readFileSync(`${path}.kept-3`, 'utf8')).toBe('notes');
  });
});

describe('the save fails and leaves the file as it is', () => {
  it.each<[string, () => unknown]>([
    ['if the cluster is being restored after its deletion', beginRestore],
    ['if it cannot be read', change({ isReadable: false })],
    ['if it has an object that cannot be restored', change({ lines: [INVALID] })],
    [
      'if it cannot be read and system stops responding',
      () => change({ isReadable: false })() && on('/clusters/dev', () => Promise.reject(new Error('down'))),
    ],
  ])('%s', async (_, act) => {
    act();
    await expect(server.save(path)).rejects.toThrow('incomplete.\nCluster dev could not be saved');
    expect([readdirSync(folder), holders()]).toEqual([['file', 'file.incomplete'], ['file']]);
  });
});

it('a save names an unfinished restore as the cause', async () => {
  beginRestore();
  await expect(server.save(path)).rejects.toThrow('Cluster dev could not be saved: its restore is unfinished');
});

it('an incomplete file is kept if it has the last copy that can be restored', async () => {
  server.clusters.default!.isReadable = false;
  await expect(server.save(path)).rejects.toThrow('incomplete');
  earlier = readFileSync(`${path}.incomplete`, 'utf8');
  dev.lines = [INVALID];
  await expect(server.save(path)).rejects.toThrow('incomplete');
  expect(holders()).toEqual(['file.incomplete.kept-1']);
});

const savedNames = async (file: string): Promise<string[]> =>
  (await BackupFile.open(file, await server.keys())).manifest.clusters.map(({ name }) => name);

it('without system, the directory names the clusters', async () => {
  server.clusters.system!.isReadable = false;
  await expect(server.save(path)).rejects.toThrow('Cluster system could not be saved');
  expect(await savedNames(`${path}.incomplete`)).toEqual(['default', 'dev']);
});

it("a cluster that takes a name during the save is not filed under the other's object", async () => {
  on('/dev/gunwale/backup/section', recreate({}));
  await server.save(path);
  expect(await savedNames(path)).toEqual(['system', 'default']);
});

it('a dry run warns, and changes nothing', async () => {
  dev.revision = 9;
  await server.save(path, true);
  expect([readdirSync(folder), holders()]).toEqual([['file'], ['file']]);
  expect(printed()).toContain('It will be kept');
});

it('a file that another save writes during the comparison is kept', async () => {
  remove();
  on('/clusters', () => writeFileSync(path, 'of another save'));
  await server.save(path);
  earlier = 'of another save';
  expect(holders()).toEqual(['file.kept-1']);
});
