/** Which replicas a deletion gives up, and which ones an encryption erases. */
import { expect, it, vi } from 'vitest';
import { LOST_REPLICAS_ANNOTATION, lostReplicas } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { ShardMembers } from '../../../src/keyspace/admin/members.ts';
import { eraserOf } from '../../../src/management/encryption/erase.ts';
import { clusterKey, readCluster } from '../../../src/management/lifecycle/objects.ts';
import { startRun } from '../../../src/management/lifecycle/runs/supersession.ts';
import { lostForDeletion } from '../../../src/management/placement/lost-replicas.ts';
import { putJson } from '../../../src/protocol/storage/json-record.ts';
import { run } from '../durable-objects/replica/support/objects.ts';
import { RepairedShard, useFakeWorld } from '../durable-objects/replica/support/repaired-shard.ts';
import { Management } from './lifecycle/support.ts';
import { ReplicatedDeployment } from './snapshots/replicated-deployment.ts';

const m = await Management.start();
await m.create('a');
const read = async () => (await readCluster(m.deployment.system.keyspace(), 'a'))!;

useFakeWorld();

it('a deletion gives up only the replicas that are declared lost or fenced, and stores them for its own Cluster', async () => {
  const shard = await RepairedShard.create();
  Object.assign(m.deployment.env, { REPLICA: shard.objects.env().REPLICA });
  const cluster = await read();
  cluster.metadata.annotations = { [LOST_REPLICAS_ANNOTATION]: '9,events/3' };
  expect(await run(lostForDeletion(m.deployment, cluster, shard.ref))).toEqual([9]);

  shard.wipe(1, 2);
  shard.restart();
  const ref = { ...shard.ref, members: (await run(shard.recover())).voters };
  const earlier = { ...cluster, metadata: { ...cluster.metadata, uid: crypto.randomUUID() } };
  await expect(run(lostForDeletion(m.deployment, earlier, ref))).rejects.toThrow(/uid/i);
  expect(lostReplicas(await read())).toEqual([]);
  expect(await run(lostForDeletion(m.deployment, cluster, ref))).toEqual([9, 1, 2]);
  expect([lostReplicas(await read()), lostReplicas(cluster)]).toEqual([
    [9, 1, 2],
    [9, 1, 2],
  ]);
});

async function startEraser() {
  vi.clearAllTimers();
  const placement = { replicas: 1, locations: ['wnam'] };
  const site = new ReplicatedDeployment({ GUNWALE_PLACEMENT: JSON.stringify(placement) });
  const [deployment, tenant] = [site.isolate, await site.create('a')];
  const operations = [putJson(clusterKey('a'), {})];
  const written = await run(deployment.system.keyspace().propose({ conditions: [], operations }));
  const metadata = { name: 'a', generation: 1, resourceVersion: written.ok ? `${written.revisions[0]}` : '' };
  const cluster = { metadata, spec: placement, status: { placement } } as never;
  return () => eraserOf(startRun({ deployment, cluster, tenant }));
}

it('an encryption sweeps learners and outgoing voters too', async () => {
  const eraser = await startEraser();
  const members = { voters: [5], votersOutgoing: [5, 6], learners: [7] };
  vi.spyOn(ShardMembers.prototype, 'show').mockResolvedValue(members as never);
  expect(await run(eraser().sweep(1))).toEqual([5, 6, 7]);
});

it('an encryption replaces the replica that held plaintext', async () => {
  const eraser = await startEraser();
  const { highestId } = await run(eraser().members());
  // The fake clock also advances during real cryptography, so on a busy machine one run's time may not suffice.
  let result = await run(eraser().replace(highestId));
  for (let runs = 1; result.pending !== undefined && runs < 20; runs++) result = await run(eraser().replace(highestId));
  expect([highestId, result.status?.members]).toEqual([1, [2]]);
});
