/** What `gunwale deploy` keeps in the data folder. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import * as v from 'valibot';
import { assertDataFolder, DEPLOYMENT, DEPLOYMENT_RECORD } from '../../local/data/data-folder.ts';
import { readGiven, writePrivately } from '../../local/files/files.ts';
import { checkedRootKey, createKeyFile, ROOT_KEY_FILE, readKeyFile } from '../../local/pki/root-key.ts';
import { UsageError } from '../../local/usage.ts';

const recordSchema = v.looseObject({
  name: v.optional(v.string()),
  accountId: v.optional(v.string()),
  /** What those two came to with CLOUDFLARE_ENV, the other variables and the login. Earlier releases wrote neither. */
  worker: v.optional(v.string()),
  workerAccountId: v.optional(v.string()),
  /** Set once an upload has succeeded. From then on the folder belongs to that Worker. */
  url: v.optional(v.string()),
  /** Set while the first upload is unfinished. */
  creating: v.optional(v.boolean()),
  /** A copy of GUNWALE_PLACEMENT, in case the variable is deleted. */
  placement: v.optional(v.string()),
  /** The flags behind the stored settings. */
  flags: v.optional(v.record(v.string(), v.string()), {}),
});

export type DeploymentRecord = v.InferOutput<typeof recordSchema>;

export const rootKeyFile = (data: string): string => join(data, DEPLOYMENT, ROOT_KEY_FILE);

export function readRecord(data: string): DeploymentRecord {
  assertDataFolder(data);
  const path = join(data, DEPLOYMENT_RECORD);
  if (!existsSync(path)) return { flags: {} };
  const result = v.safeParse(v.pipe(v.string(), v.parseJson(), recordSchema), readGiven('deployment record', path));
  if (result.success) return result.output;
  throw new UsageError(`${path} is damaged: delete that one file and deploy again with the same --name.`);
}

export function writeRecord(data: string, record: DeploymentRecord): void {
  writePrivately(join(data, DEPLOYMENT_RECORD), `${JSON.stringify(record, null, 2)}\n`);
}

/** The key from the environment or the data folder. An empty variable is an error: it is how CI passes a missing secret. */
export function readRootKey(data: string, environment: string | undefined): string | undefined {
  const path = rootKeyFile(data);
  const saved = readKeyFile(path);
  const given = environment === undefined ? undefined : checkedRootKey('$GUNWALE_ROOT_KEY', environment);
  if (saved !== undefined && given !== undefined && saved !== given)
    throw new UsageError(`$GUNWALE_ROOT_KEY differs from ${path}: unset the variable, or choose another --data.`);
  return given ?? saved;
}

export function saveRootKey(data: string, key: string): void {
  createKeyFile(rootKeyFile(data), key);
}
