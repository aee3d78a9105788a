/** Root keys in files. */
import { existsSync, linkSync, rmSync, unwatchFile, watchFile, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fingerprintOf, generateRootKey, isRootKeyRing } from '../../apiserver/tenants/root-key.ts';
import { readRecord, updateRecord } from '../data/data-folder.ts';
import { readGiven } from '../files/files.ts';
import { UsageError } from '../usage.ts';

export const ROOT_KEY_FILE = 'root.key';

const WATCH_INTERVAL_MS = 500;

export const localRootKeyFile = (data: string): string => join(data, ROOT_KEY_FILE);

export function checkedRootKey(source: string, text: string): string {
  if (isRootKeyRing(text.trim())) return text.trim();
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
  const path = localRootKeyFile(data);
  const { rootKeyId } = readRecord(join(data, 'cluster.json'));
  if (rootKeyId === undefined && !existsSync(path)) createKeyFile(path, generateRootKey());
  const key = readKeyFile(path);
  const advice = 'Secrets and cluster keys are encrypted with it: restore it, or choose another folder with --data.';
  if (key === undefined) throw new UsageError(`The root key ${path} is missing. ${advice}`);
  const ids = (await fingerprintOf(key)).split(',');
  if (rootKeyId !== undefined && !ids.includes(rootKeyId))
    throw new UsageError(`${path} is not the root key of this data folder. ${advice}`);
  if (rootKeyId !== ids[0]) updateRecord(data, { rootKeyId: ids[0] });
  return key;
}

/** Calls `changed` for each valid new content of the key file, until the returned function is called. */
export function watchRootKey(data: string, changed: (key: string) => unknown, say: (line: string) => void): () => void {
  const path = localRootKeyFile(data);
  watchFile(path, { interval: WATCH_INTERVAL_MS, persistent: false }, () => {
    localRootKey(data)
      .then(changed)
      .catch((error: Error) => say(`${error.message} Until it stops, the server uses the key that it has.`));
  });
  return () => unwatchFile(path);
}
