/** The server's own access to Cluster objects. */

import {
  CLUSTERS_PREFIX,
  type ClusterObject,
  isBuiltIn,
  OWNER_ANNOTATION,
  OWNER_LABEL,
} from '../../apiserver/tenants/cluster-resource.ts';
import type { Deployment, Tenant, TenantRef } from '../../apiserver/tenants/tenant.ts';
import type { TenantUid } from '../../machinery/api/identity.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { StatusError } from '../../machinery/status/status.ts';
import { firstMembers, type Placement, tenantUidOf } from '../../protocol/groups/placement.ts';
import type { Keyspace, ListRequest, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { callTenant } from '../tenant-api.ts';

const PAGE_BYTES = 1 << 20;
const CONFLICT_ATTEMPTS = 8;

/** The user of the operator's token. */
export const OPERATOR = 'gunwale:operator';

/** The owner annotation as it is stored, even if it names the operator. */
export const annotatedOwner = ({ metadata }: ClusterObject): string | undefined =>
  metadata.annotations?.[OWNER_ANNOTATION];

export const clusterKey = (name: string): string => `${CLUSTERS_PREFIX}${name}`;

export async function readCluster(keyspace: Keyspace, name: string): Promise<ClusterObject | undefined> {
  const [record] = (await keyspace.get([clusterKey(name)], { type: 'linearizable' })).records;
  return record && (decodeStored(record) as unknown as ClusterObject);
}

/** Reads page by page, each at the current revision. */
export async function* eachRecord(
  keyspace: Keyspace,
  request: Pick<ListRequest, 'prefix' | 'selector' | 'keysOnly'>,
): AsyncGenerator<StoredRecord> {
  const first: ListRequest = { ...request, limit: 0, maxBytes: PAGE_BYTES, consistency: { type: 'linearizable' } };
  for (let next = first; ;) {
    const { records, more } = await keyspace.list(next);
    yield* records;
    if (!more) return;
    next = { ...first, after: records.at(-1)!.key };
  }
}

/** Calls the API of `system`. Throws a StatusError unless the response is 2xx. */
export const callSystem = <T>(
  { system }: Deployment,
  method: string,
  path: string,
  body: object,
  type?: string,
): Promise<T> => callTenant(system, method, path, body, type);

export const isConflict = (error: unknown): boolean => error instanceof StatusError && error.status.code === 409;

/** Calls `change` with the latest version of the object after each conflict. Undefined once the object is gone. */
export async function retryOnConflict<T>(
  { system }: Deployment,
  cluster: ClusterObject,
  change: (current: ClusterObject) => Promise<T>,
): Promise<T | undefined> {
  const { name, uid } = cluster.metadata;
  for (let [current, attempt] = [cluster, 1]; ; attempt++) {
    try {
      return await change(current);
    } catch (error) {
      if (!isConflict(error) || attempt === CONFLICT_ATTEMPTS) throw error;
    }
    const latest = await readCluster(system.keyspace(), name);
    if (latest === undefined || latest.metadata.uid !== uid) return undefined;
    current = latest;
  }
}

/** A digest of the owner's name. Undefined for the operator's clusters. */
export function ownerOf({ metadata }: ClusterObject): string | undefined {
  const hasOwner = !isBuiltIn(metadata.name) && metadata.annotations?.[OWNER_ANNOTATION] !== OPERATOR;
  return hasOwner ? metadata.labels?.[OWNER_LABEL] : undefined;
}

/** Where a new cluster is created. Admission fills in the placement and keeps it fixed until the cluster is ready. */
export function initialRef({ metadata, spec }: ClusterObject): TenantRef {
  const { replicas, locations, jurisdiction } = spec as Placement;
  const placement = { replicas, locations, ...(jurisdiction && { jurisdiction }) };
  const uid = tenantUidOf(metadata.uid!, jurisdiction) as TenantUid;
  return { name: metadata.name, uid, placement, members: firstMembers(placement) };
}

/** The tenant of this object, never that of an earlier or later cluster of the same name. */
export async function publishedTenant(
  deployment: Deployment,
  cluster: ClusterObject,
  freshness?: 'asLastRead',
): Promise<Tenant | undefined> {
  const { name } = cluster.metadata;
  const tenant = await deployment.find(name, freshness);
  return isBuiltIn(name) || tenant?.ref.uid === initialRef(cluster).uid ? tenant : undefined;
}
