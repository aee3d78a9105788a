import { gunzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { testApp } from '../../../support/app.ts';
import { ask, customRows, deps } from '../discovery/support.ts';

const MAPS = '/api/v1/namespaces/default/configmaps';
const GZIP = { 'accept-encoding': 'gzip' };
const app = await testApp();
await app.call('POST', MAPS, { metadata: { name: 'large' }, data: { a: 'x'.repeat(200_000) } });

async function get(path: string, headers: Record<string, string>) {
  const response = await app.fetch(new Request(`https://test${path}`, { headers }));
  return { status: response.status, headers: response.headers, body: Buffer.from(await response.arrayBuffer()) };
}

// As kube-apiserver 1.36.3 responds.
it.each([
  ['gzip', true, true, true],
  ['br, gzip', true, true, true],
  ['gzip;q=0', false, false, false],
  ['gzip;q=0.5', false, true, true],
  ['GZIP', false, true, false],
  ['gzip, identity', true, true, false],
  ['*', false, false, false],
  ['x-gzip', false, false, false],
])('Accept-Encoding %s compresses objects: %s, OpenAPI: %s, metrics: %s', async (accepted, ...expected) => {
  const responses = await Promise.all(
    [`${MAPS}/large`, '/openapi/v2', '/metrics'].map((path) => get(path, { 'accept-encoding': accepted })),
  );
  expect(responses.map(({ headers }) => headers.get('content-encoding') === 'gzip')).toEqual(expected);
});

it.each([
  ['/openapi/v2', 'application/json'],
  ['/openapi/v2', 'application/com.github.proto-openapi.spec.v2@v1.0+protobuf'],
  ['/openapi/v3/apis/apps/v1', 'application/json'],
])('%s as %s has one content and ETag in both encodings', async (path, accept) => {
  const [packed, plain] = [await get(path, { accept, ...GZIP }), await get(path, { accept })];
  const etag = plain.headers.get('etag')!;
  expect(gunzipSync(packed.body).equals(plain.body)).toBe(true);
  expect(packed.headers.get('etag')).toBe(etag);
  expect(packed.headers.get('vary')?.split(', ').sort()).toEqual(['Accept', 'Accept-Encoding']);
  for (const tag of [etag, `"old", W/${etag}`]) {
    const { status, headers } = await get(path, { accept, ...GZIP, 'if-none-match': tag });
    expect([status, headers.get('content-encoding')]).toEqual([304, null]);
  }
});

it('compresses discovery only when it is large', async () => {
  const request = { accept: 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList', headers: GZIP };
  expect((await ask('/apis', request))?.headers.get('content-encoding')).toBeNull();
  const groups = await Promise.all(Array.from({ length: 150 }, (_, i) => customRows(`g${i}.test`)));
  const large = await ask('/apis', request, deps({ custom: new Map(groups.flatMap((rows) => [...rows])) }));
  expect(gunzipSync(await large!.arrayBuffer()).toString()).toContain('g149.test');
});

it.each([`${MAPS}/large`, '/openapi/v2', '/metrics'])('%s is plain if only the edge accepts gzip', async (path) => {
  const request = new Request(`https://test${path}`, { headers: GZIP });
  const response = await app.fetch(Object.assign(request, { cf: { clientAcceptEncoding: '' } }));
  expect(await response.text()).toMatch(/^[{#]/);
});
