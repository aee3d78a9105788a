/** Root keys in files. */
import { existsSync, linkSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { deriveKey, generateRootKey, isRootKey } from '../tenants/root-key.ts';
import { readRecord, updateRecord } from './data-folder.ts';
import { readGiven } from './files.ts';
import { UsageError } from './usage.ts';

export const ROOT_KEY_FILE = 'root.key';

/** A fingerprint that may be stored in the open. */
export async function keyIdOf(rootKey: string): Promise<string> {
  return Buffer.from(await deriveKey(rootKey, 'deploy-fingerprint')).toString('hex', 0, 16);
}

export function checkedRootKey(source: string, text: string): string {
  if (isRootKey(text.trim())) return text.trim();
  throw new UsageError(`${source} does not hold a root key (43 base64url characters): restore it from your backup.`);
}

export function readKeyFile(path: string): string | undefined {
  return existsSync(path) ? checkedRootKey(path, readGiven('root key file', path)) : undefined;
}

/** Syncs the key to disk. A link, unlike a rename, cannot replace an existing file. */
export function createKeyFile(path: string, key: string): void {
  const temporary = `${path}.${crypto.randomUUID()}`;
  try {
    writeFileSync(temporary, `${key}\n`, { mode: 0o600, flush: true });
    linkSync(temporary, path);
  } finally {
    rmSync(temporary, { force: true });
  }
}

/** The root key of a local data folder. Only a folder that never had one gets a new one. */
export async function localRootKey(data: string): Promise<string> {
  const path = join(data, ROOT_KEY_FILE);
  const { rootKeyId } = readRecord(join(data, 'cluster.json'));
  if (rootKeyId === undefined && !existsSync(path)) createKeyFile(path, generateRootKey());
  const key = readKeyFile(path);
  const advice = 'Secrets and cluster keys are encrypted with it: restore it, or choose another folder with --data.';
  if (key === undefined) throw new UsageError(`The root key ${path} is missing. ${advice}`);
  const id = await keyIdOf(key);
  if (rootKeyId === undefined) updateRecord(data, { rootKeyId: id });
  else if (id !== rootKeyId) throw new UsageError(`${path} is not the root key of this data folder. ${advice}`);
  return key;
}
