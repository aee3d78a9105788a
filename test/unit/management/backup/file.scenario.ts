import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { generateRootKey } from '../../../../src/apiserver/tenants/root-key.ts';
import { BackupFile } from '../../../../src/cli/backup/file.ts';
import { CONFIG_FILE, prepareFolder } from '../../../../src/cli/backup/folder.ts';
import { findRootKeys, rootKeysByFingerprint } from '../../../../src/cli/backup/keys.ts';
import { verifyBackup } from '../../../../src/cli/backup/verify.ts';
import { readRecord, readRootKey } from '../../../../src/cli/deploy/state.ts';
import { BACKUP_PATH } from '../../../../src/management/backup/protocol.ts';
import { newPath, Site } from './support.ts';

let site: Site;
let token: string;
let lines: string[];

beforeAll(async () => {
  site = await Site.deploy();
  token = await site.create('private-name');
  lines = readFileSync((await site.save()).path, 'utf8').split(/(?<=\n)/);
});

async function verify(content: string[], rootKey = site.rootKey): Promise<unknown[]> {
  const path = newPath();
  writeFileSync(path, content.join(''));
  return verifyBackup(await BackupFile.open(path, await rootKeysByFingerprint([rootKey])));
}

it('holds nothing in plain text, and opens only with its root key', async () => {
  const plain = lines.filter((line) => line.startsWith('{')).flatMap((line) => Object.keys(JSON.parse(line)));
  expect(new Set(plain)).toEqual(new Set(['format', 'version', 'keyId', 'encryption', 'manifestAt']));
  expect(lines.join('')).not.toContain('private-name');
  expect(await verify(lines)).toHaveLength(3);
  await expect(verify(lines, generateRootKey())).rejects.toThrow('saved under another root key');
});

it('is refused if any line is changed or missing, or the file is cut there', async () => {
  const refusal = /is damaged|is not a Gunwale backup|another root key/;
  for (const [at, line] of lines.entries()) {
    const middle = line.length - 8;
    const changed = line.slice(0, middle) + (line[middle] === 'A' ? 'B' : 'A') + line.slice(middle + 1);
    for (const content of [lines.with(at, changed), lines.toSpliced(at, 1), lines.slice(0, at)])
      await expect(verify(content), `line ${at}`).rejects.toThrow(refusal);
  }
});

it('takes the operator token, which alone reveals no key', async () => {
  const section = `/clusters/private-name${BACKUP_PATH}/section`;
  for (const other of [token, site.adminToken]) {
    expect(await site.status(section, other)).toBe(401);
    expect((await site.fetch('POST', `${BACKUP_PATH}/begin?cluster=default`, {}, other)).status).toBe(401);
  }
  const { keys, adminToken } = (await (await site.deployment.find('private-name'))!.settings())!;
  const text = await (await site.fetch('GET', section)).text();
  expect(text).toContain('own-private-name');
  for (const secret of [adminToken, keys.ca.key.split('\n')[1]!]) expect(text).not.toContain(secret);
});

it('prepares a folder that gunwale deploy takes, and never one that is in use', async () => {
  const [backup, data] = [await site.save(), newPath()];
  await prepareFolder(data, backup, '{"tenant":{}}');
  expect([readRecord(data), readRootKey(data, undefined)]).toEqual([{ flags: {} }, site.rootKey]);
  expect([...(await findRootKeys(data, undefined)).values()]).toEqual([site.rootKey]);
  expect([data, join(data, CONFIG_FILE)].map((path) => statSync(path).mode & 0o777)).toEqual([0o700, 0o600]);
  await expect(prepareFolder(data, backup, undefined)).rejects.toThrow('is not empty');
});
