import { expect, test, vi } from 'vitest';
import { type Outbound, OutboundError } from '../../../../src/apiserver/outbound/index.ts';
import { testApp } from '../../../support/app.ts';

const path = '/api/v1/componentstatuses';

/** Here the controller manager is well, and no scheduler runs. */
const outbound: Outbound = async (request) => {
  if (request.url === 'https://127.0.0.1:10257/healthz') return new Response('ok');
  throw new OutboundError(request, 'dial tcp 127.0.0.1:10259: connect: connection refused');
};

test('components are asked how they are', async () => {
  const { call } = await testApp([], outbound);
  const { body } = await call('GET', path);
  const shown = body.items.map((item: { metadata: { name: string }; conditions: { status: string }[] }) => [
    item.metadata.name,
    item.conditions[0]?.status,
  ]);
  expect(shown).toEqual([
    ['controller-manager', 'True'],
    ['scheduler', 'False'],
    ['etcd-0', 'True'],
  ]);
  expect((await call('GET', `${path}/scheduler`)).body.conditions[0].message).toBe(
    'Get "https://127.0.0.1:10259/healthz": dial tcp 127.0.0.1:10259: connect: connection refused',
  );
  expect((await call('GET', `${path}/etcd-1`)).status).toBe(404);
});

test('a store without quorum is reported as unhealthy', async () => {
  const { call, keyspace } = await testApp(['default'], outbound);
  for (const read of ['get', 'list', 'policyRevision', 'policyChanges'] as const) {
    vi.spyOn(keyspace, read).mockRejectedValue(new Error('no quorum'));
  }
  const { status, body } = await call('GET', path);
  expect(status).toBe(200);
  expect(body.items[2].conditions).toEqual([{ type: 'Healthy', status: 'False', message: 'no quorum' }]);
});

test.each([
  ['labelSelector=a', 0],
  ['labelSelector=!a', 3],
  ['fieldSelector=metadata.name=scheduler', 1],
  ['fieldSelector=metadata.name!=scheduler', 2],
])('%s', async (query, count) => {
  const { call } = await testApp([], outbound);
  expect((await call('GET', `${path}?${query}`)).body.items).toHaveLength(count);
});
