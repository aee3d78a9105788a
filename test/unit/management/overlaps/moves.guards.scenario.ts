import { expect, test, vi } from 'vitest';
import type { ClusterObject } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { ShardMembers } from '../../../../src/keyspace/admin/members.ts';
import { ShardMove } from '../../../../src/keyspace/admin/move.ts';
import { shardRoute } from '../../../../src/keyspace/routing/tenant-routes.ts';
import { RUNTIME } from '../../../../src/keyspace/shared/dependencies.ts';
import { clusterKey } from '../../../../src/management/lifecycle/objects.ts';
import { startRun } from '../../../../src/management/lifecycle/runs/supersession.ts';
import { operationInProgress } from '../../../../src/management/operation-state.ts';
import type { StepResult } from '../../../../src/management/operations.ts';
import { reconcilePlacement } from '../../../../src/management/placement/step.ts';
import { reshard } from '../../../../src/management/shards/reshard.ts';
import type { Placement } from '../../../../src/protocol/groups/placement.ts';
import { putJson } from '../../../../src/protocol/storage/json-record.ts';
import { SupersededError } from '../../../../src/protocol/storage/operation-record.ts';
import { allSteps } from '../../../../src/util/steps.ts';
import { run } from '../../durable-objects/replica/support/objects.ts';
import { useFakeWorld } from '../../durable-objects/replica/support/repaired-shard.ts';
import { ReplicatedDeployment } from '../snapshots/replicated-deployment.ts';

useFakeWorld();

const ONE: Placement = { replicas: 1, locations: ['wnam'] };
const THREE: Placement = { replicas: 3, locations: ['wnam'] };

/** A cluster of one replica with one shard, and the steps of its controller for a spec with three. */
async function start(resource: string) {
  vi.clearAllTimers();
  vi.spyOn(console, 'error').mockReturnValue();
  const site = new ReplicatedDeployment({ GUNWALE_PLACEMENT: JSON.stringify(ONE) });
  const deployment = site.isolate;
  const tenant = await site.create('a');
  await run(allSteps(reshard({ deployment, tenant }, [resource])));
  const { shards } = (await run(tenant.settings()))!;
  const operations = [putJson(clusterKey('a'), {})];
  const written = await run(deployment.system.keyspace().propose({ conditions: [], operations }));
  const metadata = { name: 'a', generation: 1, resourceVersion: written.ok ? `${written.revisions[0]}` : '' };
  const cluster = { metadata, spec: THREE, status: { shards, placement: ONE } } as ClusterObject;
  const route = (shard: string) => shardRoute(site.env, { ...tenant.ref, shard });
  return {
    site,
    tenant,
    cluster,
    route,
    newRun: () => startRun({ deployment, cluster, tenant }),
    voters: async (shard: string) => (await run(new ShardMove(route(shard), RUNTIME).show())).voters.length,
    async place(): Promise<StepResult> {
      const result = await run(reconcilePlacement(this.newRun()));
      return result.pending === undefined ? result : this.place();
    },
  };
}

test.each(['main', 'leases'])('a late run changes neither the target nor the members of %s', async (shard) => {
  const a = await start('leases');
  const late = a.newRun();
  await run(late.run.begin('move'));
  await a.place();
  const move = new ShardMove(a.route(shard), RUNTIME, { run: { fence: late.run, main: a.tenant.keyspace() } });
  await expect(run(move.begin(ONE, ONE))).rejects.toThrow(SupersededError);
  const members = new ShardMembers(a.route(shard), RUNTIME, undefined, late.run);
  const { leader } = await run(members.show(Date.now() + 5_000));
  await expect(run(members.ask({ action: 'reconfigure', voters: [leader] }))).rejects.toThrow('does not fit');
  expect([(await run(move.layout()))?.placement, await a.voters(shard)]).toEqual([THREE, 3]);
});

test('a move goes on without a lost events shard, reports it, and lets other operations begin', async () => {
  const a = await start('events');
  for (const [shard, objects] of a.site.shards) if (shard.endsWith('/events')) objects.get(1)!.crash({ wipe: true });
  expect((await a.place()).error).toContain('shard events cannot move');
  expect([await a.voters('main'), await run(operationInProgress(a.tenant))]).toEqual([3, undefined]);
  expect((await a.place()).error).toContain('shard events cannot move');
});
