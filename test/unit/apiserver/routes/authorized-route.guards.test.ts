/** A request is served only as what it was authorized as. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { type TestApp, testApp } from '../../../support/app.ts';

const RBAC = '/apis/rbac.authorization.k8s.io/v1/namespaces/own';
const EXAMPLE = '/apis/example.com/v1';
const AS_ANN = { 'impersonate-user': 'ann' };

let app: TestApp;
const dialed: string[] = [];

async function create(path: string, name: string, fields: object = {}): Promise<void> {
  expect((await app.call('POST', path, { metadata: { name }, ...fields })).status).toBe(201);
}

function define(plural: string, kind: string, scope: string): Promise<void> {
  const versions = [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }];
  const spec = { group: 'example.com', scope, names: { plural, kind }, versions };
  return create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', `${plural}.example.com`, { spec });
}

/** Ann may do anything in her namespace. */
beforeAll(async () => {
  vi.stubGlobal('IdentityTransformStream', TransformStream);
  app = await testApp(['own', 'other'], async ({ url }) => {
    dialed.push(url);
    return new Response();
  });
  await create(`${RBAC}/roles`, 'all', { rules: [{ apiGroups: ['*'], resources: ['*'], verbs: ['*'] }] });
  const subjects = [{ kind: 'User', name: 'ann' }];
  await create(`${RBAC}/rolebindings`, 'all', { roleRef: { kind: 'Role', name: 'all' }, subjects });
  await create('/api/v1/namespaces/own/serviceaccounts', 'default');
  await create('/api/v1/namespaces/own/pods', 'p', { spec: { containers: [{ name: 'c', image: 'i' }] } });
  await define('globes', 'Globe', 'Cluster');
  await define('things', 'Thing', 'Namespaced');
  await create(`${EXAMPLE}/globes`, 'a', { apiVersion: 'example.com/v1', kind: 'Globe' });
  for (const name of ['a', 'b'])
    await create(`${EXAMPLE}/namespaces/own/things`, name, { apiVersion: 'example.com/v1', kind: 'Thing' });
});

afterAll(() => vi.unstubAllGlobals());

/** Does not wait for the body, so a watch that is served by mistake fails the test at once. */
async function statusOf(method: string, path: string): Promise<number> {
  const response = await app.fetch(new Request(`https://test${path}`, { method, headers: AS_ANN }));
  await response.body?.cancel();
  return response.status;
}

test('rights in a namespace reach no other namespace below it', async () => {
  expect(await statusOf('GET', '/api/v1/namespaces/own')).toBe(200);
  expect(await statusOf('GET', '/api/v1/namespaces/other')).toBe(403);
  expect(await statusOf('GET', '/api/v1/namespaces/own/namespaces/other')).toBe(404);
  expect(await statusOf('DELETE', '/api/v1/namespaces/own/namespaces/other')).toBe(404);
  expect((await app.call('GET', '/api/v1/namespaces/other')).body.status.phase).toBe('Active');
});

test('rights in a namespace reach no built-in cluster-scoped object', async () => {
  expect(await statusOf('GET', '/api/v1/watch/namespaces/own/pods')).toBe(200);
  expect(await statusOf('GET', '/api/v1/watch/namespaces/own/nodes')).toBe(404);
});

test('rights in a namespace reach no custom cluster-scoped object', async () => {
  expect(await statusOf('GET', `${EXAMPLE}/namespaces/own/things/a`)).toBe(200);
  expect(await statusOf('GET', `${EXAMPLE}/namespaces/own/globes/a`)).toBe(404);
  expect(await statusOf('GET', `${EXAMPLE}/watch/namespaces/own/globes`)).toBe(404);
});

test('no subresource is served below a legacy verb', async () => {
  expect(await statusOf('GET', '/api/v1/namespaces/own/pods/p/status')).toBe(200);
  for (const verb of ['watch', 'proxy'])
    for (const subresource of ['status', 'exec?command=date&stdout=true'])
      expect(await statusOf('GET', `/api/v1/${verb}/namespaces/own/pods/p/${subresource}`)).toBe(404);
  expect(dialed).toEqual([]);
});

test('no subresource is served under the name of a selector', async () => {
  const path = '/api/v1/namespaces/own/pods//status?fieldSelector=metadata.name=p';
  expect(await app.call('GET', path, undefined, AS_ANN)).toMatchObject({
    status: 400,
    body: { message: 'name must be provided' },
  });
});

test('a watch of one custom object sends no others', async () => {
  const response = await app.fetch(new Request(`https://test${EXAMPLE}/watch/things/b`));
  const reader = response.body!.getReader();
  const [first] = new TextDecoder().decode((await reader.read()).value).split('\n');
  await reader.cancel();
  expect(JSON.parse(first!)).toMatchObject({ type: 'ADDED', object: { metadata: { name: 'b' } } });
});

test('a selector cannot name another object than the path of a watch', async () => {
  const path = `${EXAMPLE}/watch/namespaces/own/things/a?fieldSelector=metadata.name`;
  expect(await statusOf('GET', `${path}=a`)).toBe(200);
  expect(await statusOf('GET', `${path}=b`)).toBe(400);
});
