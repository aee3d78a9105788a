/** A hosted cluster, a clone and a restored cluster that have simulated nodes, but not the setting that plays them. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type { Tree } from '../../../e2e/api.ts';
import { TestCluster } from '../../../support/snapshots.ts';
import { Host, type HostedLoops } from '../../controllers/hosted.ts';
import { NODES, PODS } from '../../controllers/objects.ts';
import { template } from '../../controllers/workloads/support.ts';

let host: Host;
let source: HostedLoops;
const open = async (name: string): Promise<TestCluster> =>
  new TestCluster(host.management.deployment, (await host.management.deployment.find(name))!);

/** Of the node and of the pod. */
async function readiness(loops: HostedLoops): Promise<string[]> {
  await loops.run(5_000);
  const objects: Tree[] = [await loops.find(`${NODES}/simulated-0`), await loops.find(`${PODS}/p`)];
  return objects.map(({ status }) => status.conditions.find(({ type }: Tree) => type === 'Ready').status);
}

async function expectStoppedUntilSet(name: string, loops: HostedLoops): Promise<void> {
  expect(await readiness(loops)).toEqual(['Unknown', 'False']);
  await setNodes(name, 1);
  expect(await readiness(loops)).toEqual(['True', 'True']);
}

const setNodes = (name: string, simulatedNodes: number | null) => host.update(name, { settings: { simulatedNodes } });

beforeAll(async () => {
  host = await Host.start();
  source = await host.create('source', { settings: { simulatedNodes: 1 } });
  await source.api.create(PODS, { metadata: { name: 'p' }, spec: template().spec });
  expect(await readiness(source)).toEqual(['True', 'True']);
});
afterAll(() => vi.useRealTimers());

test('a clone', async () => {
  await expectStoppedUntilSet('clone', await host.create('clone', { from: 'source', settings: { simulatedNodes: 0 } }));
});

test('a restored cluster', async () => {
  const [file, loops] = [await (await open('source')).save(), await host.create('restored', {})];
  const target = await open('restored');
  const { id } = await target.call('POST', '');
  await target.call('PUT', `id=${id}&part=0`, file);
  await target.reconcile();
  await expectStoppedUntilSet('restored', loops);
});

test('a cluster whose settings lose them', async () => {
  await setNodes('source', null);
  await expectStoppedUntilSet('source', source);
});
