/** Replicas that a move or a deletion does not wait for, because their storage cannot be erased. */

import {
  CLUSTERS_PATH,
  type ClusterObject,
  lostReplicas,
  withLostReplicas,
} from '../../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import { readPassive } from '../../keyspace/routing/passive.ts';
import { PurgeError } from '../../keyspace/routing/purge.ts';
import { type ShardRef, shardRoute } from '../../keyspace/routing/tenant-routes.ts';
import { MAIN } from '../../keyspace/shared/shards.ts';
import { isFenced } from '../../protocol/groups/group.ts';
import { OPERATIONS } from '../../protocol/wire/operations.ts';
import { callSystem } from '../lifecycle/objects.ts';

/** Adds the remedy to the error of a replica that cannot be purged. */
export function withRemedy(error: unknown, { metadata: { name } }: ClusterObject): unknown {
  if (!(error instanceof PurgeError)) return error;
  const command = `gunwale replicas abandon ${error.id} --cluster ${name}${error.shard === MAIN ? '' : ` --shard ${error.shard}`}`;
  return new Error(`${error.message}; if it is damaged or gone for good, run "${command}"`, { cause: error });
}

async function fencedReplicas({ env }: Deployment, ref: ShardRef): Promise<number[]> {
  // A group of several that has all its first members was never recovered.
  if (ref.members.length > 1 && Math.max(...ref.members) <= ref.members.length) return [];
  const route = shardRoute(env, ref);
  const responses = await Promise.all(ref.members.map((id) => readPassive(route, id, OPERATIONS.standing, undefined)));
  return responses.flatMap((response) => {
    if (response?.status !== 'ok') return [];
    const recovery = response.result().group?.recovery;
    const ids = Array.from({ length: recovery?.fencedThrough ?? 0 }, (_, index) => index + 1);
    return ids.filter((id) => isFenced(recovery, id, undefined));
  });
}

/** Those declared lost and those that a recovery fenced. The latter are stored, because the purge erases what tells them. */
export async function lostForDeletion(
  deployment: Deployment,
  cluster: ClusterObject,
  ref: ShardRef,
): Promise<number[]> {
  const declared = lostReplicas(cluster, ref.shard);
  const lost = [...new Set([...declared, ...(await fencedReplicas(deployment, ref))])];
  if (lost.length === declared.length) return declared;
  const { name, uid } = cluster.metadata;
  const metadata = { uid, annotations: withLostReplicas(cluster, ref.shard ?? MAIN, lost) };
  await callSystem(deployment, 'PATCH', `${CLUSTERS_PATH}/${name}`, { metadata });
  cluster.metadata.annotations = { ...cluster.metadata.annotations, ...metadata.annotations };
  return lost;
}
