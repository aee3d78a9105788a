/** Finds the root keys that a backup command may use. */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fingerprintOf, rootKeysOf } from '../../apiserver/tenants/root-key.ts';
import { DEPLOYMENT } from '../../local/data/data-folder.ts';
import { readSecret } from '../../local/files/files.ts';
import { checkedRootKey, ROOT_KEY_FILE } from '../../local/pki/root-key.ts';
import type { ConfirmFlags } from '../shared/confirm.ts';
import type { TargetFlags } from '../shared/target.ts';

export interface BackupFlags extends TargetFlags, ConfirmFlags {
  keyFile?: string | undefined;
}

/** By fingerprint. */
export type RootKeys = ReadonlyMap<string, string>;

const readKey = (path: string): string => checkedRootKey(path, readSecret('root key file', path));

const keyFilesIn = (folder: string): string[] =>
  (existsSync(folder) ? readdirSync(folder) : [])
    .filter((name) => name === ROOT_KEY_FILE || name.startsWith(`${ROOT_KEY_FILE}.retired-`))
    .map((name) => join(folder, name));

export async function rootKeysByFingerprint(rings: string[]): Promise<RootKeys> {
  const keys = rings.flatMap(rootKeysOf);
  return new Map(await Promise.all(keys.map(async (key) => [await fingerprintOf(key), key] as const)));
}

/** The key file, the environment's key, and the current and retired keys of a data folder. */
export function findRootKeys(folder: string, keyFile: string | undefined): Promise<RootKeys> {
  const { GUNWALE_ROOT_KEY: variable } = process.env;
  const files = [
    ...(keyFile === undefined ? [] : [keyFile]),
    ...[folder, join(folder, DEPLOYMENT)].flatMap(keyFilesIn),
  ];
  return rootKeysByFingerprint([
    ...files.map(readKey),
    ...(variable === undefined ? [] : [checkedRootKey('$GUNWALE_ROOT_KEY', variable)]),
  ]);
}
