import { expect, test, vi } from 'vitest';
import { testApp } from '../../../support/app.ts';

const NS = '/api/v1/namespaces/default';

async function withService(finalizers: string[] = []) {
  const { call, keyspace } = await testApp();
  await call('POST', `${NS}/services`, { metadata: { name: 's', finalizers }, spec: { ports: [{ port: 80 }] } });
  await call('POST', `${NS}/endpoints`, { metadata: { name: 's' } });
  return { call, keyspace, endpoints: async () => (await call('GET', `${NS}/endpoints/s`)).status };
}

test.each([
  ['services/s', 404],
  ['services', 404],
  ['services/s?dryRun=All', 200],
])('after DELETE %s, the Endpoints of that name give %i', async (path, status) => {
  const { call, endpoints } = await withService();
  expect((await call('DELETE', `${NS}/${path}`)).status).toBe(200);
  expect(await endpoints()).toBe(status);
});

test('Endpoints stay while a finalizer holds their Service', async () => {
  const { call, endpoints } = await withService(['a.io/b']);
  await call('DELETE', `${NS}/services/s`);
  expect(await endpoints()).toBe(200);
  const headers = { 'content-type': 'application/merge-patch+json' };
  await call('PATCH', `${NS}/services/s`, { metadata: { finalizers: null } }, headers);
  expect(await endpoints()).toBe(404);
});

test('Endpoints that get a finalizer while their Service is being deleted are only marked', async () => {
  const { call, keyspace } = await withService();
  const propose = keyspace.propose.bind(keyspace);
  vi.spyOn(keyspace, 'propose').mockImplementationOnce(async (...proposal) => {
    const headers = { 'content-type': 'application/merge-patch+json' };
    await call('PATCH', `${NS}/endpoints/s`, { metadata: { finalizers: ['a.io/b'] } }, headers);
    return propose(...proposal);
  });
  expect((await call('DELETE', `${NS}/services/s`)).status).toBe(200);
  expect((await call('GET', `${NS}/services/s`)).status).toBe(404);
  expect((await call('GET', `${NS}/endpoints/s`)).body.metadata.deletionTimestamp).toBeDefined();
});
