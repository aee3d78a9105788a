/** The recording comes from a real kubelet: see test/node/kubelet.slow.ts. */
import { beforeAll, expect, test } from 'vitest';
import { podCases, referencedObjects } from '../../../node/kubelet/cases.ts';
import { outcomesOf } from '../../../node/kubelet/outcome.ts';
import recorded from '../../../node/kubelet/testdata/outcomes.json' with { type: 'json' };
import { items, workloadCluster } from './support.ts';

const BASE = '/api/v1/namespaces/on-twin';
let outcomes: Record<string, string[]>;

beforeAll(async () => {
  const cluster = await workloadCluster({ simulatedNodes: 1, strictSimulation: true });
  for (const [path, object] of referencedObjects('on-twin')) await cluster.api.create(path, object);
  await cluster.settle();
  for (const pod of podCases('busybox', 'simulated-0')) await cluster.api.create(`${BASE}/pods`, pod);
  await cluster.settle();
  await cluster.pass(60_000);
  expect((await cluster.work()).filter((item) => item.includes('simulated-'))).toEqual([]);
  outcomes = outcomesOf(await items(cluster, `${BASE}/pods`), await items(cluster, `${BASE}/events`));
});

test.each(Object.entries(recorded))('%s', (name, expected) => {
  expect(outcomes[name]).toEqual(expected);
});

test('every case is recorded', () => {
  expect(Object.keys(outcomes)).toEqual(Object.keys(recorded));
});
