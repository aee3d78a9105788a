/** Runs the same pods on a real kubelet and on a strict simulated node. `--update` records the real outcomes for the unit tests. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Api, pause } from '../e2e/api.ts';
import { RELEASE } from '../reference/release.ts';
import { BUSYBOX } from './images.ts';
import { podCases, referencedObjects } from './kubelet/cases.ts';
import { outcomesOf } from './kubelet/outcome.ts';
import { eventually } from './run.ts';
import { startTestbed, type Testbed } from './testbed.ts';

/** Longer than a kubelet needs to start every pod and to come back to it. */
const SETTLE_MS = 150_000;
let testbed: Testbed;
let outcomes: Record<string, string[]>[];

async function runPods(namespace: string, node: string, runtime: string): Promise<Record<string, string[]>> {
  const api = new Api(testbed.server.kubeconfig);
  const base = `/api/v1/namespaces/${namespace}`;
  const create = async (path: string, object: object): Promise<void> => {
    const { code, json } = await api.post(path, object);
    expect(code, json.message).toBe(201);
  };
  for (const [path, object] of referencedObjects(namespace)) await create(path, object);
  await eventually('the service account', async () => (await api.get(`${base}/serviceaccounts/default`)).code === 200);
  for (const [index, pod] of podCases(BUSYBOX, node).entries()) {
    await create(`${base}/pods`, pod);
    if (index === 0)
      await testbed.kubectl(['wait', '-n', namespace, '--for=condition=Ready', 'pods', '--all', '--timeout=2m']);
    // A busy kubelet reports timeouts of its caches.
    await pause(300);
  }
  await pause(SETTLE_MS);
  expect((await api.get(`${base}/pods/sound`)).json.status.containerStatuses[0].containerID).toMatch(`${runtime}://`);
  return outcomesOf((await api.get(`${base}/pods`)).json.items, (await api.get(`${base}/events`)).json.items);
}

beforeAll(async () => {
  testbed = await startTestbed({ server: 'local', kubelet: RELEASE, flags: ['--strict-simulation'] });
  const metadata = { name: 'twin', labels: { 'gunwale.dev/simulated': 'true' } };
  await testbed.kubectl(['create', '-f', '-'], JSON.stringify({ apiVersion: 'v1', kind: 'Node', metadata }));
  outcomes = await Promise.all([runPods('on-real', 'node-1', 'containerd'), runPods('on-twin', 'twin', 'simulated')]);
});
afterAll(() => testbed?.[Symbol.asyncDispose]());

test('the recording is what the kubelet reports', async () => {
  await expect(`${JSON.stringify(outcomes[0], null, 2)}\n`).toMatchFileSnapshot('kubelet/testdata/outcomes.json');
});

test.each(podCases('', '').map(({ metadata }) => metadata.name))('%s', (name) => {
  expect(outcomes[1]![name]).toEqual(outcomes[0]![name] ?? 'a pod on the real node');
});
