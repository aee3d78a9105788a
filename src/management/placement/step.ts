/** Keeps a cluster's replicas where its spec wants them. */

import { lostReplicas } from '../../apiserver/tenants/cluster-resource.ts';
import { isSettled } from '../../apiserver/tenants/conditions.ts';
import type { Tenant } from '../../apiserver/tenants/tenant.ts';
import { areFoundersReachable, lacksFounders } from '../../keyspace/admin/founders.ts';
import { LayoutStore } from '../../keyspace/admin/layout-store.ts';
import { isSamePlacement, ShardMove } from '../../keyspace/admin/move.ts';
import { PurgeError } from '../../keyspace/routing/purge.ts';
import { TenantMemory } from '../../keyspace/routing/tenant-memory.ts';
import { routeOf, type ShardRef } from '../../keyspace/routing/tenant-routes.ts';
import { RUNTIME } from '../../keyspace/shared/dependencies.ts';
import { MAIN, type ShardSpec } from '../../keyspace/shared/shards.ts';
import { traitsOf } from '../../protocol/cluster-traits.ts';
import type { Members } from '../../protocol/groups/members.ts';
import type { Placement } from '../../protocol/groups/placement.ts';
import { firstLayout, type Layout } from '../../protocol/storage/layout.ts';
import { publishUnlessSuperseded } from '../lifecycle/runs/supersession.ts';
import type { ClusterRun, StepResult } from '../operations.ts';
import { shardsStatus } from '../settings/status.ts';
import { ifGivenUp, lostIn, withoutAbandoned } from '../shards/availability.ts';
import { sideRef } from '../shards/groups.ts';
import { storeMembers } from '../shards/members.ts';
import { beginOperation } from '../snapshots/jobs.ts';
import { recordCopy } from '../usage/transfers.ts';
import { withRemedy } from './lost-replicas.ts';
import { isSameMembers } from './members.ts';

/** How long one run works on a move. */
const WORK_MS = 2_000;
const FOUNDERS_MS = 60_000;
/** A move never founds a group. */
const EXISTING = { create: false, existed: async () => true };

export async function reconcilePlacement(managed: ClusterRun): Promise<StepResult> {
  if (managed.isNew) return {};
  const isComplete = !isRepaired(managed) && groupsOf(managed).every(hasAllReplicas);
  return isSettled(managed.cluster) && isComplete ? {} : replaceReplicas(managed, 0);
}

const hasAllReplicas = ({ members, placement }: ShardRef): boolean => members.length === placement.replicas;

const isAt = (layout: Layout, placement: Placement): boolean =>
  !layout.moving && isSamePlacement(layout.placement, placement);

/**
 * Moves every group that is not where the spec wants it, and replaces the replicas of `main` up to `upToId` even if they are
 * in place. Pending until the storage of every removed replica is deleted.
 */
