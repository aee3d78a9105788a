import { expect, test } from 'vitest';
import { stoppedNodesHint } from '../../../../src/local/stopped-nodes.ts';
import type { Tree } from '../../../e2e/api.ts';
import { createPod, NODES, PODS } from '../objects.ts';
import { Cluster } from '../support.ts';
import { APPS, items, revisionOf, setReady, template, workloadCluster } from './support.ts';

const OFF = { simulatedNodes: 0, workloadControllers: false };
const labels = { 'gunwale.dev/simulated': 'true' };
const readyOf = ({ status }: Tree): Tree => status.conditions.find(({ type }: Tree) => type === 'Ready');
const states = async (cluster: Cluster, path: string): Promise<string[]> =>
  (await items(cluster, path)).map(readyOf).map(({ status, reason = '' }) => `${status} ${reason}`.trim());
const hint = (cluster: Cluster) => stoppedNodesHint({ get: (path) => cluster.find(path) });
const setCondition = (cluster: Cluster, name: string, change: Tree) =>
  cluster.find(`${NODES}/${name}`).then(({ status }) => {
    const conditions = status.conditions.map((one: Tree) => (one.type === change.type ? change : one));
    return cluster.api.mergePatch(`${NODES}/${name}/status`, { status: { conditions } });
  });

test('nodes and pods are not Ready without the setting, and come back as they were', async () => {
  const cluster = await workloadCluster({ simulatedNodes: 2 });
  const spec = { selector: { matchLabels: { app: 'web' } }, template: template() };
  await cluster.api.create(`${APPS}/deployments`, { metadata: { name: 'web' }, spec });
  await createPod(cluster, 'kept', { nodeName: 'simulated-0' }, { annotations: { 'gunwale.dev/simulate': 'keep' } });
  await setReady(cluster, 'kept');
  await cluster.idle(10_000);
  await setCondition(cluster, 'simulated-1', { type: 'DiskPressure', status: 'True' });
  const runs = async () =>
    (await items(cluster, PODS)).map(({ metadata, status }) => [metadata.uid, status.podIP, status.containerStatuses]);
  const before = await runs();

  await cluster.restart(OFF);
  await cluster.idle(3_600_000);
  expect(await states(cluster, NODES)).toEqual(Array(2).fill('Unknown NodeStatusUnknown'));
  expect(readyOf(await cluster.find(`${NODES}/simulated-0`)).message).toMatch(
    /--simulated-nodes 2 .*simulatedNodes: 2/,
  );
  expect(await states(cluster, PODS)).toEqual(Array(2).fill('False SimulationStopped'));
  expect(await hint(cluster)).toMatch(/^2 simulated nodes are stopped.* --simulated-nodes 2\.$/);
  const revision = await revisionOf(cluster);
  await cluster.restart();
  expect(await revisionOf(cluster), 'another start').toBe(revision);

  await cluster.restart({ simulatedNodes: 2 });
  await cluster.idle(600_000);
  expect(await states(cluster, NODES)).toEqual(Array(2).fill('True KubeletReady'));
  expect([await states(cluster, PODS), await runs()]).toEqual([['True', 'True'], before]);
  expect((await items(cluster, NODES)).map(({ spec }) => spec.taints?.map(({ key }: Tree) => key))).toEqual([
    undefined,
    ['node.kubernetes.io/disk-pressure'],
  ]);
});

test('a node that is slow to resume loses no pod to a taint', async () => {
  const cluster = await workloadCluster({ simulatedNodes: 2 });
  const tolerations = [{ operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 1 }];
  await createPod(cluster, 'p', { nodeName: 'simulated-1', tolerations });
  await cluster.settle();
  await cluster.restart(OFF);
  cluster.intercept = ({ path }) => (path === `${NODES}/simulated-1/status` ? 'denied' : undefined);
  await cluster.restart({ simulatedNodes: 2 });
  await cluster.pass(60_000);
  expect(await states(cluster, NODES)).toEqual(['True KubeletReady', 'Unknown NodeStatusUnknown']);
  cluster.intercept = undefined;
  await cluster.idle(600_000);
  expect(await items(cluster, PODS)).toMatchObject([{ status: { containerStatuses: [{ ready: true }] } }]);
});

test("a failure that a user has set outlasts the stop, and a real node's status is left alone", async () => {
  const cluster = await workloadCluster({ simulatedNodes: 1 });
  await setCondition(cluster, 'simulated-0', { type: 'Ready', status: 'Unknown', reason: 'Mine' });
  await cluster.restart(OFF);
  const status = { conditions: [{ type: 'Ready', status: 'True' }] };
  await cluster.api.create(NODES, { metadata: { name: 'real' }, status });
  await createPod(cluster, 'p', { nodeName: 'real' });
  await setReady(cluster, 'p');
  await cluster.restart();
  expect([await states(cluster, NODES), await states(cluster, PODS)]).toEqual([['True', 'Unknown Mine'], ['True']]);
  await cluster.restart({ simulatedNodes: 1 });
  expect(await states(cluster, NODES)).toEqual(['True', 'Unknown Mine']);
});

test('nodes that get the label without workload controllers say what they need, and then work', async () => {
  const cluster = await Cluster.make();
  expect(await hint(cluster)).toBeUndefined();
  const status = { conditions: [{ type: 'Ready', status: 'True' }] };
  await cluster.api.create(NODES, { metadata: { name: 'bare', labels } });
  await cluster.api.create(NODES, { metadata: { name: 'later' }, status });
  await cluster.settle();
  await cluster.api.mergePatch(`${NODES}/later`, { metadata: { labels } });
  await createPod(cluster, 'p', { nodeName: 'bare' });
  await cluster.idle();
  const stopped = { status: 'Unknown', message: expect.stringContaining('--workload-controllers') };
  expect((await items(cluster, NODES)).map(readyOf)).toMatchObject([stopped, stopped]);
  await cluster.restart({ workloadControllers: true });
  await cluster.idle(600_000);
  expect([await states(cluster, NODES), await states(cluster, PODS)]).toEqual([
    Array(2).fill('True KubeletReady'),
    ['True'],
  ]);
  expect((await cluster.find(`${NODES}/bare`)).status.conditions).toHaveLength(4);
});

test('copied nodes name their number, and resume', async () => {
  const cluster = await workloadCluster();
  const metadata = { name: 'copy', labels, annotations: { 'gunwale.dev/source-node': 'copy' } };
  await cluster.api.create(NODES, { metadata, status: { conditions: [{ type: 'Ready', status: 'True' }] } });
  await cluster.restart(OFF);
  expect(await hint(cluster)).toMatch(/^1 simulated node is stopped.* --simulated-nodes 1\.$/);
  expect(await states(cluster, NODES)).toEqual(['Unknown NodeStatusUnknown']);
  await cluster.restart({ workloadControllers: true });
  expect(await states(cluster, NODES)).toEqual(['True KubeletReady']);
});
