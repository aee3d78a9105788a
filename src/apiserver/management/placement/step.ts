/** Keeps a cluster's replicas where its spec wants them. */

import { areFoundersReachable, lacksFounders } from '../../../keyspace/founders.ts';
import { LayoutStore } from '../../../keyspace/layout-store.ts';
import { isSamePlacement, ShardMove } from '../../../keyspace/move.ts';
import { MAIN, type ShardSpec } from '../../../keyspace/shards.ts';
import { WORKER } from '../../../keyspace/surroundings.ts';
import { TenantMemory } from '../../../keyspace/tenant-memory.ts';
import { routeOf, type ShardRef } from '../../../keyspace/tenant-routes.ts';
import { traitsOf } from '../../../protocol/cluster-traits.ts';
import { firstLayout } from '../../../protocol/layout.ts';
import type { Members } from '../../../protocol/members.ts';
import type { Placement } from '../../../protocol/placement.ts';
import { type ClusterObject, lostReplicas } from '../../tenants/cluster-resource.ts';
import { publishUnlessDeleted } from '../lifecycle/supersession.ts';
import type { ManagedCluster, StepResult } from '../operations.ts';
import { shardsStatus } from '../settings/status.ts';
import { sideRef } from '../shards/groups.ts';
import { storeMembers } from '../shards/members.ts';
import { recordCopy } from '../usage/transfers.ts';
import { withRemedy } from './lost-replicas.ts';
import { isSameMembers } from './members.ts';

/** How long one run works on a move. */
const WORK_MS = 2_000;
const FOUNDERS_MS = 60_000;
/** A move never founds a group. */
const EXISTING = { create: false, existed: async () => true };

export async function reconcilePlacement(managed: ManagedCluster): Promise<StepResult> {
  if (managed.isNew) return {};
  const isComplete = !isRepaired(managed) && !groupsOf(managed).some(lacksFounders);
  return isReconciled(managed.cluster) && isComplete ? {} : replaceReplicas(managed, 0);
}

/**
 * Moves the cluster as its spec says, and replaces the replicas of `main` up to `upToId` even if they are in place. Pending
 * until the storage of every removed replica is deleted.
 */
export async function replaceReplicas(managed: ManagedCluster, upToId: number): Promise<StepResult> {
  const { cluster, tenant } = managed;
  const { ref } = tenant;
  const { replicas = ref.placement.replicas, locations = ref.placement.locations } = cluster.spec;
  const placement = { ...ref.placement, replicas, locations };
  const first = firstLayout(ref.placement);
  // The replicas of `default` and `system` find their first placement in the bindings.
  const initial = traitsOf(ref.uid).inDirectory ? first : undefined;
  const layout = (await new LayoutStore(tenant.keyspace()).update((stored) => stored ?? initial)) ?? first;
  if (layout.moving || !isSamePlacement(layout.placement, placement) || upToId > (layout.replaceThrough ?? 0))
    return move(managed, placement, upToId);
  if (groupsOf(managed).some(lacksFounders)) return addFounders(managed, placement);
  const moved = (await tenant.settings())?.moved;
  const { members } = moved ?? ref;
  if (isSameMembers(members, cluster.status?.members ?? members) && !isRepaired(managed))
    return { status: { placement, members } };
  const current = await (await shardsOf(managed)).main.show();
  // The first placement of `default` and `system` may be none, which `moved` cannot say.
  if (moved !== undefined || traitsOf(ref.uid).inDirectory) await publish(managed, placement, current);
  return { status: { placement, members: current.voters } };
}

function groupsOf({ cluster: { status }, tenant: { ref } }: ManagedCluster): ShardRef[] {
  const placement = status?.placement ?? ref.placement;
  return [ref, ...(status?.shards ?? []).map((spec) => sideRef({ ...ref, placement }, spec))];
}

/** The cluster counts as reconciled meanwhile, so that those who wait for it can use it. */
async function addFounders(managed: ManagedCluster, placement: Placement): Promise<StepResult> {
  const { deployment, tenant } = managed;
  const lacking = groupsOf(managed).filter(lacksFounders);
  if ((await Promise.all(lacking.map((ref) => areFoundersReachable(deployment.env, ref)))).every(Boolean))
    return move(managed, placement, 0);
  return { status: { placement, members: tenant.ref.members }, dueAt: deployment.now().getTime() + FOUNDERS_MS };
}

/** A repair reports the new members in the status, ahead of the directory. */
const isRepaired = ({ cluster, tenant: { ref } }: ManagedCluster): boolean =>
  traitsOf(ref.uid).inDirectory && !isSameMembers(ref.members, cluster.status?.members ?? ref.members);

/** A run that a TTL or a schedule causes must not wake the cluster. */
function isReconciled({ metadata, status }: ClusterObject): boolean {
  const condition = status?.conditions?.find(({ type }) => type === 'Reconciled');
  return condition?.status === 'True' && condition.observedGeneration === metadata.generation;
}

async function shardsOf({ deployment, tenant }: ManagedCluster): Promise<{ main: ShardMove; others: ShardMove[] }> {
  const { members: replicas, placement } = tenant.ref;
  const sharded = {
    ...(await tenant.config()).tenant,
    replicas,
    placement,
    name: tenant.ref.name,
    memory: new TenantMemory(),
    ...EXISTING,
  };
  const open = (side?: ShardSpec): ShardMove =>
    new ShardMove(routeOf(deployment.env, sharded, side?.name ?? MAIN)!, WORKER, () =>
      deployment.keep(recordCopy({ deployment, tenant }, side)),
    );
  return { main: open(), others: sharded.shards.map((side) => open(side)) };
}

/** `main` begins first and ends last, so its layout shows whether any shard is still moving. */
async function move(managed: ManagedCluster, placement: Placement, upToId: number): Promise<StepResult> {
  const deadline = WORKER.now() + WORK_MS;
  const first = managed.tenant.ref.placement;
  const { main, others } = await shardsOf(managed);
  const finish = (shard: ShardMove, members: Members): Promise<void> =>
    shard.finish(members, lostReplicas(managed.cluster, shard.name)).catch((error: unknown) => {
      throw withRemedy(error, managed.cluster);
    });
  await main.begin(first, placement, upToId);
  for (const shard of others) {
    await shard.begin(first, placement);
    const { members, pending } = await shard.advance(deadline);
    if (pending !== undefined) return { pending };
    await storeMembers(managed.tenant, shard.name, members.voters);
    await finish(shard, members);
  }
  const { members, pending } = await main.advance(deadline);
  if (pending !== undefined) return { pending, status: { members: members.voters } };
  await publish(managed, placement, members);
  await finish(main, members);
  const shards = others.length > 0 && shardsStatus(managed.tenant, await managed.tenant.settings());
  return { status: { placement, members: members.voters, ...shards } };
}

/** The settings reach running isolates with their next request, and the directory reaches new ones. */
async function publish(managed: ManagedCluster, placement: Placement, { voters }: Members): Promise<void> {
  const { tenant } = managed;
  const moved = { placement, members: voters };
  if (JSON.stringify((await tenant.settings())?.moved) !== JSON.stringify(moved))
    await tenant.updateSettings((stored) => ({ ...stored, moved }));
  await publishUnlessDeleted(managed, { ...tenant.ref, ...moved });
}
