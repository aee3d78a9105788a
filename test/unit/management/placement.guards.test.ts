import { afterEach, expect, it, vi } from 'vitest';
import type { ClusterObject } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { ShardMove } from '../../../src/keyspace/admin/move.ts';
import { shardRoute } from '../../../src/keyspace/routing/tenant-routes.ts';
import { RUNTIME } from '../../../src/keyspace/shared/dependencies.ts';
import { clusterKey } from '../../../src/management/lifecycle/objects.ts';
import { startRun } from '../../../src/management/lifecycle/runs/supersession.ts';
import type { StepResult } from '../../../src/management/operations.ts';
import { reconcilePlacement } from '../../../src/management/placement/step.ts';
import { reshard } from '../../../src/management/shards/reshard.ts';
import type { Placement } from '../../../src/protocol/groups/placement.ts';
import { putJson } from '../../../src/protocol/storage/json-record.ts';
import { SupersededError } from '../../../src/protocol/storage/operation-record.ts';
import { allSteps } from '../../../src/util/steps.ts';
import { run } from '../durable-objects/replica/support/objects.ts';
import { useFakeWorld } from '../durable-objects/replica/support/repaired-shard.ts';
import { beginOtherOperation } from './bare-cluster.ts';
import { ReplicatedDeployment } from './snapshots/replicated-deployment.ts';

useFakeWorld();

afterEach(() => vi.restoreAllMocks());

const ONE: Placement = { replicas: 1, locations: ['wnam'] };
const THREE: Placement = { replicas: 3, locations: ['wnam'] };

/** A cluster of one replica whose spec asks for three. */
async function start(resources: string[] = []) {
  vi.clearAllTimers();
  const site = new ReplicatedDeployment({ GUNWALE_PLACEMENT: JSON.stringify(ONE) });
  const [deployment, tenant] = [site.isolate, await site.create('a')];
  await run(allSteps(reshard({ deployment, tenant }, resources)));
  const { shards } = (await run(tenant.settings()))!;
  const system = deployment.system.keyspace();
  const written = await run(system.propose({ conditions: [], operations: [putJson(clusterKey('a'), {})] }));
  const metadata = { name: 'a', generation: 1, resourceVersion: written.ok ? `${written.revisions[0]}` : '' };
  const cluster = { metadata, spec: THREE, status: { shards, placement: ONE } } as ClusterObject;
  const step = (spec = THREE): Promise<StepResult> =>
    reconcilePlacement(startRun({ deployment, cluster: { ...cluster, spec }, tenant }));
  const place = async (): Promise<StepResult> => {
    const result = await run(step());
    return result.pending === undefined || result.isBlocked ? result : place();
  };
  const group = (shard: string): ShardMove => new ShardMove(shardRoute(site.env, { ...tenant.ref, shard }), RUNTIME);
  const voters = async (shard: string): Promise<number> => (await run(group(shard).show())).voters.length;
  return { deployment, tenant, cluster, step, place, group, voters };
}

it('a shard that was created at the former placement follows, even if the status calls the cluster reconciled', async () => {
  const a = await start(['leases']);
  const main = a.group('main');
  await run(main.begin(ONE, THREE));
  await run(main.finish((await run(main.advance(Date.now() + 30_000))).members));
  const conditions = ['Ready', 'Reconciled'].map((type) => ({ type, status: 'True', observedGeneration: 1 }));
  Object.assign(a.cluster.status!, { conditions, placement: THREE });
  expect((await a.place()).status?.shards).toMatchObject([{ replicas: { length: 3 } }]);
  expect([await a.voters('main'), await a.voters('leases')]).toEqual([3, 3]);
});

it('a move waits for another operation', async () => {
  const a = await start();
  await run(beginOtherOperation(a));
  expect([(await a.place()).isBlocked, await a.voters('main')]).toEqual([true, 1]);
});

it('a run that stalls does not undo a later move', async () => {
  const a = await start();
  const [reached, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  vi.spyOn(ShardMove.prototype, 'begin').mockImplementationOnce(async function (this: ShardMove, ...given) {
    reached.resolve();
    await released.promise;
    return this.begin(...given);
  });
  const late = a.step({ replicas: 1, locations: ['weur'] }).catch((error: unknown) => error);
  await run(reached.promise);
  await a.place();
  released.resolve();
  expect(await run(late)).toBeInstanceOf(SupersededError);
  expect([(await run(a.group('main').layout()))?.placement, await a.voters('main')]).toEqual([THREE, 3]);
});

it('a move puts no deleted cluster back into the directory', async () => {
  const a = await start();
  await run(a.deployment.unpublish(a.tenant.ref));
  const operations = [{ type: 'delete', key: clusterKey('a') } as const];
  await run(a.deployment.system.keyspace().propose({ conditions: [], operations }));
  await expect(a.place()).rejects.toThrow(SupersededError);
  expect(await run(a.deployment.find('a'))).toBeUndefined();
});
