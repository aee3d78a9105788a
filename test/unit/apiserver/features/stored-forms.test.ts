import { expect, test } from 'vitest';
import { testApp } from '../../../support/app.ts';
import { viewOf } from '../../../support/view.ts';

const CSI_NODES = '/apis/storage.k8s.io/v1/csinodes';
const SETS = '/apis/apps/v1/namespaces/default/statefulsets';
const labels = { app: 'a' };
const statefulSet = {
  metadata: { name: 'a' },
  spec: {
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers: [{ name: 'a', image: 'a' }] } },
  },
};

/** Two servers of one store. */
async function servers(first: object, second: object) {
  const before = await testApp(['default'], undefined, first);
  return [before, await testApp([], undefined, second, { keyspace: () => viewOf(before.keyspace) })] as const;
}

const [OLD, NEW] = [{ kubernetesVersion: '1.36' }, { kubernetesVersion: '1.37' }];

test.each([
  [OLD, NEW, {}],
  [NEW, OLD, undefined],
])('a CSINode written by %o and read by %o has the status %o', async (writer, reader, status) => {
  const [before, after] = await servers(writer, reader);
  expect((await before.call('POST', CSI_NODES, { metadata: { name: 'a' }, spec: { drivers: [] } })).status).toBe(201);
  expect((await after.call('GET', `${CSI_NODES}/a`)).body.status).toEqual(status);
  expect((await after.call('GET', CSI_NODES)).body.items.map((item: { status?: object }) => item.status)).toEqual([
    status,
  ]);
});

test('after an upgrade a StatefulSet shows the new default, and applying it again is no change of its spec', async () => {
  const [before, after] = await servers(OLD, NEW);
  expect((await before.call('POST', SETS, statefulSet)).body.spec.updateStrategy.rollingUpdate).toEqual({
    partition: 0,
  });
  const { body } = await after.call('GET', `${SETS}/a`);
  expect(body.spec.updateStrategy.rollingUpdate).toEqual({ partition: 0, maxUnavailable: 1 });
  expect((await after.call('PUT', `${SETS}/a`, statefulSet)).body.metadata.generation).toBe(1);
});

test.each([
  [{ ...NEW, featureGates: { MaxUnavailableStatefulSet: false } }, undefined],
  [{ ...OLD, featureGates: { MaxUnavailableStatefulSet: true } }, 1],
])('the default follows the gate: %j', async (reader, maxUnavailable) => {
  const [before, after] = await servers(OLD, reader);
  await before.call('POST', SETS, statefulSet);
  expect((await after.call('GET', `${SETS}/a`)).body.spec.updateStrategy.rollingUpdate).toEqual({
    partition: 0,
    maxUnavailable,
  });
});
