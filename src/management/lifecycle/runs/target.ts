/** What `system` needs to know of a Cluster to dispatch a run. It keeps this in memory while the run waits. */

import { type ClusterObject, isBuiltIn } from '../../../apiserver/tenants/cluster-resource.ts';
import { failureOf } from '../../../apiserver/tenants/conditions.ts';
import type { Deployment } from '../../../apiserver/tenants/tenant.ts';
import { readFrom } from '../../../keyspace/shared/read-from.ts';
import { decodeStored } from '../../../machinery/codec/stored.ts';
import type { Location } from '../../../protocol/groups/placement.ts';
import { isApart } from '../../jurisdiction.ts';
import { clusterKey, initialRef, ownerOf } from '../objects.ts';
import { expiryOf } from './expiry.ts';
import { awaitsSuspension } from './suspension.ts';

export interface RunTarget {
  name: string;
  /** Of the tenant. */
  uid: string;
  generation: number;
  locations: Location[];
  /** Whether its first replica is gone. Its first object may then be in a region that it has left. */
  hasMoved: boolean;
  owner: string | undefined;
  /** Whether `system` is outside the cluster's jurisdiction. */
  isApart: boolean;
  /** A stop that is due. An expiry counts as a deletion. */
  stop: 'suspension' | 'deletion' | undefined;
  expiresAt: number;
  /** Whether a run for this spec has failed. */
  isRetry: boolean;
}

/** A suspension that keeps failing must not hold back the other steps. */
export const isStopOnly = ({ stop, isRetry }: RunTarget): boolean =>
  stop === 'deletion' || (stop === 'suspension' && !isRetry);

/** Does no I/O. */
export async function tenantUidFor(deployment: Deployment, cluster: ClusterObject): Promise<string> {
  const { name } = cluster.metadata;
  return (isBuiltIn(name) ? (await deployment.find(name))!.ref : initialRef(cluster)).uid;
}

function stopOf(cluster: ClusterObject): RunTarget['stop'] {
  if (cluster.metadata.deletionTimestamp !== undefined) return 'deletion';
  return awaitsSuspension(cluster) ? 'suspension' : undefined;
}

async function targetOf(deployment: Deployment, cluster: ClusterObject): Promise<RunTarget> {
  const { name, generation = 0 } = cluster.metadata;
  return {
    name,
    generation,
    uid: await tenantUidFor(deployment, cluster),
    locations: cluster.spec.locations ?? [],
    hasMoved: cluster.status?.members?.includes(1) === false,
    owner: ownerOf(cluster),
    isApart: isApart(deployment, cluster.spec),
    stop: stopOf(cluster),
    expiresAt: expiryOf(cluster),
    isRetry: failureOf(cluster) !== undefined,
  };
}

/** As of the last read of the outbox, or later. Undefined for a cluster that is gone. */
export async function readTargets(deployment: Deployment, names: string[]): Promise<(RunTarget | undefined)[]> {
  const { records: keyspace, replicas } = deployment.system.view();
  const { records } = await readFrom(replicas.latestRevision(), (consistency) =>
    keyspace.get(names.map(clusterKey), consistency),
  );
  return Promise.all(
    records.map((record) => record && targetOf(deployment, decodeStored(record) as unknown as ClusterObject)),
  );
}
