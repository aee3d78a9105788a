import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { fingerprintOf, generateRootKey } from '../../../../src/apiserver/tenants/root-key.ts';
import { extract } from '../../../../src/cli/backup/actions.ts';
import { BackupEncoder, BackupFile } from '../../../../src/cli/backup/file.ts';
import { prepareFolder } from '../../../../src/cli/backup/folder.ts';
import { rootKeysByFingerprint } from '../../../../src/cli/backup/keys.ts';
import { restoreDeployment } from '../../../../src/cli/backup/restore.ts';
import { backupChunks } from '../../../../src/cli/backup/save.ts';
import { verifyBackup, verifySection } from '../../../../src/cli/backup/verify.ts';
import { FORMAT } from '../../../../src/management/snapshots/format.ts';
import { temporaryFolder } from '../../../support/temporary.ts';
import { captureStderr, MockServer, mockCluster, snapshotFile } from './mock-server.ts';

let server: MockServer;
let folder: string;
let path: string;
let backup: BackupFile;

const open = async (): Promise<BackupFile> => BackupFile.open(path, await server.keys());

beforeEach(async () => {
  captureStderr();
  [server, folder] = [new MockServer(), temporaryFolder()];
  server.clusters['private-name'] = mockCluster();
  path = join(folder, 'file');
  await server.save(path);
  backup = await open();
});

it('a backup has nothing in plain text', async () => {
  expect(readFileSync(path, 'utf8')).not.toContain('private-name');
  expect(await verifyBackup(backup)).toHaveLength(3);
});

it('a manifest in plain text, and a later format, are refused', async () => {
  const text = readFileSync(path, 'utf8');
  const manifestAt = backup.manifest.clusters.at(-1)!.end;
  const lines = [{ ...FORMAT, ...backup.manifest }, { manifestAt }].map((line) => `${JSON.stringify(line)}\n`);
  writeFileSync(path, text.slice(0, manifestAt) + lines.join(''));
  await expect(open()).rejects.toThrow('its manifest cannot be read');
  writeFileSync(path, text.replace('"version":1', '"version":2'));
  await expect(open()).rejects.toThrow('another format version');
});

it('a section of another backup is refused', async () => {
  const { end } = backup.manifest.clusters[0]!;
  await server.save(join(folder, 'other'));
  const other = readFileSync(join(folder, 'other'), 'utf8');
  writeFileSync(path, other.slice(0, end) + readFileSync(path, 'utf8').slice(end));
  await expect(verifyBackup(await open())).rejects.toThrow('damaged in cluster system: its checksum does not match');
});

it('a file that a save has replaced is not read any further', async () => {
  await server.save(path);
  await expect(verifyBackup(backup)).rejects.toThrow('was replaced while it was being read');
});

it("a backup whose clusters' keys do not decrypt is refused", async () => {
  const other = generateRootKey();
  await writeFile(path, backupChunks(server.operator, new BackupEncoder(other, undefined)));
  const opened = await BackupFile.open(path, await rootKeysByFingerprint([other]));
  await expect(verifyBackup(opened)).rejects.toThrow('its keys do not decrypt');
});

it('a section is verified to its end, with each object', async () => {
  const verify = (file: Buffer): Promise<unknown> => verifySection('a', () => [file]);
  const whole = snapshotFile({ cluster: 'a', revision: 1 });
  await expect(verify(whole)).resolves.toMatchObject({ objects: 0 });
  await expect(verify(whole.subarray(0, whole.indexOf('\n')))).rejects.toThrow('truncated');
  await expect(verify(snapshotFile({ cluster: 'a', revision: 1 }, ['{"resource":"pods"}']))).rejects.toThrow('invalid');
});

it('a prepared folder is new and private, and gets no file outside itself', async () => {
  const data = join(folder, 'data');
  backup.manifest.folder = { record: {}, pki: { '../../outside': '' } };
  await prepareFolder(data, backup, undefined);
  expect([readdirSync(join(data, 'pki')), existsSync(join(folder, 'outside'))]).toEqual([['outside'], false]);
  expect(statSync(join(data, 'root.key')).mode & 0o777).toBe(0o600);
  await expect(prepareFolder(data, backup, undefined)).rejects.toThrow('is not empty: choose a new folder');
});

it('an extracted snapshot does not replace its backup', async () => {
  const [before, keyFile] = [readFileSync(path, 'utf8'), join(folder, 'key')];
  writeFileSync(keyFile, server.rootKey);
  const flags = { keyFile, data: folder, yes: true };
  await extract(path, 'default', path, { ...flags, dryRun: true });
  expect(readdirSync(folder)).toHaveLength(2);
  await extract(path, 'default', path, flags);
  expect(readFileSync(`${path}.kept-1`, 'utf8')).toBe(before);
});

/** Returns the requests that follow the first. */
async function rebuild(info: object, dryRun = false): Promise<string[]> {
  const requests: string[] = [];
  const own = { keyId: await fingerprintOf(server.rootKey), defaultUid: server.clusters.default!.uid };
  const json = async (_: string, url: string): Promise<never> => {
    requests.push(url.replace(/.*\/(\w+)\?cluster=([\w-]+).*/, '$1 $2'));
    return { ...own, ...info, phase: 'Writing', lines: 0 } as never;
  };
  await restoreDeployment({ json }, backup, await verifyBackup(backup), { dryRun });
  return requests.slice(1);
}

it('a rebuild stops system first and releases it last, and a dry run only checks', async () => {
  const names = ['system', 'default', 'private-name'];
  const begun = names.map((name) => `begin ${name}`);
  expect(await rebuild({})).toEqual([
    ...begun,
    'part system',
    'finish default',
    'finish private-name',
    'finish system',
  ]);
  expect(await rebuild({}, true)).toEqual(names.map((name) => `check ${name}`));
});

it("a rebuild needs the backup's keys", async () => {
  await expect(rebuild({ keyId: await fingerprintOf(generateRootKey()) })).rejects.toThrow('another root key');
  await expect(rebuild({ defaultUid: 'other' })).rejects.toThrow('lacks the keys');
});
