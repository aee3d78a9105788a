// Changes of the shard map, in a cluster of their own.

import type { Tenant } from '../../../../src/apiserver/tenants/tenant.ts';
import { purgeShard } from '../../../../src/keyspace/routing/purge.ts';
import { isShardedBy } from '../../../../src/keyspace/shared/shards.ts';
import type { TenantUid } from '../../../../src/machinery/api/identity.ts';
import { startRun } from '../../../../src/management/lifecycle/runs/supersession.ts';
import { purgeAllShards } from '../../../../src/management/shards/groups.ts';
import { reshard } from '../../../../src/management/shards/reshard.ts';
import { firstMembers, tenantUidOf } from '../../../../src/protocol/groups/placement.ts';
import {
  type Condition,
  REGISTRY_PREFIX,
  type StoredRecord,
  type Operation as Write,
} from '../../../../src/protocol/storage/keyspace.ts';
import { SupersededError } from '../../../../src/protocol/storage/operation-record.ts';
import { Violation } from '../world.ts';
import { anyPlacement } from './moves.ts';
import { contentOf, entryFor, NAMESPACED } from './objects.ts';
import { sleep, type Task } from './process.ts';
import { hasData, LATE_MS } from './site.ts';
import type { Operation } from './stage.ts';
import { newCluster } from './worker.ts';

const MAPS = [[], ['events'], ['leases'], ['events', 'leases']];

const everything = async (tenant: Tenant): Promise<StoredRecord[]> =>
  (await tenant.keyspace().list({ prefix: REGISTRY_PREFIX, limit: 0, consistency: { type: 'linearizable' } })).records;

const contentsOf = (records: StoredRecord[]): string =>
  records.map(({ key, value }) => `${key} ${Buffer.from(value)}`).join('\n');

const versionsOf = (records: StoredRecord[]): string =>
  records.map(({ key, modRevision }) => `${key}@${modRevision}`).join(' ');

/** An attempt that follows a crash may want another map. Each change is followed at once by writes, as after a resumption. */
export const changeShards: Operation = (stage) => {
  const { site } = stage;
  const name = `sharded-${++stage.clones}`;
  const placement = anyPlacement(site.world, [1, 3]);
  const ref = { name, uid: tenantUidOf(name) as TenantUid, placement, members: firstMembers(placement) };
  const cluster = newCluster(ref, [], {});
  let [before, wanted]: [StoredRecord[], string[]] = [[], []];
  const create: Task = async (worker) => {
    await worker.tenant(cluster).updateSettings((current) => ({ ...current, state: 'suspended' }));
    cluster.created = true;
  };
  const write =
    (round: number): Task =>
    async (worker) => {
      const tenant = worker.tenant(cluster);
      await tenant.settings();
      const operations = NAMESPACED.flatMap((kind): (Write & { type: 'put' })[] =>
        ['same', `new-${round}`].map((key) => ({
          type: 'put',
          ...entryFor(kind, 'a', key, round, contentOf(kind, 10)),
        })),
      );
      const policy = await tenant.view().policy.policyRevision();
      for (const operation of operations) {
        const { key } = operation;
        const revision = (await tenant.keyspace().get([key], { type: 'linearizable' })).records[0]?.modRevision;
        // The write of a crashed attempt may arrive in a later round.
        const conditions: Condition[] = [revision ? { type: 'revision', key, revision } : { type: 'absent', key }];
        if (!(await tenant.keyspace().propose({ conditions, operations: [operation] }, policy)).ok)
          return write(round)(worker);
      }
      before = await everything(tenant);
    };
  const change: Task = async (worker) => {
    if (site.world.chance(0.6)) wanted = site.world.pick(MAPS);
    try {
      const managed = startRun(worker.managed(cluster));
      await managed.run.begin('shards');
      for await (const _ of reshard(managed, wanted));
    } catch (error) {
      if (!(error instanceof SupersededError)) throw error;
      return change(worker);
    }
  };
  const check: Task = async (worker) => {
    const tenant = worker.tenant(cluster);
    const { shards = [], resharding } = (await tenant.settings())!;
    // The first write of an attempt that wanted another map has arrived late.
    if (resharding !== undefined) return change(worker).then(() => check(worker));
    const after = await everything(tenant);
    if (!isShardedBy(shards, wanted)) throw new Violation(`shards: ${JSON.stringify(shards)} in place of ${wanted}`);
    if (contentsOf(after) !== contentsOf(before))
      throw new Violation(`shards: ${name} had ${versionsOf(before)}, and has ${versionsOf(after)}`);
    if (after.some(({ modRevision }, i) => modRevision < before[i]!.modRevision))
      throw new Violation('shards: a revision went back');
    site.count('shards changed');
  };
  const purge: Task = async (worker) => {
    const managed = worker.managed(cluster);
    await purgeShard(worker.env, ref);
    await purgeAllShards(managed.deployment, managed.cluster, ref).catch((error: Error) => {
      throw error.cause ?? error;
    });
    const left = site.replicas().filter((object) => object.name.startsWith(`${ref.uid}/`) && hasData(object));
    if (left.length > 0) throw new Violation(`purge: ${left.map((object) => object.name).join()} still has data`);
  };
  const steps = [
    create,
    write(1),
    change,
    check,
    write(2),
    change,
    check,
    write(3),
    () => sleep(LATE_MS),
    check,
    purge,
  ];
  return async (worker) => {
    for (; steps[0] !== undefined; steps.shift()) await steps[0](worker);
  };
};
