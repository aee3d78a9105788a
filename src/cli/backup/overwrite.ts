/**
 * Decides whether a new backup may replace a file. It may only if each cluster in that file is known to be covered: either the
 * new backup holds the same cluster at the same or a later revision, or its TTL has ended and the server no longer has it.
 * In every other case the file is kept. The last file with an expired cluster stays too, until the next such file replaces it.
 */

import { statSync } from 'node:fs';
import { CLUSTERS_PATH, type ClusterObject, firstUidOf } from '../../apiserver/tenants/cluster-resource.ts';
import { unseal } from '../../management/backup/protocol.ts';
import { expiryOf } from '../../management/lifecycle/runs/expiry.ts';
import { someNames } from '../../util/some-names.ts';
import { fileVersion, keepFile, keepFileAs } from '../shared/keep-file.ts';
import { say } from '../shared/output.ts';
import { clusterObjects, summaryOf } from './contents.ts';
import { type BackupEncoder, BackupFile, isBackup, type Manifest, type SectionSummary } from './file.ts';
import type { RootKeys } from './keys.ts';
import { namesInDirectory, type Operator } from './save.ts';

const MAX_NAMES = 10;

export interface Loss {
  /** Why the file must be kept. */
  warning?: string;
  /** What is lost with a file that need not be kept. */
  notice?: string;
}

interface Copy {
  uid: string;
  revision: number;
  /** Generated with the cluster. A restore from a backup keeps them, and each rotation replaces at most one. */
  secrets: string[];
}

async function copyOf(summary: SectionSummary | undefined, rootKey: string): Promise<Copy | undefined> {
  if (summary === undefined) return undefined;
  const { head, revision } = summary;
  const { settings } = (await unseal(head, rootKey))!;
  return { uid: head.ref.uid, revision, secrets: settings ? [settings.adminToken, settings.keys.ca.key] : [] };
}

/** A uid outlives the loss of a cluster's storage, so it counts only for a `default` that has its keys in a data folder. */
const isSameCluster = (before: Copy, after: Copy): boolean =>
  before.secrets.length === 0
    ? before.uid === after.uid
    : before.secrets.some((secret) => after.secrets.includes(secret));

const isRestorable = (name: string, { clusters, missing }: Manifest): boolean =>
  clusters.some((each) => each.name === name) && !missing.some((each) => each.name === name);

function listed(names: string[]): string {
  return `${names.length > 1 ? 'clusters' : 'cluster'} ${someNames(names, MAX_NAMES)}`;
}

/** `next` has produced its whole file. A file that cannot be compared is kept. */
export async function lossOf(path: string, next: BackupEncoder, keys: RootKeys, operator: Operator): Promise<Loss> {
  if (!statSync(path, { throwIfNoEntry: false })?.size) return {};
  try {
    if (!(await isBackup(path))) return { warning: `${path} is not a backup.` };
    return await compare(await BackupFile.open(path, keys), next, operator);
  } catch {
    return {
      warning: `${path} may be another deployment's backup: it has another root key or format, or is damaged.`,
    };
  }
}

/**
 * A restore from the file may begin at any moment, and a TTL may have been too short. One name bounds the space. `examined`
 * is the file's version before it was compared: another save may have replaced it, and kept that version already.
 */
export async function keepExpired(
  path: string,
  examined: string | undefined,
  lossIn: (path: string) => Promise<Loss>,
): Promise<void> {
  const spare = `${path}.expired`;
  const { warning } = await lossIn(spare);
  if (fileVersion(path) !== examined) return;
  if (warning !== undefined) {
    say(`Warning: ${warning}`);
    keepFile(spare);
  }
  keepFileAs(path, spare);
  say(`The earlier file stays as ${spare}, until a save drops another expired cluster.`);
}

async function compare(old: BackupFile, next: BackupEncoder, operator: Operator): Promise<Loss> {
  const { path, manifest } = old;
  const [lacking, later]: [string[], string[]] = [[], []];
  for (const { name } of manifest.clusters) {
    const before = (await copyOf(await summaryOf(old, name), old.rootKey))!;
    const after = await copyOf(next.sections.get(name), next.rootKey);
    const isSame = after !== undefined && isSameCluster(before, after);
    if (name === 'system' && after !== undefined && !isSame)
      return { warning: `${path} is the backup of another deployment, saved at ${manifest.createdAt}.` };
    if (!isSame || (isRestorable(name, manifest) && !isRestorable(name, next.manifest))) lacking.push(name);
    else if (before.revision > after.revision) later.push(name);
  }
  const expired = lacking.length === 0 ? [] : await expiredAndGone(old, next, operator);
  const lost = lacking.filter((name) => !expired.includes(name));
  if (lost.length > 0) return { warning: `${path} holds ${listed(lost)}, which the new backup lacks.` };
  if (later.length > 0) return { warning: `${path} holds a later state of ${listed(later)} than the new backup.` };
  if (lacking.length === 0) return {};
  return { notice: `The new backup no longer holds ${listed(lacking)}, whose TTL has ended.` };
}

/** Asks the server last, because a restore may have begun during the save. None if it does not respond. */
async function expiredAndGone(old: BackupFile, next: BackupEncoder, operator: Operator): Promise<string[]> {
  const expired: ClusterObject[] = [];
  for await (const cluster of clusterObjects(old))
    if (expiryOf(cluster) <= Date.parse(next.manifest.createdAt)) expired.push(cluster);
  const present = expired.length === 0 ? undefined : await presentClusters(operator).catch(() => undefined);
  if (present === undefined) return [];
  const isGone = (cluster: ClusterObject): boolean => {
    const { name } = cluster.metadata;
    if (!present.has(name)) return true;
    const holder = present.get(name);
    return holder !== undefined && firstUidOf(holder) !== firstUidOf(cluster) && isRestorable(name, next.manifest);
  };
  return expired.filter(isGone).map(({ metadata }) => metadata.name);
}

/** By name. A cluster that was restored before `system` is in the directory, but has no object. */
async function presentClusters(operator: Operator): Promise<Map<string, ClusterObject | undefined>> {
  const names = await namesInDirectory(operator);
  const { items } = await operator.json<{ items: ClusterObject[] }>('GET', `/clusters/system${CLUSTERS_PATH}`);
  return new Map([
    ...names.map((name) => [name, undefined] as const),
    ...items.map((cluster) => [cluster.metadata.name, cluster] as const),
  ]);
}
