import { expect, test } from 'vitest';
import { testApp } from '../../../support/app.ts';

const accept = 'application/json;as=Table;g=meta.k8s.io;v=v1';
const pods = '/api/v1/namespaces/default/pods';

test.each<[string, object]>([
  ['/apis/authorization.k8s.io/v1/selfsubjectaccessreviews', { spec: { nonResourceAttributes: { path: '/' } } }],
  ['/apis/authentication.k8s.io/v1/selfsubjectreviews', {}],
  [`${pods}/none/binding`, { metadata: { name: 'none' }, target: { name: 'n' } }],
  [`${pods}/none/eviction`, { metadata: { name: 'none' } }],
  ['/api/v1/namespaces/default/serviceaccounts/none/token', {}],
])('%s has no columns', async (path, body) => {
  const { call } = await testApp();
  const answer = await call('POST', path, body, { accept });
  expect([answer.status, answer.body.reason]).toEqual([406, 'NotAcceptable']);
});

test('options of an eviction are looked at once there is a pod; what cannot be read from storage is never evicted', async () => {
  const { call } = await testApp();
  const pods = '/api/v1/namespaces/default/pods';
  await call('POST', '/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
  await call('POST', pods, { metadata: { name: 'a' }, spec: { containers: [{ name: 'c', image: 'i' }] } });
  const evict = async (name: string, deleteOptions: object) =>
    (await call('POST', `${pods}/${name}/eviction?dryRun=All`, { metadata: { name }, deleteOptions })).status;
  const odd = { propagationPolicy: 'Odd' };
  const unreadable = { ignoreStoreReadErrorWithClusterBreakingPotential: true };
  expect([await evict('a', odd), await evict('none', odd), await evict('none', {})]).toEqual([422, 404, 404]);
  expect([await evict('a', unreadable), await evict('none', unreadable), await evict('a', {})]).toEqual([
    422, 422, 201,
  ]);
});
