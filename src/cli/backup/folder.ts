/** The keys of a deployment that are outside its replicas: in a local data folder, or in a Worker's secrets. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { fingerprintOf } from '../../apiserver/tenants/root-key.ts';
import { MAIN, shardNames } from '../../keyspace/shared/shards.ts';
import { DEPLOYMENT, PKI, readRecord } from '../../local/data/data-folder.ts';
import { markDataFolder } from '../../local/files/files.ts';
import { ROOT_KEY_FILE } from '../../local/pki/root-key.ts';
import { UsageError } from '../../local/usage.ts';
import type { BackupFile, Manifest } from './file.ts';

export const CONFIG_FILE: string = join(DEPLOYMENT, 'gunwale-config.json');

type Files = Record<string, string | Uint8Array>;

/** Leaves out the ids of the replicas, which a new folder does not have. */
export function readFolderKeys(data: string): NonNullable<Manifest['folder']> {
  const { members: _default, systemMembers: _system, shards, ...record } = readRecord(join(data, 'cluster.json'));
  const paths = readdirSync(join(data, PKI)).map((name) => join(data, PKI, name));
  const files = paths.filter((path) => statSync(path).isFile());
  // With these on record, the server does not create the two clusters empty, which old credentials would reach.
  const created = [...shardNames(shards).map((shard) => `default/${shard}`), `system/${MAIN}`];
  return {
    record: { ...record, created, shards: shards.map(({ name, resources }) => ({ name, resources })) },
    pki: Object.fromEntries(files.map((path) => [basename(path), readFileSync(path, 'base64')])),
  };
}

/** For `gunwale start` if the backup is of a local deployment, and otherwise for `gunwale deploy`. */
export async function prepareFolder(data: string, backup: BackupFile, config: string | undefined): Promise<void> {
  const { rootKey, manifest } = backup;
  if (manifest.folder === undefined)
    return createFolder(data, {
      [join(DEPLOYMENT, ROOT_KEY_FILE)]: `${rootKey}\n`,
      ...(config && { [CONFIG_FILE]: config }),
    });
  const { record, pki } = manifest.folder;
  const cluster = { ...record, rootKeyId: await fingerprintOf(rootKey) };
  const keys = Object.entries(pki).map(([name, content]) => [
    join(PKI, basename(name)),
    Buffer.from(content, 'base64'),
  ]);
  createFolder(data, {
    'cluster.json': `${JSON.stringify(cluster, null, 2)}\n`,
    [ROOT_KEY_FILE]: `${rootKey}\n`,
    ...Object.fromEntries(keys),
  });
}

/** The folder appears with all its files or not at all. */
function createFolder(data: string, files: Files): void {
  if (existsSync(data) && (!statSync(data).isDirectory() || readdirSync(data).length > 0))
    throw new UsageError(`${data} is not empty: choose a new folder with --data.`);
  mkdirSync(dirname(data), { recursive: true });
  const temporary = mkdtempSync(join(dirname(data), '.gunwale-'));
  try {
    markDataFolder(temporary);
    for (const [name, content] of Object.entries(files)) {
      mkdirSync(dirname(join(temporary, name)), { recursive: true, mode: 0o700 });
      writeFileSync(join(temporary, name), content, { mode: 0o600, flush: true });
    }
    renameSync(temporary, data);
  } finally {
    rmSync(temporary, { recursive: true, force: true });
  }
}
