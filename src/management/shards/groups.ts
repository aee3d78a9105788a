/**
 * Names and erases a cluster's shards. A purged group leaves tombstones, so a resource's later shards are `events-2` and
 * so on. All of them can therefore be found without any record.
 */

import { type ClusterObject, lostReplicas } from '../../apiserver/tenants/cluster-resource.ts';
import type { Deployment, TenantRef } from '../../apiserver/tenants/tenant.ts';
import type { SideRef, Sighting } from '../../keyspace/admin/side-groups.ts';
import { PurgeError } from '../../keyspace/routing/purge.ts';
import { isAbandoned } from '../../keyspace/routing/tombstone.ts';
import { SHARDABLE, type ShardSpec } from '../../keyspace/shared/shards.ts';
import { firstMembers } from '../../protocol/groups/placement.ts';
import { UnavailableError } from '../../protocol/storage/keyspace.ts';
import { lostForDeletion, withRemedy } from '../placement/lost-replicas.ts';
import { lostIn } from './availability.ts';

export const sideRef = (ref: TenantRef, { name, replicas }: ShardSpec): SideRef => ({
  ...ref,
  shard: name,
  members: replicas,
});

interface Searcher {
  deployment: Deployment;
  cluster?: ClusterObject | undefined;
}

/**
 * A resource's groups, and last the first name that is unused. `known` ones count as used even if their storage is lost, and
 * abandoned ones as purged.
 */
async function groupsOf(
  searcher: Searcher,
  ref: TenantRef,
  resource: string,
  known: readonly ShardSpec[],
): Promise<(Sighting & { spec: ShardSpec })[]> {
  const groups: (Sighting & { spec: ShardSpec })[] = [];
  const isAhead = ({ name }: ShardSpec): boolean =>
    name.startsWith(`${resource}-`) && Number(name.slice(resource.length + 1)) > groups.length;
  while (groups.at(-1)?.state !== 'unused' || known.some(isAhead)) {
    const name = groups.length === 0 ? resource : `${resource}-${groups.length + 1}`;
    const listed = known.find((spec) => spec.name === name);
    const spec = listed ?? { name, resources: [resource], replicas: firstMembers(ref.placement) };
    const seen: Sighting = listed
      ? { state: 'used', unreachable: [] }
      : await searcher.deployment.sideGroups.look(sideRef(ref, spec));
    const isGone = seen.state === 'unused' && isAbandoned(spec, lostIn(searcher, spec));
    groups.push({ spec, ...seen, ...(isGone && { state: 'purged' }) });
  }
  return groups;
}

/** `orphans` are groups that lost settings have named. */
export async function nextShard(
  searcher: Searcher,
  ref: TenantRef,
  resource: string,
  known: readonly ShardSpec[],
): Promise<{ next: ShardSpec; orphans: ShardSpec[] }> {
  const groups = await groupsOf(searcher, ref, resource, known);
  const { spec: next, unreachable } = groups.at(-1)!;
  if (unreachable.length * 2 >= next.replicas.length)
    throw new UnavailableError(
      `replicas ${unreachable.join(', ')} of the new shard ${next.name} do not respond: if they are damaged, run "gunwale replicas abandon ID --cluster ${ref.name} --shard ${next.name}" for each`,
    );
  return {
    next,
    orphans: groups.filter(({ state, spec }) => state === 'used' && !known.includes(spec)).map(({ spec }) => spec),
  };
}

/** A retired group that was never founded, or is lost, would hide the later ones from the search. */
export async function markRetired({ sideGroups }: Deployment, ref: SideRef): Promise<void> {
  const { state, unreachable } = await sideGroups.look(ref);
  if (state === 'unused' && unreachable.length * 2 < ref.members.length) await sideGroups.purge(ref, unreachable);
}

export async function purgeSide(deployment: Deployment, cluster: ClusterObject, ref: SideRef): Promise<void> {
  await deployment.sideGroups.purge(ref, await lostForDeletion(deployment, cluster, ref)).catch((error: unknown) => {
    throw withRemedy(error, cluster);
  });
}

/** For a deleted cluster. */
export async function purgeAllShards(deployment: Deployment, cluster: ClusterObject, ref: TenantRef): Promise<void> {
  for (const resource of Object.keys(SHARDABLE)) {
    const groups = await groupsOf({ deployment, cluster }, ref, resource, cluster.status?.shards ?? []);
    const { spec: unused, unreachable } = groups.pop()!;
    for (const { spec } of groups) await purgeSide(deployment, cluster, sideRef(ref, spec));
    const doubtful = unreachable.find((id) => !lostReplicas(cluster, unused.name).includes(id));
    if (doubtful !== undefined && unreachable.length * 2 >= unused.replicas.length)
      throw withRemedy(new PurgeError(doubtful, 'it does not respond', unused.name), cluster);
  }
}
