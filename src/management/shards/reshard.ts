/**
 * Changes a cluster's shard map. The caller's handle is fenced, and each phase begins with a write of the settings, so a run
 * can end anywhere. It creates the new groups, stops the cluster, copies, switches the map and deletes the originals.
 */

import type { StoredSettings } from '../../apiserver/tenants/settings.ts';
import { shardsOf } from '../../apiserver/tenants/settings-source.ts';
import type { Tenant } from '../../apiserver/tenants/tenant.ts';
import { collectWork } from '../../keyspace/admin/collect-work.ts';
import { ShardDeletedError } from '../../keyspace/routing/tombstone.ts';
import { isShardedBy, prefixesOf, type ShardSpec } from '../../keyspace/shared/shards.ts';
import { beginEpoch } from '../../protocol/storage/epoch.ts';
import { type Operation, REGISTRY_PREFIX } from '../../protocol/storage/keyspace.ts';
import type { Steps } from '../../util/steps.ts';
import { withEventLoss } from '../snapshots/events-left-out.ts';
import { clearPrefix, commitTo } from '../snapshots/writer.ts';
import { givenUpAmong, unlessGivenUp, withoutAbandoned } from './availability.ts';
import { checkRoom, closeShard, copyResources, POSITION_KEY, type Resharding } from './copy.ts';
import { markRetired, nextShard, sideRef } from './groups.ts';
import { currentRef, retiring, withMap, without } from './shard-map.ts';

const FORGET_POSITION: Operation = { type: 'delete', key: POSITION_KEY };

export const needsResharding = (
  { source }: Tenant,
  stored: StoredSettings | undefined,
  wanted: readonly string[],
): boolean => stored?.resharding !== undefined || !isShardedBy(shardsOf(source, stored), wanted);

/**
 * Gives each of `wanted` its own shard, and moves the other resources to `main`. Former shards are left as retired. `stop`
 * suspends a cluster that may be serving. It is called only once nothing is known to prevent the change.
 */
export async function* reshard(job: Resharding, wanted: readonly string[], stop?: () => Promise<unknown>): Steps<void> {
  for (let eventsHaveRoom: boolean | undefined; ;) {
    const stored = (await job.tenant.settings())!;
    if (!needsResharding(job.tenant, stored, wanted)) return;
    const to = stored.resharding?.to;
    if (stored.resharding === undefined) eventsHaveRoom = yield* plan(job, stored, wanted);
    else if (to === undefined || !isShardedBy(to, wanted)) yield* cleanUp(job, stored);
    else {
      try {
        yield* copy(job, stored, to, { stop, eventsHaveRoom });
      } catch (error) {
        // The cluster can then resume, and the next attempt creates another group.
        if (await isTargetLost(job, stored, to)) yield* cleanUp(job, (await job.tenant.settings())!);
        throw error;
      }
    }
  }
}

async function change(
  job: Resharding,
  read: StoredSettings,
  apply: (stored: StoredSettings) => StoredSettings,
  alongside: Operation[] = [],
): Promise<void> {
  await (await withoutAbandoned(job, shardsOf(job.tenant.source, read))).updateSettings(apply, alongside);
}

/** Checks that the change can proceed, and puts the new groups on record before they exist. Returns whether the events fit. */
async function* plan(job: Resharding, stored: StoredSettings, wanted: readonly string[]): Steps<boolean> {
  const { deployment, tenant } = job;
  const [from, ref] = [shardsOf(tenant.source, stored), currentRef(tenant, stored)];
  const known = [...from, ...(stored.retiredShards ?? [])];
  for (const spec of stored.retiredShards ?? []) await markRetired(deployment, sideRef(ref, spec));
  const chosen = await Promise.all(
    wanted.toSorted().map((resource) => {
      const next = from.find((spec) => isShardedBy([spec], [resource]));
      return next ? { next, orphans: [] } : nextShard(job, ref, resource, known);
    }),
  );
  const [to, orphans] = [chosen.map(({ next }) => next), chosen.flatMap((each) => each.orphans)];
  const eventsHaveRoom = yield* checkRoom(job, { from, to });
  if (stored.state === undefined) await requireCompaction(job, from);
  await change(job, stored, (current) => ({ ...retiring(current, orphans), resharding: { to } }), [FORGET_POSITION]);
  return eventsHaveRoom;
}

