/** Tells whether a snapshot is of the cluster that a command names. */
import { createReadStream, statSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { type ClusterObject, firstUidOf } from '../../apiserver/tenants/cluster-resource.ts';
import { decrypted } from '../../management/snapshots/envelope.ts';
import {
  type Chunks,
  initialReadState,
  SnapshotError,
  type SnapshotHeader,
  verifiedLines,
} from '../../management/snapshots/format.ts';
import { type Client, RequestError } from '../shared/client.ts';
import { clusterPath } from '../shared/management.ts';

/** As much as is known of a cluster. */
export type Identity = Pick<ClusterObject['metadata'], 'name' | 'uid' | 'creationTimestamp'> & {
  /** The time of the new snapshot, if that is in the past. */
  savedAt?: string;
};

/** Undefined if it cannot be read: a user may have access only to a subresource. */
export function findClusterObject(system: Pick<Client, 'json'>, name: string): Promise<ClusterObject | undefined> {
  return system.json<ClusterObject>('GET', clusterPath(name)).catch((error: unknown) => {
    if (error instanceof RequestError) return undefined;
    throw error;
  });
}

/** A cluster that was restored after its deletion is older than its object, and its earlier snapshots are its own. */
export function identityOf(name: string, cluster: ClusterObject | undefined): Identity {
  if (cluster === undefined) return { name };
  const uid = firstUidOf(cluster);
  return uid === cluster.metadata.uid ? cluster.metadata : { name, uid };
}

/** Describes the snapshot, unless it is of this cluster. */
export function foreignSnapshot(
  header: SnapshotHeader,
  { name, uid, creationTimestamp }: Identity,
): string | undefined {
  const { cluster, clusterUid, createdAt } = header;
  const isForeign =
    clusterUid !== undefined && uid !== undefined
      ? clusterUid !== uid
      : cluster !== name || Date.parse(createdAt) < Date.parse(creationTimestamp ?? '');
  if (!isForeign) return undefined;
  const source =
    cluster === name ? `another cluster named ${name} (deleted, or of another deployment)` : `cluster ${cluster}`;
  return `a snapshot of ${source}, saved at ${createdAt}`;
}

/** Reads no further than the header. */
export async function headerOf(plain: Chunks): Promise<SnapshotHeader> {
  const state = initialReadState();
  for await (const _ of verifiedLines(plain, state)) break;
  return state.header!;
}

export const identityIn = ({ cluster, clusterUid, createdAt }: SnapshotHeader): Identity => ({
  name: cluster,
  uid: clusterUid,
  savedAt: createdAt,
});

/** The file's header, or else a description of the file. Undefined if it is missing or empty. */
async function examine(path: string, secret: string | undefined): Promise<SnapshotHeader | string | undefined> {
  if (!statSync(path, { throwIfNoEntry: false })?.size) return undefined;
  let isEncrypted = false;
  const secretFor = (): string => {
    isEncrypted = true;
    if (secret === undefined) throw new SnapshotError('no passphrase');
    return secret;
  };
  return headerOf(decrypted(createReadStream(path), secretFor)).catch(() =>
    isEncrypted ? 'a snapshot that is encrypted with another key' : 'not a snapshot that this version can read',
  );
}

function foreignOrNewer(header: SnapshotHeader, identity: Identity): string | undefined {
  const isNewer = Date.parse(header.createdAt) > Date.parse(identity.savedAt ?? '');
  return foreignSnapshot(header, identity) ?? (isNewer ? `a newer snapshot, saved at ${header.createdAt}` : undefined);
}

/** For an early warning: describes the file if it is already clear that a snapshot of this cluster must not replace it. */
export async function foreignFile(
  path: string,
  secret: string | undefined,
  identify: () => Promise<Identity>,
): Promise<string | undefined> {
  const header = await examine(path, secret);
  return typeof header === 'object' ? foreignOrNewer(header, await identify()) : header;
}

/** Describes the file, unless it is empty, or known to be a snapshot of the same cluster as `next` that is not newer. */
export async function reasonToKeep(
  path: string,
  secret: string | undefined,
  next: SnapshotHeader,
  identify: (() => Promise<Identity>) | undefined,
): Promise<string | undefined> {
  const header = await examine(path, secret);
  if (typeof header !== 'object') return header;
  if (isDeepStrictEqual(header, next)) return undefined;
  const { cluster, clusterUid, createdAt, revision } = header;
  const reason = foreignOrNewer(header, identityIn(next));
  if (reason !== undefined) return reason;
  // Earlier releases and single replicas write no uid.
  const isSame =
    (clusterUid !== undefined && clusterUid === next.clusterUid) ||
    (clusterUid === undefined && Date.parse(createdAt) >= Date.parse((await identify?.())?.creationTimestamp ?? ''));
  if (!isSame) return `a snapshot that may be of another cluster named ${cluster}, saved at ${createdAt}`;
  return revision > next.revision ? `a snapshot of a later revision, saved at ${createdAt}` : undefined;
}
