import { expect, test } from 'vitest';
import { OutboundError, type OutboundRequest } from '../../../../src/apiserver/outbound/index.ts';
import { testApp } from '../../../support/app.ts';

const GROUP = 'flowers.example.com';
const DISCOVERY = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
const CURRENT = [{ version: 'v1', freshness: 'Current', resources: [{ resource: 'flowers' }] }];
const STALE = [{ version: 'v1', freshness: 'Stale' }];

/** An app with an APIService that has not passed its availability check. */
async function unavailable(respond: (path: string) => Response) {
  const sent: OutboundRequest[] = [];
  const clock = { now: Date.now() };
  const outbound = async (request: OutboundRequest): Promise<Response> => {
    sent.push(request);
    return respond(new URL(request.url).pathname);
  };
  const settings = { serviceRoutes: { 'default/garden': '10.2.0.7:8443' } };
  const { call } = await testApp([], outbound, settings, { now: () => new Date(clock.now) });
  const service = { namespace: 'default', name: 'garden' };
  await call('POST', '/apis/apiregistration.k8s.io/v1/apiservices', {
    metadata: { name: `v1.${GROUP}` },
    spec: { group: GROUP, version: 'v1', groupPriorityMinimum: 2000, versionPriority: 10, service },
  });
  const versions = async (): Promise<unknown> => {
    const { body } = await call('GET', '/apis', undefined, { accept: DISCOVERY });
    return body.items.find(({ metadata }: { metadata: { name: string } }) => metadata.name === GROUP).versions;
  };
  return { call, sent, clock, versions };
}

const aggregated = (): Response =>
  Response.json(
    { items: [{ metadata: { name: GROUP }, versions: CURRENT }] },
    { headers: { 'content-type': DISCOVERY } },
  );
const legacy = (path: string): Response =>
  path === '/apis' ? new Response('', { status: 404 }) : Response.json({ resources: [{ name: 'flowers' }] });

test.each([aggregated, legacy])('an unavailable server is asked for discovery only: %o', async (respond) => {
  const { call, sent, versions } = await unavailable(respond);
  expect(await versions()).toMatchObject(CURRENT);
  sent.length = 0;
  expect((await call('GET', `/apis/${GROUP}/v1/flowers`)).status).toBe(503);
  expect((await call('GET', '/openapi/v3')).status).toBe(200);
  expect(sent).toEqual([]);
});

test('one that does not respond delays discovery by a second, once a minute', async () => {
  const { sent, clock, versions } = await unavailable(() => {
    throw new OutboundError({ method: 'GET', url: 'https://10.2.0.7:8443/apis' }, 'i/o timeout');
  });
  for (const calls of [1, 1, 2]) {
    expect(await versions()).toEqual(STALE);
    expect(sent.map((request) => request.timeoutMilliseconds)).toEqual(Array(calls).fill(1_000));
    clock.now += 31_000;
  }
});

test('a server error is retried after five seconds', async () => {
  let respond = (): Response => new Response('', { status: 503 });
  const { clock, versions } = await unavailable(() => respond());
  expect(await versions()).toEqual(STALE);
  respond = aggregated;
  clock.now += 5_001;
  expect(await versions()).toMatchObject(CURRENT);
});
