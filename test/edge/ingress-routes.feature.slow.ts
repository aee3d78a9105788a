/** What charts ask of an Ingress: protections, affinity, HTTPS to the pod, redirects, and their own address. */

import { once } from 'node:events';
import type { RequestListener } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { namespaceHashOf } from '../../src/apiserver/config/ingress-names.ts';
import { INGRESS_LINKS_PATH, INGRESS_NAMES_PATH, type IngressLinks } from '../../src/machinery/meta/ingress.ts';
import { INGRESS_PROBES_PATH, type Probes, WEBHOOK_PROBES_PATH } from '../../src/machinery/meta/probes.ts';
import { buildCommand, gunwale, startAgent } from '../support/agents.ts';
import { authority } from '../support/authority.ts';
import {
  backend,
  createIngress,
  createPod,
  createService,
  createSlice,
  type Echo,
  endpointOf,
  INGRESSES,
  nginxAnnotations,
  POD_ADDRESS,
  startPod,
  urlsOf,
  Visitor,
} from '../support/ingress.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { MEMORY_BOUND, peakLiveMemory } from './rig/support/memory.ts';
import { clusterClient, createCluster, type RigCluster } from './rig/support/tenants.ts';

const SOON = { timeout: 20_000, interval: 200 };
const resources = new AsyncDisposableStack();
let rig: Rig;
let visitor: Visitor;
let shop: RigCluster;
let pods: Awaited<ReturnType<typeof startPod>>[];

const handlers: Record<string, RequestListener> = {
  '/respond': (request, response) => response.writeHead(302, JSON.parse(String(request.headers.wanted))).end(),
};
const rule = (host: string, path = '/') => ({
  host,
  http: { paths: [{ path, pathType: 'Prefix', backend: backend('web') }] },
});
const echo = async (...args: Parameters<Visitor['visit']>): Promise<Echo> => (await visitor.visit(...args)).json();
const command = async (...args: string[]) => (await gunwale(rig, 'cluster', ...args)).stdout.trim();
const podsOf = async (url: string, headers = {}) =>
  new Set(await Promise.all(Array.from({ length: 30 }, async () => (await echo(url, { headers })).pod)));
/** An isolate sees a change within two seconds. */
const inForce = () => sleep(2_100);

beforeAll(async () => {
  buildCommand();
  rig = resources.adopt(await startRig({ rtt: 2, ingressDomain: 'ingress.localhost' }), (started) => started.stop());
  visitor = new Visitor(rig.ca);
  shop = await createCluster(rig, 'shop', { settings: { ingress: 'public' } });
  await startAgent(
    resources,
    (await gunwale(rig, 'node', 'token', 'shop', '--node=one')).stdout.trim().split(' ').slice(1),
  );
  pods = await Promise.all(
    ['web', 'web-b'].map((name) => startPod(resources, shop, { name, service: 'web', node: 'one', handlers })),
  );
});
afterAll(() => resources.disposeAsync());

