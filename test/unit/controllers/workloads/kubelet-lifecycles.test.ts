/** The recording comes from a real kubelet: see test/node/kubelet-lifecycle.slow.ts. */
import { beforeAll, expect, test } from 'vitest';
import { type Driver, type Outcomes, runLifecycles } from '../../../node/kubelet/lifecycle.ts';
import recorded from '../../../node/kubelet/testdata/lifecycles.json' with { type: 'json' };
import type { Cluster } from '../support.ts';
import { workloadCluster } from './support.ts';

let cluster: Cluster;
let outcomes: Outcomes;

beforeAll(async () => {
  cluster = await workloadCluster({ simulatedNodes: 1 });
  const send: Driver['send'] = async (method, path, body) => {
    const type = method === 'PATCH' ? 'application/strategic-merge-patch+json' : 'application/json';
    const init = { method, body: JSON.stringify(body), headers: { 'Content-Type': type } };
    const response = await cluster.connection.api(new Request(`https://a${path}`, init));
    expect(response.status).toBeLessThan(300);
    return response.json();
  };
  const wait = (milliseconds: number) => cluster.settle().then(() => cluster.pass(milliseconds));
  outcomes = await runLifecycles({ send, wait }, { namespace: 'default', nodeName: 'simulated-0', image: 'busybox' });
});

test.each(Object.entries(recorded))('%s', (name, expected) => {
  expect(outcomes[name]).toEqual(expected);
});

test('every case is recorded', () => {
  expect(Object.keys(outcomes)).toEqual(Object.keys(recorded));
});

test('only the deferred resizes keep the cluster awake', async () => {
  // The health controller looks once more at the deadline of a slow start.
  await cluster.pass(600_000);
  expect((await cluster.work()).map((item) => item.split('/')[1]).sort()).toEqual([
    'resize-deferred',
    'resize-pod-deferred',
  ]);
});
