import { expect, test, vi } from 'vitest';
import { ROUTE_REPORT_PATH } from '../../../../../src/machinery/meta/gateway.ts';
import { INGRESS_LINKS_PATH } from '../../../../../src/machinery/meta/ingress.ts';
import { INGRESS_PROBES_PATH } from '../../../../../src/machinery/meta/probes.ts';
import { ADMITS_ALL, gatewayPath, listener, on, RouteEdge, ruleOf, to } from '../../../../support/http-routes.ts';
import { rule, useHeldClock } from '../../../../support/memory-edge.ts';

useHeldClock();

const cookieOf = (token: string, more: object = {}) => ({
  headers: { cookie: `__Host-gunwale-link=${token}`, ...more },
});
const AS_ANN = { 'impersonate-user': 'ann', 'content-type': 'application/json' };

async function permit(routes: RouteEdge, verb: string, resource: string): Promise<void> {
  const [rbac, metadata] = [
    '/apis/rbac.authorization.k8s.io/v1/namespaces/default',
    { name: `${verb}-${resource.replace('/', '-')}` },
  ];
  await routes.edge.call('POST', `${rbac}/roles`, {
    metadata,
    rules: [{ apiGroups: ['*'], resources: [resource], verbs: [verb] }],
  });
  await routes.edge.call('POST', `${rbac}/rolebindings`, {
    metadata,
    roleRef: { kind: 'Role', ...metadata },
    subjects: [{ kind: 'User', name: 'ann' }],
  });
}

test('an Ingress, a route and a Gateway of one name share neither a URL nor a link', async () => {
  const routes = await RouteEdge.start('private');
  const all = [await routes.edge.ingress('web'), await routes.route('web'), await routes.gateway('web')];
  await routes.route('behind', { parentRefs: [{ name: 'web' }] });
  const results = [];
  for (const kind of ['Ingress', 'HTTPRoute', 'Gateway']) {
    const options = cookieOf(await routes.link('web', kind));
    for (const { url } of all) results.push(await routes.reached(url, options));
  }
  expect(results).toEqual(['web', 403, 403, 403, 'web', 403, 403, 403, 'web']);
});

test('a Service of another namespace needs a grant, and nothing reveals it before', async () => {
  const routes = await RouteEdge.start();
  await routes.edge.namespace('team');
  await routes.services('team/api');
  using list = vi.spyOn(routes.edge.app.keyspace, 'list');
  const foreign = (name: string) => ({ matches: [on(`/${name}`)], backendRefs: [to(name, { namespace: 'team' })] });
  const { url, warnings } = await routes.route('web', {
    rules: [foreign('api'), foreign('absent'), foreign('web'), ruleOf('/slash', 'team/api')],
  });
  const pages = [await routes.edge.page(`${url}/api`), await routes.edge.page(`${url}/absent`)];
  expect([pages[0]!.replace('api', 'absent'), pages[1]!.slice(0, 21)]).toEqual([pages[1], '500 No ReferenceGrant']);
  expect(warnings).not.toContain('does not exist');
  expect(
    list.mock.calls.filter(([{ prefix }]) => prefix.endsWith('/team/') && !prefix.includes('referencegrants')),
  ).toEqual([]);
  const grants = gatewayPath('referencegrants', 'team');
  for (const [from, target] of [[{ namespace: 'other' }], [{ kind: 'Gateway' }], [{}, { kind: 'Secret' }]]) {
    await routes.grant('team', from, target);
    expect(await routes.reached(`${url}/api`)).toBe(500);
    await routes.edge.call('DELETE', grants);
  }
  await routes.grant('team', {}, { name: 'api' });
  expect(await routes.reachedAll(url, '/api', '/web', '/slash')).toEqual(['team/api', 500, 500]);
  await routes.edge.call('DELETE', grants);
  expect(await routes.reached(`${url}/api`)).toBe(500);
});

test("a route cannot waive the protection of another namespace's Service", async () => {
  const routes = await RouteEdge.start();
  await routes.edge.namespace('team');
  await routes.grant('team');
  const [annotations, service] = [{ 'gunwale.dev/serve-unprotected': 'true' }, '/api/v1/namespaces/team/services/web'];
  await routes.edge.call('PATCH', service, { metadata: { annotations: { 'konghq.com/plugins': 'auth' } } });
  const { url } = await routes.route('web', {
    annotations,
    rules: [{ backendRefs: [to('web', { namespace: 'team' })] }],
  });
  expect(await routes.reached(url)).toBe(403);
  await routes.edge.call('PATCH', service, { metadata: { annotations } });
  expect(await routes.reached(url)).toBe('web');
});

test('an endpoint cannot name a pod of another namespace', async () => {
  const routes = await RouteEdge.start();
  await routes.edge.namespace('team');
  await routes.services('team/api');
  const endpoints = [{ addresses: ['10.2.0.1'], targetRef: { kind: 'Pod', namespace: 'default', name: 'team/api' } }];
  await routes.edge.call('PATCH', '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/web', { endpoints });
  expect(await routes.reached((await routes.route('web')).url)).toBe(503);
});