/** Stopping a cluster compacts every shard, which fails without a quorum or beside a replica of an old release. */
async function requireCompaction(job: Resharding, shards: readonly ShardSpec[]): Promise<void> {
  const compact = (key: string): Promise<unknown> => commitTo(job.tenant)([{ type: 'compact', key }]);
  await Promise.all([
    compact(REGISTRY_PREFIX),
    ...shards.map((spec) => unlessGivenUp(job, spec, () => compact(prefixesOf(spec)[0]!))),
  ]);
}

async function* copy(
  job: Resharding,
  read: StoredSettings,
  planned: ShardSpec[],
  { stop, eventsHaveRoom }: { stop: (() => Promise<unknown>) | undefined; eventsHaveRoom: boolean | undefined },
): Steps<void> {
  const { tenant } = job;
  const from = shardsOf(tenant.source, read);
  const to = await Promise.all(
    planned.map((spec) => from.find(({ name }) => name === spec.name) ?? createGroup(job, read, spec)),
  );
  if (JSON.stringify(to) !== JSON.stringify(planned))
    await change(job, read, (current) => ({ ...current, resharding: { to } }));
  await stop?.();
  const loss = yield* copyResources(job, { from, to }, eventsHaveRoom);
  for (const spec of without(from, to))
    await unlessGivenUp(job, spec, () => collectWork(tenant.withShards([spec]).view(), spec.name));
  const switched = (current: StoredSettings): StoredSettings =>
    withEventLoss({ ...withMap(tenant, current, to), resharding: {} }, loss, job.deployment.now());
  await change(job, read, switched, [FORGET_POSITION, beginEpoch(Date.now())]);
}

async function createGroup(
  { deployment, tenant }: Resharding,
  read: StoredSettings,
  spec: ShardSpec,
): Promise<ShardSpec> {
  const ref = sideRef(currentRef(tenant, read), spec);
  const replicas = [...(await deployment.sideGroups.found(ref))];
  // A deletion waits for nothing, so it may have looked for this group before it existed.
  if ((await tenant.settings()) === undefined) {
    await deployment.sideGroups.purge(ref, []);
    throw new ShardDeletedError();
  }
  return { ...spec, replicas };
}

/** A new group holds only copies, so it is as expendable as one with events. */
async function isTargetLost(job: Resharding, read: StoredSettings, planned: readonly ShardSpec[]): Promise<boolean> {
  const targets = without(planned, shardsOf(job.tenant.source, read));
  const expendable = targets.map((spec) => ({ ...spec, resources: ['events'] }));
  return (await givenUpAmong(job, expendable)).length > 0;
}

/** Removes from `main` what the map places elsewhere: the originals, or the copies of a change that was withdrawn. */
async function* cleanUp(job: Resharding, read: StoredSettings): Steps<void> {
  const { tenant } = job;
  const shards = shardsOf(tenant.source, read);
  const withdrawn = read.resharding?.to;
  // The same change may be asked for again while its copies are being removed.
  if (withdrawn !== undefined) await commitTo(tenant)([FORGET_POSITION]);
  for (const spec of shards)
    for (const prefix of prefixesOf(spec)) {
      // A change that is withdrawn needs nothing of the shards, one of which may be what has prevented it.
      if (withdrawn === undefined) await unlessGivenUp(job, spec, () => closeShard(tenant.withShards([spec]), prefix));
      yield* clearPrefix(tenant.withShards([]), prefix);
    }
  const unused = without(withdrawn ?? [], shards);
  await change(job, read, (current) => ({ ...retiring(current, unused), resharding: undefined }), [FORGET_POSITION]);
}