export async function replaceReplicas(managed: ClusterRun, upToId: number): Promise<StepResult> {
  const { cluster, tenant } = managed;
  const { ref } = tenant;
  const { replicas = ref.placement.replicas, locations = ref.placement.locations } = cluster.spec;
  const placement = { ...ref.placement, replicas, locations };
  const first = firstLayout(ref.placement);
  // The replicas of `default` and `system` find their first placement in the bindings.
  const initial = traitsOf(ref.uid).inDirectory ? first : undefined;
  const layout = (await new LayoutStore(tenant.keyspace()).update((stored) => stored ?? initial)) ?? first;
  if (!isAt(layout, placement) || upToId > (layout.replaceThrough ?? 0)) return move(managed, placement, upToId);
  const sides = cluster.status?.shards === undefined ? [] : (await shardsOf(managed)).others;
  const arePlaced = sides.map(({ spec, shard }) =>
    shard.layout().then(
      (own) => isAt(own ?? first, placement),
      // A move does not end in `main` without it, so only its creation can have left it elsewhere.
      (error: unknown) => ifGivenUp(managed, spec)(error).then(() => true),
    ),
  );
  if ((await Promise.all(arePlaced)).includes(false)) return move(managed, placement, 0);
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

function groupsOf({ cluster: { status }, tenant: { ref } }: ClusterRun): ShardRef[] {
  const placement = status?.placement ?? ref.placement;
  return [ref, ...(status?.shards ?? []).map((spec) => sideRef({ ...ref, placement }, spec))];
}

/** The cluster counts as reconciled meanwhile, so that those who wait for it can use it. */
async function addFounders(managed: ClusterRun, placement: Placement): Promise<StepResult> {
  const { deployment, tenant } = managed;
  const lacking = groupsOf(managed).filter(lacksFounders);
  if ((await Promise.all(lacking.map((ref) => areFoundersReachable(deployment.env, ref)))).every(Boolean))
    return move(managed, placement, 0);
  return { status: { placement, members: tenant.ref.members }, dueAt: deployment.now().getTime() + FOUNDERS_MS };
}

/** A repair reports the new members in the status, ahead of the directory. */
const isRepaired = ({ cluster, tenant: { ref } }: ClusterRun): boolean =>
  traitsOf(ref.uid).inDirectory && !isSameMembers(ref.members, cluster.status?.members ?? ref.members);

interface Groups {
  main: ShardMove;
  others: { spec: ShardSpec; shard: ShardMove }[];
}

async function shardsOf({ deployment, tenant, run }: ClusterRun): Promise<Groups> {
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
    new ShardMove(routeOf(deployment.env, sharded, side?.name ?? MAIN)!, RUNTIME, {
      run: { fence: run, main: tenant.keyspace() },
      onAdded: () => deployment.keep(recordCopy({ deployment, tenant }, side)),
    });
  return { main: open(), others: sharded.shards.map((spec) => ({ spec, shard: open(spec) })) };
}

/** `main` begins first and ends last, so its layout shows whether any shard is still moving. */
async function move(managed: ClusterRun, placement: Placement, upToId: number): Promise<StepResult> {
  const blocked = await beginOperation(managed, 'move');
  if (blocked !== undefined) return blocked;
  const deadline = RUNTIME.now() + WORK_MS;
  const first = managed.tenant.ref.placement;
  const { main, others } = await shardsOf(managed);
  const obstacles: string[] = [];
  const notePurgeError = (error: unknown): void => {
    if (!(error instanceof PurgeError)) throw error;
    obstacles.push((withRemedy(error, managed.cluster) as Error).message);
  };
  const moveSide = async (spec: ShardSpec, shard: ShardMove): Promise<string | undefined> => {
    await shard.takeOver();
    await shard.begin(first, placement);
    const { members, pending } = await shard.advance(deadline);
    if (pending !== undefined) return pending;
    await storeMembers(await settingsWriter(managed), shard.name, members.voters);
    await shard.finish(members, lostIn(managed, spec)).catch(notePurgeError);
    return undefined;
  };
  await main.begin(first, placement, upToId);
  for (const { spec, shard } of others) {
    const pending = await moveSide(spec, shard).catch(async (error: unknown) => {
      await ifGivenUp(managed, spec)(error);
      obstacles.push(
        `shard ${spec.name} cannot move until it responds again or is removed: ${(error as Error).message}`,
      );
    });
    if (pending !== undefined) return { pending };
  }
  const { members, pending } = await main.advance(deadline);
  if (pending !== undefined) return { pending, status: { members: members.voters } };
  await publish(managed, placement, members);
  const lost = lostReplicas(managed.cluster);
  await (obstacles.length > 0 ? main.purge(members, lost) : main.finish(members, lost)).catch(notePurgeError);
  // Another operation may be the remedy.
  if (obstacles.length > 0) await managed.run.release();
  const shards = others.length > 0 && shardsStatus(managed.tenant, await managed.tenant.settings());
  const status = { placement, members: members.voters, ...shards };
  return obstacles.length > 0 ? { status, error: obstacles.join('; ') } : { status };
}

const settingsWriter = (managed: ClusterRun): Promise<Tenant> =>
  withoutAbandoned(managed, managed.cluster.status?.shards ?? []);

/** The settings reach running isolates with their next request, and the directory reaches new ones. */
async function publish(managed: ClusterRun, placement: Placement, { voters }: Members): Promise<void> {
  const { tenant } = managed;
  const moved = { placement, members: voters };
  if (JSON.stringify((await tenant.settings())?.moved) !== JSON.stringify(moved))
    await (await settingsWriter(managed)).updateSettings((stored) => ({ ...stored, moved }));
  await publishUnlessSuperseded(managed, { ...tenant.ref, ...moved });
}