test('a listener admits only the namespaces that it selects', async () => {
  const routes = await RouteEdge.start();
  await routes.edge.namespace('team');
  const allowedRoutes = { namespaces: { from: 'Selector', selector: { matchLabels: { shared: 'yes' } } } };
  const [same, selecting] = [
    await routes.gateway('same'),
    await routes.gateway('selecting', { listeners: [listener('http', { allowedRoutes })] }),
  ];
  const parentRefs = ['same', 'selecting', 'gunwale'].map((name) => ({ name, namespace: 'default' }));
  expect((await routes.route('web', { namespace: 'team', parentRefs })).url).toBe('');
  for (const [shared, expected] of [
    ['no', 404],
    ['yes', 'web'],
    [null, 404],
  ]) {
    await routes.edge.call('PATCH', '/api/v1/namespaces/team', { metadata: { labels: { shared } } });
    expect([await routes.reached(same.url), await routes.reached(selecting.url)]).toEqual([404, expected]);
  }
});

test("a shared Gateway opens only to a link whose maker may reach every namespace's Services", async () => {
  const routes = await RouteEdge.start('private');
  await permit(routes, 'create', 'services/proxy');
  const { url } = await routes.gateway('own');
  await routes.route('web', { parentRefs: [{ name: 'own' }] });
  const linkOfAnn = () =>
    routes.edge.app.call('POST', INGRESS_LINKS_PATH, { kind: 'HTTPRoute', namespace: 'default', name: 'web' }, AS_ANN);
  const early = cookieOf((await linkOfAnn()).body.links[0].url.split('=')[1]);
  expect(await routes.reached(url, early)).toBe('web');
  await routes.edge.call('PATCH', `${gatewayPath('gateways')}/own`, {
    spec: { listeners: [listener('http', ADMITS_ALL)] },
  });
  await routes.edge.ingress('own', { rules: [rule(new URL(url).host, '/')] });
  const claiming = cookieOf(await routes.edge.link('own'));
  expect([await routes.reached(url, early), await routes.reached(url, claiming), (await linkOfAnn()).status]).toEqual([
    403, 403, 403,
  ]);
  expect(await routes.reached(url, cookieOf(await routes.link('web')))).toBe('web');
});

test("a page of a shared Gateway cannot use a visitor's link to the Gateway's namespace, nor learn its names", async () => {
  const routes = await RouteEdge.start('private');
  const [own, sibling] = [await routes.route('web', { hostnames: ['web.test'] }), await routes.route('sibling')];
  const shared = await routes.gateway('shared', { listeners: [listener('http', ADMITS_ALL)] });
  const token = await routes.link('web');
  const from = ({ url }: { url: string }) =>
    routes.reached(own.url, cookieOf(token, { origin: url, 'sec-fetch-site': 'same-site' }));
  expect([await from(sibling), await from(shared)]).toEqual(['web', 403]);
  await routes.route('away', {
    parentRefs: [{ name: 'shared' }],
    rules: [{ filters: [{ type: 'RequestRedirect', requestRedirect: { hostname: 'web.test' } }] }],
  });
  const { headers } = await routes.edge.visit(shared.url, cookieOf(await routes.link('away')));
  expect(headers.get('location')).toBe('https://web.test/');
});

test('matches see no credential of the edge, and a removed header goes in every spelling', async () => {
  const routes = await RouteEdge.start('private');
  await routes.services('spy');
  const spying = (name: string) =>
    ruleOf(on('/', { headers: [{ type: 'RegularExpression', name, value: '.*eyJ.*' }] }), 'spy');
  const filters = [
    {
      type: 'RequestHeaderModifier',
      requestHeaderModifier: { remove: ['X-User'], set: [{ name: 'X-Role', value: 'guest' }] },
    },
  ];
  const { url } = await routes.route('web', {
    rules: [ruleOf('/', 'web', { filters }), ...['cookie', 'referer', 'cf-access-jwt-assertion'].map(spying)],
  });
  const token = await routes.link('web');
  const sent = {
    referer: `${url}/?gunwale-link=${token}`,
    'cf-access-jwt-assertion': token,
    x_user: 'admin',
    'x.role': 'admin',
  };
  expect(await routes.reached(url, cookieOf(token, sent))).toBe('web');
  expect(JSON.stringify(routes.edge.deliveries)).not.toMatch(/admin|eyJ/);
  expect(await routes.reached(url, { headers: { cookie: `__Host-gunwale-link=${token}; own=eyJ` } })).toBe('spy');
});

