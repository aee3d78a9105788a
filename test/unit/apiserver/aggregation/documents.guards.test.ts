/** The documents of aggregated API servers are cached, here and by clients. */
import { expect, it } from 'vitest';
import type { Outbound } from '../../../../src/apiserver/outbound/index.ts';
import { type TestApp, testApp } from '../../../support/app.ts';

const API_SERVICES = '/apis/apiregistration.k8s.io/v1/apiservices';
const GROUP = 'flowers.example.com';
const DISCOVERY = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
const MERGE = { 'content-type': 'application/merge-patch+json' };
const ROUTES = { 'default/roses': 'roses.test:443', 'default/tulips': 'tulips.test:443' };

/** Each server lists one resource, named as its host. All use the same entity tag, as two versions of a program may. */
const servers: Outbound = async ({ url, headers }) => {
  const { hostname, pathname } = new URL(url);
  if (pathname === '/openapi/v2')
    return Response.json({ paths: { [`/apis/${GROUP}/v1/flowers`]: {}, [`/apis/${GROUP}/v2/flowers`]: {} } });
  if (headers?.['if-none-match'] === '"1"') return new Response(null, { status: 304 });
  const resources = [{ resource: hostname.replace('.test', '') }];
  const items = [{ metadata: { name: GROUP }, versions: ['v1', 'v2'].map((version) => ({ version, resources })) }];
  return Response.json({ items }, { headers: { 'content-type': DISCOVERY, etag: '"1"' } });
};

async function register({ call }: TestApp, version: string, service: string): Promise<void> {
  const name = `${version}.${GROUP}`;
  const priorities = { groupPriorityMinimum: 2000, versionPriority: 10 };
  const spec = { group: GROUP, version, ...priorities, service: { namespace: 'default', name: service } };
  await call('POST', API_SERVICES, { metadata: { name }, spec: { ...spec, insecureSkipTLSVerify: true } });
  const status = { conditions: [{ type: 'Available', status: 'True', reason: 'Passed' }] };
  expect((await call('PATCH', `${API_SERVICES}/${name}/status`, { status }, MERGE)).status).toBe(200);
}

async function resourcesOf({ call }: TestApp): Promise<string[]> {
  const { body } = await call('GET', '/apis', undefined, { accept: DISCOVERY });
  const { versions } = body.items.find(({ metadata }: { metadata: { name: string } }) => metadata.name === GROUP);
  return versions.map(({ resources }: { resources: { resource: string }[] }) => resources[0]!.resource);
}

it('an APIService that moves to another Service lists the resources of that one', async () => {
  const app = await testApp([], servers, { serviceRoutes: ROUTES });
  await register(app, 'v1', 'roses');
  expect(await resourcesOf(app)).toEqual(['roses']);
  await app.call('PATCH', `${API_SERVICES}/v1.${GROUP}`, { spec: { service: { name: 'tulips' } } }, MERGE);
  expect(await resourcesOf(app)).toEqual(['tulips']);
});

it('the document of an unchanged APIService is revalidated after a minute', async () => {
  let now = 0;
  const statuses: number[] = [];
  const outbound: Outbound = async (request) => {
    const response = await servers(request);
    statuses.push(response.status);
    return response;
  };
  const app = await testApp([], outbound, { serviceRoutes: ROUTES }, { now: () => new Date(now) });
  await register(app, 'v1', 'roses');
  for (now of [0, 59_000, 61_000]) expect(await resourcesOf(app)).toEqual(['roses']);
  expect(statuses).toEqual([200, 304]);
});

it('the entity tag of OpenAPI 2 follows the group versions that are taken from a server', async () => {
  const app = await testApp([], servers, { serviceRoutes: ROUTES });
  // A request that matches any tag gets no body, which would take seconds to encode.
  const tag = async (): Promise<string | null> =>
    (await app.call('GET', '/openapi/v2', undefined, { 'if-none-match': '*' })).headers.get('etag');
  await register(app, 'v1', 'roses');
  const first = await tag();
  expect(await tag()).toBe(first);
  await app.call('DELETE', `${API_SERVICES}/v1.${GROUP}`);
  await register(app, 'v2', 'roses');
  expect(await tag()).not.toBe(first);
});
