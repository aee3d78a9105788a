/** Finds out what would be lost with the file that a new backup replaces. */

import { statSync } from 'node:fs';
import { type SectionHead, unseal } from '../../management/backup/protocol.ts';
import { expiryOf } from '../../management/lifecycle/expiry.ts';
import { someNames } from '../../util/some-names.ts';
import { clusterObjects, headOf } from './contents.ts';
import { type BackupEncoder, BackupFile, isBackup } from './file.ts';
import type { RootKeys } from './keys.ts';

const MAX_NAMES = 10;

export interface Loss {
  /** Why the file must be kept. */
  warning?: string;
  /** What is lost with a file that need not be kept. */
  notice?: string;
}

interface Identity {
  uid: string;
  /** Generated with the cluster's keys. A restore from a backup keeps it, and so does a rotation of the root key. */
  secret: string | undefined;
}

async function identityOf(head: SectionHead | undefined, rootKey: string): Promise<Identity | undefined> {
  return head && { uid: head.ref.uid, secret: (await unseal(head, rootKey))?.settings?.adminToken };
}

/** `system` has the same uid in every deployment, and so may `default`, whose secret can be rotated. */
const isSameCluster = (name: string, a: Identity, b: Identity): boolean =>
  (a.secret !== undefined && a.secret === b.secret) || (name !== 'system' && a.uid === b.uid);

function listed(names: string[]): string {
  return `${names.length > 1 ? 'clusters' : 'cluster'} ${someNames(names, MAX_NAMES)}`;
}

/** `next` has produced its whole file. A file that cannot be compared is kept. */
export async function lossOf(path: string, next: BackupEncoder, keys: RootKeys): Promise<Loss> {
  if (!statSync(path, { throwIfNoEntry: false })?.size) return {};
  try {
    if (!(await isBackup(path))) return { warning: `${path} is not a backup.` };
    return await compare(await BackupFile.open(path, keys), next);
  } catch {
    return {
      warning: `${path} may be another deployment's backup: it has another root key or format, or is damaged.`,
    };
  }
}

async function compare(old: BackupFile, next: BackupEncoder): Promise<Loss> {
  const { path, manifest } = old;
  const isRestorable = (name: string, { missing } = next.manifest): boolean =>
    !missing.some((each) => each.name === name);
  const lacking: string[] = [];
  for (const { name } of manifest.clusters) {
    const before = await identityOf(await headOf(old, name), old.rootKey);
    const after = await identityOf(next.heads.get(name), next.rootKey);
    const isSame = before !== undefined && after !== undefined && isSameCluster(name, before, after);
    if (name === 'system' && after !== undefined && !isSame)
      return { warning: `${path} is the backup of another deployment, saved at ${manifest.createdAt}.` };
    if (!isSame || (isRestorable(name, manifest) && !isRestorable(name))) lacking.push(name);
  }
  // Without `system`, nothing shows that the two files are of one deployment.
  const isComparable = next.heads.has('system') && manifest.clusters.some(({ name }) => name === 'system');
  if (!isComparable && !(await hasSameDefault(old, next)))
    return { warning: `${path} may be another deployment's backup, saved at ${manifest.createdAt}.` };
  if (lacking.length === 0) return {};
  const expired = await expiredIn(old, next);
  const lost = lacking.filter((name) => !expired.has(name));
  if (lost.length > 0) return { warning: `${path} holds ${listed(lost)}, which the new backup lacks.` };
  return { notice: `The new backup no longer holds ${listed(lacking)}, whose TTL has ended.` };
}

async function hasSameDefault(old: BackupFile, next: BackupEncoder): Promise<boolean> {
  if (!old.manifest.clusters.some(({ name }) => name === 'default')) return old.rootKey === next.rootKey;
  const before = await identityOf(await headOf(old, 'default'), old.rootKey);
  const after = await identityOf(next.heads.get('default'), next.rootKey);
  return before?.uid === after?.uid && before?.secret === after?.secret;
}

/** The clusters that were meant to be gone by now. One that failed to be saved still exists. */
async function expiredIn(old: BackupFile, { manifest }: BackupEncoder): Promise<Set<string>> {
  const names = new Set<string>();
  for await (const cluster of clusterObjects(old))
    if (expiryOf(cluster) <= Date.parse(manifest.createdAt)) names.add(cluster.metadata.name);
  for (const { name } of manifest.missing) names.delete(name);
  return names;
}