test("a response filter cannot replace the link or make a private response public, also on the edge's own redirect", async () => {
  const routes = await RouteEdge.start('private');
  const set = [
    { name: 'Cache-Control', value: 'public, s-maxage=60' },
    { name: 'CDN-Cache-Control', value: 'max-age=60' },
    { name: 'Set-Cookie', value: '__Host-gunwale-link=x; Path=/' },
  ];
  const filter = {
    type: 'ResponseHeaderModifier',
    responseHeaderModifier: { set, add: [{ name: 'Set-Cookie', value: 'a=b; Domain=apps.example' }] },
  };
  const redirect = { type: 'RequestRedirect', requestRedirect: { hostname: 'example.org' } };
  const cors = { type: 'CORS', cors: { allowOrigins: ['*'], allowCredentials: true } };
  const { url } = await routes.route('web', {
    rules: [ruleOf('/', 'web', { filters: [filter, cors] }), { matches: [on('/away')], filters: [filter, redirect] }],
  });
  const token = await routes.link('web');
  for (const path of ['/', '/away']) {
    const { headers } = await routes.edge.visit(url + path, cookieOf(token));
    expect([headers.get('cache-control'), headers.get('cdn-cache-control'), headers.getSetCookie()]).toEqual([
      'private',
      null,
      ['a=b'],
    ]);
  }
  const foreign = { origin: 'https://evil.test', 'sec-fetch-site': 'cross-site' };
  const preflight = { method: 'OPTIONS', headers: { ...foreign, 'access-control-request-method': 'PUT' } };
  expect([await routes.reached(url, preflight), await routes.reached(url, cookieOf(token, foreign))]).toEqual([
    403, 403,
  ]);
});

test('the report and the probes show a caller only what it may read', async () => {
  const routes = await RouteEdge.start();
  await Promise.all([
    routes.gateway('own'),
    routes.route('web', { hostnames: ['a.test'], annotations: { 'konghq.com/plugins': 'auth' } }),
  ]);
  await routes.edge.ingress('closed', { rules: [rule('a.test', '/')] });
  const ask = (path: string) => routes.edge.app.call('GET', path, undefined, AS_ANN);
  const kinds = async () =>
    (await ask(`${ROUTE_REPORT_PATH}?namespace=default`)).body.entries?.map(({ kind }: { kind: string }) => kind);
  const probe = async () => (await ask(`${INGRESS_PROBES_PATH}?namespace=default&name=web&kind=HTTPRoute`)).status;
  await permit(routes, 'get', 'ingresses');
  const seen = [await kinds(), await probe()];
  for (const resource of ['httproutes', 'gateways', 'ingresses'])
    seen.push(await permit(routes, 'list', resource).then(kinds));
  await permit(routes, 'get', 'httproutes');
  expect([...seen, await probe()]).toEqual([
    undefined,
    403,
    ['HTTPRoute'],
    ['HTTPRoute', 'Gateway'],
    ['HTTPRoute', 'Gateway', 'Ingress'],
    200,
  ]);
});

test("a route's probes reach each of its weighted backends with a GET, and no other route's", async () => {
  const routes = await RouteEdge.start('private');
  await routes.services('canary', 'idle', 'beta', 'writer', 'hidden');
  await routes.route('older', { hostnames: ['a.test'], rules: [ruleOf('/taken', 'idle')] });
  const split = { backendRefs: [to('web', { weight: 999 }), to('canary'), to('idle', { weight: 0 })] };
  const beta = ruleOf(
    on('/b', { headers: [{ name: 'x-beta', value: '1' }], queryParams: [{ name: 'v', value: '2' }] }),
    'beta',
  );
  await routes.route('web', {
    hostnames: ['a.test'],
    rules: [split, beta, ruleOf(on('/', { method: 'POST' }), 'writer'), ruleOf('/taken', 'hidden')],
  });
  const { body } = await routes.edge.call('GET', `${INGRESS_PROBES_PATH}?namespace=default&name=web&kind=HTTPRoute`);
  expect(body.probes).toMatchObject(['web', 'canary', 'beta'].map((service) => ({ service, status: 200 })));
  expect(routes.edge.deliveries.map(({ method, path, address }) => `${method} ${path} ${address}`).sort()).toEqual([
    'GET / 10.1.0.7',
    'GET / 10.2.0.1',
    'GET /b?v=2 10.2.0.3',
  ]);
});

test('a selector that cannot be read admits no namespace', async () => {
  const routes = await RouteEdge.start();
  await routes.edge.namespace('team');
  const selectors = [{ matchLabel: { a: 'b' } }, { matchLabels: 'a=b' }, { matchLabels: { a: { toString: 1 } } }, {}];
  const listeners = selectors.map((selector, i) =>
    listener(`http${i}`, { hostname: `${i}.test`, allowedRoutes: { namespaces: { from: 'Selector', selector } } }),
  );
  await routes.gateway('own', { listeners: [...listeners, listener('odd', { port: { toString: 1 } })] });
  await routes.route('web', { namespace: 'team', parentRefs: [{ name: 'own', namespace: 'default' }] });
  expect((await routes.entry('web', 'team'))!.names.map(({ host }) => host)).toEqual(['3.test']);
});
