/** What `gunwale deploy` keeps in the data folder. */
import { existsSync, linkSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as v from 'valibot';
import { assertDataFolder, DEPLOYMENT, DEPLOYMENT_RECORD } from '../../local/data-folder.ts';
import { readGiven, writePrivately } from '../../local/files.ts';
import { UsageError } from '../../local/usage.ts';
import { isRootKey } from '../../tenants/root-key.ts';

const recordSchema = v.looseObject({
  name: v.optional(v.string()),
  accountId: v.optional(v.string()),
  /** Set once an upload has succeeded. From then on the folder belongs to that Worker. */
  url: v.optional(v.string()),
  /** A copy of GUNWALE_PLACEMENT, in case the variable is deleted. */
  placement: v.optional(v.string()),
  /** The flags behind the stored settings. */
  flags: v.optional(v.record(v.string(), v.string()), {}),
});

export type DeploymentRecord = v.InferOutput<typeof recordSchema>;

export const rootKeyFile = (data: string): string => join(data, DEPLOYMENT, 'root.key');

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
  const saved = existsSync(path) ? checked(path, readGiven('root key file', path)) : undefined;
  const given = environment === undefined ? undefined : checked('$GUNWALE_ROOT_KEY', environment);
  if (saved !== undefined && given !== undefined && saved !== given)
    throw new UsageError(`$GUNWALE_ROOT_KEY differs from ${path}: unset the variable, or choose another --data.`);
  return given ?? saved;
}

function checked(source: string, text: string): string {
  if (isRootKey(text.trim())) return text.trim();
  throw new UsageError(`${source} does not hold a root key (43 base64url characters): restore it from your backup.`);
}

/** Syncs the key to disk. A link, unlike a rename, cannot replace an existing file. */
export function saveRootKey(data: string, key: string): void {
  const temporary = `${rootKeyFile(data)}.${crypto.randomUUID()}`;
  try {
    writeFileSync(temporary, `${key}\n`, { mode: 0o600, flush: true });
    linkSync(temporary, rootKeyFile(data));
  } finally {
    rmSync(temporary, { force: true });
  }
}