test('a protection closes its paths under every name, and a warning, an event, the report and the page say so', async () => {
  const [open] = await createIngress(shop, 'open', { rules: [rule('a.example')] });
  const metadata = { name: 'admin', annotations: nginxAnnotations({ 'auth-type': 'basic' }) };
  const body = { metadata, spec: { ingressClassName: 'gunwale', rules: [rule('a.example', '/admin')] } };
  const warning = (await shop.fetch(INGRESSES, { body })).headers.get('warning')!;
  const [admin] = await urlsOf(shop, 'admin');
  const message: string = JSON.parse(warning.replace('299 - ', ''));
  expect(message).toMatch(/auth-type" restricts access.*serve-unprotected/);
  expect(await shop.json('/api/v1/namespaces/default/events')).toMatchObject({ items: [{ type: 'Warning', message }] });
  expect(await command('check', 'shop')).toContain(
    `Warning: Ingress default/admin\n  ProtectionNotEnforced: ${message}\n`,
  );
  await inForce();
  for (const url of [admin!, `${admin}admin`, `${open}admin/users`, `${open}/%61dmin`])
    expect(await visitor.page(url)).toMatch(/^403 This Ingress is not served, because the annotation ".*auth-type"/);
  // The report has requested only the open path.
  const seen = pods.flatMap(({ requests }) => requests.map(({ url, headers }) => `${url} ${headers['user-agent']}`));
  expect([...new Set(seen)]).toEqual(['/ gunwale-probe']);
  expect((await echo(`${open}other`)).url).toBe('/other');
  const annotations = { 'gunwale.dev/serve-unprotected': 'true' };
  const patched = await shop.fetch(`${INGRESSES}/admin`, { method: 'PATCH', body: { metadata: { annotations } } });
  expect(patched.headers.get('warning')).toContain('served without it');
  await inForce();
  expect((await echo(`${admin}/admin`)).url).toBe('/admin');
});

test('a rewrite that would expand to 15 MB is refused, also many times at once', async () => {
  const rules = [{ http: { paths: [{ path: '/(.*)', pathType: 'ImplementationSpecific', backend: backend('web') }] } }];
  const [url] = await createIngress(shop, 'large', { rules }, { 'rewrite-target': '$1'.repeat(1_023) });
  const visitAll = () => Promise.all(Array.from({ length: 20 }, () => visitor.page(url + '%ff'.repeat(5_000))));
  const { result: pages, peak } = await peakLiveMemory(rig, visitAll, 20);
  expect(peak).toBeLessThan(MEMORY_BOUND);
  expect([...new Set(pages)]).toEqual([expect.stringMatching(/^414 The annotation "rewrite-target"/)]);
  expect((await echo(`${url}a`)).url).toBe(`/${'a'.repeat(1_023)}`);
  await shop.json(`${INGRESSES}/large`, { method: 'DELETE' });
});

test('the report names a missing Service and port, and another class', async () => {
  await createIngress(shop, 'typo', {
    defaultBackend: backend('wbe'),
    rules: [{ http: { paths: [{ pathType: 'ImplementationSpecific', backend: backend('web', 81) }] } }],
  });
  const body = { metadata: { name: 'foreign' }, spec: { ingressClassName: 'nginx', rules: [rule('b.example')] } };
  expect((await shop.fetch(INGRESSES, { body })).headers.get('warning')).toContain('its class is');
  const { warnings } = JSON.parse(await command('check', 'shop', '-o', 'json'));
  const reasons = warnings.map(({ name, reason }: Record<string, string>) => `${name} ${reason}`);
  expect(reasons).toEqual(expect.arrayContaining(['foreign OtherClass', 'typo PortNotFound', 'typo ServiceNotFound']));
});

test('a cookie keeps requests and WebSockets on one pod, until that is gone', async () => {
  const [url] = await createIngress(shop, 'sticky', { defaultBackend: backend('web') }, { affinity: 'cookie' });
  expect((await podsOf(url)).size).toBe(2);
  const first = await visitor.visit(url);
  const [own, other] = first.json().pod === 'web' ? pods : pods.toReversed();
  expect(first.headers['set-cookie']).toEqual([
    expect.stringMatching(/^INGRESSCOOKIE=\w+; Path=\/; Secure; HttpOnly$/),
  ]);
  const headers = { cookie: first.headers['set-cookie']![0]!.split(';')[0]! };
  const before = other!.requests.length;
  await podsOf(url, headers);
  for (let i = 0; i < 10; i++)
    await once(
      resources.adopt(visitor.webSocket(url, [], headers), (one) => one.terminate()),
      'open',
    );
  // As if the pod had just closed an idle connection.
  own!.server.prependOnceListener('request', ({ socket }) => socket.destroy());
  expect((await visitor.visit(url, { headers })).headers['set-cookie']).toBeUndefined();
  expect(other!.requests).toHaveLength(before);
  await own!.setReady(false).then(inForce);
  const moved = await visitor.visit(url, { headers });
  await own!.setReady(true).then(inForce);
  const cookie = moved.headers['set-cookie']![0]!.split(';')[0]!;
  expect([...(await podsOf(url, { cookie }))]).toEqual([moved.json().pod]);
  expect(moved.json().pod).not.toBe(first.json().pod);
});

test("a Service's affinity by address is honored", async () => {
  const patch = (sessionAffinity: string) =>
    shop.json('/api/v1/namespaces/default/services/web', { method: 'PATCH', body: { spec: { sessionAffinity } } });
  await patch('ClientIP');
  onTestFinished(async () => void (await patch('None')));
  expect((await podsOf((await createIngress(shop, 'by-address', { defaultBackend: backend('web') }))[0])).size).toBe(1);
});

test('backend-protocol selects HTTPS', async () => {
  const server = createServer(await (await authority('pod')).issue(['pod']), (_, response) => response.end('secure'));
  resources.defer(() => server.close().closeAllConnections());
  await once(server.listen(0, POD_ADDRESS), 'listening');
  await Promise.all([createPod(shop, 'secure', 'one'), createService(shop, 'secure')]);
  await createSlice(shop, 'secure', 'secure', (server.address() as AddressInfo).port, [endpointOf('secure')]);
  const [url] = await createIngress(
    shop,
    'secure',
    { defaultBackend: backend('secure') },
    { 'backend-protocol': 'HTTPS' },
  );
  expect(await visitor.page(url)).toBe('200 secure');
});

test('a probe of an Ingress tells a pod that responds from one that has stopped listening', async () => {
  const pod = await startPod(resources, shop, { name: 'probed', node: 'one' });
  const [url] = await createIngress(shop, 'probed', { defaultBackend: backend('probed') });
  const probe = async () => (await shop.json<Probes>(`${INGRESS_PROBES_PATH}?namespace=default&name=probed`)).probes;
  expect(await probe()).toEqual([{ service: 'probed', url: new URL(url).href, status: 200 }]);
  expect(pod.requests.map(({ headers }) => [headers['user-agent'], headers.authorization])).toEqual([
    ['gunwale-probe', undefined],
  ]);
  pod.server.close().closeAllConnections();
  expect(await probe()).toMatchObject([{ status: 502, message: expect.stringContaining('connection refused') }]);
});

test('a probe of a webhook verifies its certificate, as a call does', async () => {
  const [own, other] = [await authority('hooks'), await authority('other')];
  const server = createServer(await own.issue(['hooks.default.svc']), (_, response) => response.writeHead(400).end());
  resources.defer(() => server.close().closeAllConnections());
  await once(server.listen(0, POD_ADDRESS), 'listening');
  expect((await gunwale(rig, 'node', 'update', 'shop', 'one', '--service-traffic')).code).toBe(0);
  await Promise.all([createPod(shop, 'hooks', 'one'), createService(shop, 'hooks')]);
  await createSlice(shop, 'hooks', 'hooks', (server.address() as AddressInfo).port, [endpointOf('hooks')]);
  const webhooks = Object.entries({ own, other }).map(([name, { certificate }]) => ({
    name: `${name}.example.com`,
    clientConfig: { service: { namespace: 'default', name: 'hooks', port: 80 }, caBundle: btoa(certificate) },
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
  }));
  const body = { metadata: { name: 'hooks' }, webhooks };
  await shop.json('/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations', { body });
  const path = `${WEBHOOK_PROBES_PATH}?kind=ValidatingWebhookConfiguration&name=hooks`;
  const probe = async (name: string) => (await shop.json<Probes>(`${path}&webhook=${name}.example.com`)).probes;
  expect(await probe('own')).toEqual([{ service: 'hooks', url: 'https://hooks.default.svc:80/', status: 417 }]);
  expect(await probe('other')).toMatchObject([{ status: 502, message: expect.stringContaining('x509') }]);
});

test("redirects stay on the Ingress's names", async () => {
  const annotations = {
    'app-root': '/start',
    'proxy-redirect-from': 'http://internal/',
    'proxy-redirect-to': '/app/',
    'x-forwarded-prefix': '/app',
  };
  const [first, second] = await createIngress(
    shop,
    'two',
    { rules: [rule('shop.example'), rule('login.example')] },
    annotations,
  );
  const respond = async (wanted: object) =>
    (await visitor.visit(`${first}respond`, { headers: { wanted: JSON.stringify(wanted) } })).headers;
  const given = [
    'https://LOGIN.example/a/../b?c',
    '//login.example:8443',
    `http://${new URL(second!).hostname}/`,
    'http://internal/x',
  ];
  const kept = await Promise.all(given.map(async (location) => (await respond({ location })).location));
  expect(kept).toEqual([`${second}a/../b?c`, second, second, '/app/x']);
  for (const location of [
    'https://login.example.org/',
    'https://login.example@other.example/',
    'https://unserved.example/',
  ])
    expect((await respond({ location })).location).toBe(location);
  expect((await respond({ refresh: '0; url=https://login.example/' })).refresh).toBe(`0; url=${second}`);
  expect((await visitor.visit(first)).headers.location).toBe(`${first}start`);
  expect((await echo(`${first}x`)).headers['x-forwarded-prefix']).toBe('/app');
});

test('a name is known before its Ingress exists, and stays when a rule has it as its host', async () => {
  const names = (await command('hostname', 'shop', 'told', '--host=a.test', '--host=b.test')).split('\n');
  const urls = await createIngress(shop, 'told', { rules: [rule('a.test'), rule(names[1]!)] });
  expect(urls.map((url) => new URL(url).hostname)).toEqual(names);
  expect(`${await command('hostname', 'shop', 'told', '--url')}\n`.replaceAll('\n', '/ ')).toBe(`${urls.join(' ')} `);
  await shop.json(`${INGRESSES}/told`, { method: 'PATCH', body: { spec: { rules: names.map((name) => rule(name)) } } });
  await inForce();
  expect(await urlsOf(shop, 'told')).toEqual(urls);
  for (const url of urls) expect((await echo(url)).headers.host).toBe(new URL(url).host);
  expect(await createIngress(shop, 'thief', { rules: [rule(names[0]!)] })).not.toContain(urls[0]);
  const ask = (query: string, client = shop as Pick<RigCluster, 'fetch'>) =>
    client.fetch(`${INGRESS_NAMES_PATH}?${query}`).then(({ status }) => status);
  expect([
    await ask('namespace=default&name=A'),
    await ask('namespace=default&name=a', clusterClient(rig, 'shop', null)),
  ]).toEqual([400, 403]);
});

test('a namespace with the same hash cannot take a name', async () => {
  const hash = namespaceHashOf(shop.uid, 'default');
  let number = 0;
  while (namespaceHashOf(shop.uid, `n${number}`) !== hash) number++;
  await shop.json('/api/v1/namespaces', { body: { metadata: { name: `n${number}` } } });
  async function contest(name: string, ...flags: string[]): Promise<string> {
    const rules = [rule(await command('hostname', 'shop', name, ...flags))];
    const body = { metadata: { name }, spec: { ingressClassName: 'gunwale', rules } };
    await shop.json(INGRESSES.replace('default', `n${number}`), { body });
    const [url] = await createIngress(shop, name, { rules });
    return inForce().then(() => visitor.page(url));
  }
  expect([await contest('plain'), await contest('hosted', '--host=a.test')]).toEqual([
    expect.stringMatching(/^200/),
    expect.stringMatching(/^409/),
  ]);
});

test('a link opens a shared name and a protected Ingress, and ends with its namespace', async () => {
  const team = await createCluster(rig, 'team', { settings: { ingress: 'private' } });
  async function install(): Promise<string> {
    await team.json('/api/v1/namespaces', { body: { metadata: { name: 'preview' } } });
    const metadata = { name: 'web', annotations: nginxAnnotations({ 'auth-type': 'basic' }) };
    await team.json(INGRESSES.replace('default', 'preview'), {
      body: { metadata, spec: { ingressClassName: 'gunwale', rules: [rule('a.example')] } },
    });
    return (await team.json<IngressLinks>(INGRESS_LINKS_PATH, { body: { namespace: 'preview', name: 'web' } }))
      .links[0]!.url;
  }
  const link = await install();
  const long = ['first', 'second'].map((end) => `${'a'.repeat(24)}-${end}`);
  const rules = [rule(await command('hostname', 'team', long[1]!, '--host=a.test'))];
  for (const name of long) await createIngress(team, name, { rules });
  for (const name of long) expect((await visitor.visit(await command('link', 'team', name))).status).toBe(307);
  const pageWith = (given: string) =>
    visitor.page(link.split('?')[0]!, { headers: { cookie: `__Host-${given.split('?')[1]}` } });
  expect(await pageWith(link)).toBe('503 The Service "web" does not exist.');
  await team.json('/api/v1/namespaces/preview', { method: 'DELETE' });
  await expect.poll(async () => (await team.fetch('/api/v1/namespaces/preview')).status, SOON).toBe(404);
  const again = await install();
  await inForce();
  expect([await pageWith(link), await pageWith(again)]).toEqual([
    expect.stringMatching(/^403/),
    expect.stringMatching(/^503/),
  ]);
});
