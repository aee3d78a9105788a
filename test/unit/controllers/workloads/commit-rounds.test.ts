/** Across regions, each commit that waits for another costs a round trip. */
import { afterEach, expect, test, vi } from 'vitest';
import { decodeStored } from '../../../../src/machinery/codec/stored.ts';
import { NS } from '../objects.ts';
import { DistantQuorum } from './distant-quorum.ts';
import { APPS, template, workloadCluster } from './support.ts';

afterEach(() => {
  vi.useRealTimers();
});

test('20 pods are installed in 8 rounds and rolled out in 20, without a conflict', async () => {
  const cluster = await workloadCluster({ simulatedNodes: 3 });
  await cluster.pass(2_000);
  const service = { selector: { app: 'web' }, ports: [{ port: 80 }] };
  await cluster.api.create(`${NS}/services`, { metadata: { name: 'web' }, spec: service });
  await cluster.settle();
  const stored = async () => {
    const { records } = await cluster.keyspace.get(['/registry/deployments/default/web'], { type: 'leader' });
    return decodeStored(records[0]!).status;
  };
  const complete = { replicas: 20, updatedReplicas: 20, availableReplicas: 20, terminatingReplicas: 0 };
  const quorum = new DistantQuorum(cluster);

  const spec = { replicas: 20, selector: { matchLabels: { app: 'web' } }, template: template() };
  const install = await quorum.rounds(() =>
    cluster.api.create(`${APPS}/deployments`, { metadata: { name: 'web' }, spec }),
  );
  expect(await stored()).toMatchObject({ ...complete, observedGeneration: 1 });

  const changed = { spec: { template: { metadata: { annotations: { version: '2' } } } } };
  const rollout = await quorum.rounds(() => cluster.api.mergePatch(`${APPS}/deployments/web`, changed));
  expect(await stored()).toMatchObject({ ...complete, observedGeneration: 2 });
  expect({ install, rollout, conflicts: quorum.conflicts }).toEqual({ install: 8, rollout: 20, conflicts: 0 });
});
