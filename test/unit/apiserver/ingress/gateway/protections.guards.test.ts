import { expect, test, vi } from 'vitest';
import { currentPolicy } from '../../../../../src/apiserver/policy/bundle.ts';
import type { TenantUid } from '../../../../../src/machinery/api/identity.ts';
import type { JsonObject } from '../../../../../src/machinery/api/object.ts';
import { GATEWAY_GROUP } from '../../../../../src/machinery/meta/gateway.ts';
import {
  ADMITS_ALL,
  EXTENSION,
  gatewayPath,
  listener,
  looseDefinition,
  on,
  RouteEdge,
  ruleOf,
  to,
} from '../../../../support/http-routes.ts';
import { rule, useHeldClock } from '../../../../support/memory-edge.ts';
import { viewOf } from '../../../../support/view.ts';

useHeldClock();

const HOST = 'shop.example.com';
const WAIVER = { 'gunwale.dev/serve-unprotected': 'true' };
const PLUGIN = { 'konghq.com/plugins': 'key-auth' };
const cookieOf = (token: string) => ({ headers: { cookie: `__Host-gunwale-link=${token}` } });
const target = (kind: string, name: string, more: JsonObject = {}) => ({
  group: kind === 'Service' ? '' : GATEWAY_GROUP,
  kind,
  name,
  ...more,
});

/** Like Envoy Gateway's, its CRD has no label that says it is a policy. */
async function definePolicy(routes: RouteEdge, kind = 'Rule') {
  const any = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };
  const list = { type: 'array', items: any };
  const spec = { type: 'object', properties: { targetRef: any, targetRefs: list, targetSelectors: list } };
  await routes.define(looseDefinition('example.com', kind, 'rules', { type: 'object', properties: { spec } }));
  const path = (namespace: string) => `/apis/example.com/v1/namespaces/${namespace}/rules`;
  let current: string | undefined;
  return async (given: JsonObject, namespace = 'default') => {
    if (current) await routes.edge.call('DELETE', current);
    await routes.edge.call('POST', path(namespace), {
      apiVersion: 'example.com/v1',
      kind,
      metadata: { name: 'auth' },
      spec: given,
    });
    current = `${path(namespace)}/auth`;
  };
}

test('an open route does not bypass a protected Ingress on its host', async () => {
  const routes = await RouteEdge.start();
  await routes.edge.ingress('admin', { annotations: { 'auth-type': 'basic' }, rules: [rule(HOST, '/admin')] });
  const rules = [
    ruleOf('/'),
    ruleOf(on('/admin', { method: 'GET' })),
    ruleOf('/admin.* RegularExpression'),
    ruleOf('/admin/logo.png Exact'),
  ];
  const { url, warnings } = await routes.route('open', { hostnames: [HOST], rules });
  expect(await routes.reachedAll(url, '/', '/admin', '/admin/users', '/admin;a', '/admin/logo.png')).toEqual([
    'web',
    403,
    403,
    403,
    'web',
  ]);
  expect(warnings).toContain('of the Ingress "admin" also holds for path "/admin"');
  await routes.edge.call('PATCH', `${gatewayPath('httproutes')}/open`, { spec: { rules: rules.slice(0, 2) } });
  expect(await routes.reached(`${url}/admin`)).toBe(403);
});

test('an open Ingress does not bypass a protected route on its host', async () => {
  const routes = await RouteEdge.start();
  await routes.route('admin', { hostnames: [HOST], annotations: PLUGIN, rules: [ruleOf('/admin')] });
  const { url, warnings } = await routes.edge.ingress('open', { rules: [rule(HOST, '/', '/admin')] });
  expect(await routes.reachedAll(url, '/', '/admin', '/admin/users')).toEqual(['web', 403, 403]);
  expect(warnings).toContain('of the HTTPRoute \\"admin\\" also holds for');
  expect((await routes.entry('open', 'default', 'Ingress'))!.problems).toMatchObject([
    { reason: 'ProtectionNotEnforced' },
  ]);
});

test('a refused rule keeps its requests, in any spelling, and no annotation or link opens it', async () => {
  const routes = await RouteEdge.start('private');
  const guarded = (match: string | JsonObject) => ruleOf(match, 'web', { filters: [EXTENSION] });
  const rules = [
    ruleOf('/'),
    guarded('/admin'),
    ruleOf('/admin/public'),
    guarded(on('/api', { method: 'POST' })),
    guarded('/db/.* RegularExpression'),
    ruleOf('/adm.*/x RegularExpression'),
  ];
  const { url, warnings } = await routes.route('web', { annotations: WAIVER, rules });
  const options = cookieOf(await routes.link('web'));
  const results = [];
  for (const path of [
    '/',
    '/admin',
    '/%61dmin/x',
    '//admin',
    '/admin;a',
    '/admin\\a',
    '/admin/x',
    '/db/%0a',
    '/admin/public',
    '/api',
    '/api;a',
  ])
    results.push(await routes.reached(url + path, options));
  expect(results).toEqual(['web', 500, 500, 500, 500, 500, 500, 500, 'web', 'web', 'web']);
  expect(await routes.reached(`${url}/api;a`, { ...options, method: 'POST' })).toBe(500);
  expect(warnings).toContain('rule 2 has a filter of the type "ExtensionRef", which is not supported');
});

test('a rule that the edge does not understand is refused, whatever its CRD lets through', async () => {
  const routes = await RouteEdge.start();
  const filter = (one: JsonObject) => ({ filters: [one] });
  const setting = (name: string, value = 'secret') =>
    filter({ type: 'RequestHeaderModifier', requestHeaderModifier: { set: [{ name, value }] } });
  const cases: [JsonObject, string][] = [
    [filter({ type: 'ExternalAuth', externalAuth: {} }), 'the type "ExternalAuth"'],
    [{ backendRefs: [to('web', filter(EXTENSION))] }, 'the type "ExtensionRef"'],
    [{ authorization: 'secret' }, 'the unknown field "authorization"'],
    [filter({ type: 'CORS', cors: { denyOrigins: ['secret'] } }), 'the unknown field "filters.cors.denyOrigins"'],
    [{ matches: [on('/admin', { cookies: [] })] }, 'the unknown field "matches.cookies"'],
    [{ matches: [on('/admin(?!/public) RegularExpression')] }, 'not in RE2 syntax'],
    [
      { matches: [on('/admin', { headers: [{ type: 'RegularExpression', name: 'a', value: 'x)|(y' }] })] },
      'not in RE2 syntax',
    ],
    [{ matches: [on('/admin Glob')] }, 'no valid value for "matches.path.type"'],
    [{ matches: [on('admin')] }, 'the invalid path "admin"'],
    [{ backendRefs: [to('web', { weight: -1 })] }, 'no valid value for "backendRefs.0.weight"'],
    [{ timeouts: { request: 'secret' } }, 'no valid value for "timeouts.request"'],
    [filter({ type: 'URLRewrite', urlRewrite: { hostname: '1.2.3.4.5' } }), '"filters.urlRewrite.hostname"'],
    [setting('x-user', 'secret\r\nx-admin: 1'), 'no valid value'],
    ...['Content-Length', 'transfer_encoding', 'Host', 'CF-Connecting-IP', 'gunwale-anonymous', 'x-egress-target'].map(
      (name): [JsonObject, string] => [setting(name), 'reserved for the edge'],
    ),
    [
      filter({ type: 'URLRewrite', urlRewrite: { path: { type: 'ReplaceFullPath', replaceFullPath: '/a/%2e%2e/b' } } }),
      '".." segment',
    ],
  ];
  const { url } = await routes.route('web');
  for (const [more, cause] of cases) {
    const { headers } = await routes.edge.call('PATCH', `${gatewayPath('httproutes')}/web`, {
      spec: { rules: [ruleOf('/'), ruleOf('/admin', 'web', more)] },
    });
    const [page, warnings] = [await routes.edge.page(`${url}/admin`), headers.get('warning')!.replaceAll('\\"', '"')];
    expect([page.slice(0, 3), page, warnings]).toEqual([
      '500',
      expect.stringContaining(cause),
      expect.stringContaining(cause),
    ]);
    expect(page + warnings).not.toContain('secret');
  }
  await routes.edge.call('PATCH', `${gatewayPath('httproutes')}/web`, {
    spec: { rules: [ruleOf('/')], allowFrom: [] },
  });
  expect([await routes.reached(url), routes.edge.deliveries]).toEqual([500, []]);
});

test('a policy on a route, its rule, its Service or its parent closes it in public', async () => {
  const routes = await RouteEdge.start();
  await routes.services('api');
  const { url } = await routes.route('web', {
    labels: { app: 'web' },
    rules: [ruleOf('/'), ruleOf('/api', 'api', { name: 'api' })],
  });
  expect(await routes.reached(url)).toBe('web');
  const apply = await definePolicy(routes);
  const cases: [JsonObject, (string | number)[]][] = [
    [{ targetRef: target('HTTPRoute', 'web') }, [403, 403]],
    [{ targetRefs: [target('HTTPRoute', 'web', { sectionName: 'api' })] }, ['web', 403]],
    [{ targetRefs: [target('HTTPRoute', 'web', { sectionName: 'typo' })] }, [403, 403]],
    [{ targetSelectors: [{ kind: 'HTTPRoute', matchLabels: { app: 'web' } }] }, [403, 403]],
    [{ targetSelectors: [{ kind: 'HTTPRoute', matchLabels: { app: 'other' } }] }, ['web', 'api']],
    [{ targetSelectors: [{ kind: 'HTTPRoute', matchExpressions: [{ key: 'app', operator: 'Like' }] }] }, [403, 403]],
    [{ targetRefs: [target('Service', 'api')] }, ['web', 403]],
    [{ targetRefs: [target('GatewayClass', 'gunwale')] }, [403, 403]],
    [{ targetRef: { group: 'apps', kind: 'Deployment', name: 'web' } }, ['web', 'api']],
    [{ targetRefs: [target('Gateway', 'gunwale')] }, [403, 403]],
  ];
  for (const [spec, expected] of cases) {
    await apply(spec);
    expect(await routes.reachedAll(url, '/', '/api'), JSON.stringify(spec)).toEqual(expected);
    expect((await routes.entry('web'))!.problems.some(({ reason }) => reason === 'ProtectionNotEnforced')).toBe(
      expected.includes(403),
    );
  }
  await routes.edge.call('PATCH', `${gatewayPath('httproutes')}/web`, { metadata: { annotations: WAIVER } });
  expect(await routes.reached(url)).toBe('web');
});

test('a policy of another namespace counts only with a ReferenceGrant', async () => {
  const routes = await RouteEdge.start();
  await routes.edge.namespace('security');
  const { url } = await routes.route('web');
  await (await definePolicy(routes))({ targetRef: target('HTTPRoute', 'web', { namespace: 'default' }) }, 'security');
  await routes.route('user', {
    namespace: 'default',
    rules: [{ backendRefs: [to('web', { namespace: 'security' })] }],
  });
  await routes.grant('security');
  expect(await routes.reached(url)).toBe('web');
  await routes.edge.call('DELETE', `${gatewayPath('httproutes')}/user`);
  await routes.grant(
    'default',
    { group: 'example.com', kind: 'Rule', namespace: 'security' },
    { group: GATEWAY_GROUP, kind: 'HTTPRoute' },
  );
  expect(await routes.reached(url)).toBe(403);
});

test('policies that were never read give 503', async () => {
  const routes = await RouteEdge.start();
  await definePolicy(routes);
  const { url } = await routes.route('web');
  const { keyspace } = routes.edge.app;
  const list = keyspace.list.bind(keyspace);
  using _quiet = vi.spyOn(console, 'error').mockReturnValue();
  using _list = vi
    .spyOn(keyspace, 'list')
    .mockImplementation((request) =>
      request.prefix.includes('example.com') ? Promise.reject(new Error('lost')) : list(request),
    );
  expect([await routes.reached(url), routes.edge.deliveries]).toEqual([503, []]);
});

test("an isolate that has missed a policy's CRD finds it at its first read", async () => {
  const routes = await RouteEdge.start();
  const { url } = await routes.route('web');
  await (await definePolicy(routes))({ targetRef: target('HTTPRoute', 'web') });
  const [{ keyspace }, key] = [
    routes.edge.app,
    '/registry/apiextensions.k8s.io/customresourcedefinitions/rules.example.com',
  ];
  const { value, meta } = (await keyspace.get([key], { type: 'linearizable' })).records[0]!;
  await routes.edge.store(key);
  await currentPolicy(routes.edge.config.tenant.uid as TenantUid, viewOf(keyspace));
  // As another isolate would.
  await keyspace.propose({ conditions: [], operations: [{ type: 'put', key, value, meta }] });
  expect(await routes.reached(url)).toBe(403);
});

test('a BackendTLSPolicy or a client certificate for pods gives 500, which nothing waives', async () => {
  const routes = await RouteEdge.start();
  const { url } = await routes.route('web', { annotations: WAIVER });
  const gateway = await routes.gateway('own', {
    annotations: WAIVER,
    tls: { backend: { clientCertificateRef: { name: 'client' } } },
  });
  await routes.route('own', { parentRefs: [{ name: 'own' }] });
  expect([await routes.reached(url), await routes.reached(gateway.url)]).toEqual(['web', 500]);
  await (await definePolicy(routes, 'BackendTLSPolicy'))({ targetRefs: [target('Service', 'web')] });
  expect([await routes.reached(url), (await routes.entry('web'))!.failures]).toMatchObject([
    500,
    [{ reason: 'UnsupportedPolicy' }],
  ]);
});

test.each<[string, object]>([
  ['tls.frontend', { tls: { frontend: { default: { validation: {} } } } }],
  ['konghq.com/plugins', { annotations: PLUGIN }],
  [
    'load-balancer-internal',
    { infrastructure: { annotations: { 'service.beta.kubernetes.io/aws-load-balancer-internal': 'true' } } },
  ],
  [
    'azure-load-balancer-internal',
    { annotations: { 'service.beta.kubernetes.io/azure-load-balancer-internal': 'true' } },
  ],
  ['use-private-ip', { annotations: { 'load-balancer.hetzner.cloud/use-private-ip': 'true' } }],
  ['service-type', { annotations: { 'networking.istio.io/service-type': 'ClusterIP' } }],
  ['tls.options', { listeners: [listener('https', { tls: { options: { 'example.com/verify-client': 'on' } } })] }],
])('%s closes a Gateway, and only the Gateway can waive it', async (subject, given) => {
  const routes = await RouteEdge.start();
  const { url, warnings } = await routes.gateway('own', { ...given });
  const route = await routes.route('web', { parentRefs: [{ name: 'own' }], annotations: WAIVER });
  expect([warnings, route.warnings]).toEqual([
    expect.stringContaining(subject),
    expect.stringContaining('unless its Gateway has'),
  ]);
  expect(await routes.reached(url)).toBe(403);
  await routes.edge.call('PATCH', `${gatewayPath('gateways')}/own`, { metadata: { annotations: WAIVER } });
  expect(await routes.reached(url)).toBe('web');
});

test('on a Gateway, a protected route without hostnames closes its path for the others', async () => {
  const routes = await RouteEdge.start();
  await routes.services('admin');
  const { url } = await routes.gateway('own', { listeners: [listener('http', ADMITS_ALL)] });
  const parentRefs = [{ name: 'own' }];
  await routes.route('admin', { parentRefs, annotations: PLUGIN, rules: [ruleOf('/admin', 'admin')] });
  await routes.route('open', {
    parentRefs,
    rules: [ruleOf('/'), ruleOf('/[a-z]{5} RegularExpression'), ruleOf('/admin')],
  });
  expect(await routes.reachedAll(url, '/', '/admin', '/admin;a')).toEqual(['web', 403, 403]);
});

test('a protection of a whole wildcard host covers one label for an Ingress, and several for a route', async () => {
  const routes = await RouteEdge.start();
  const annotations = { 'nginx.ingress.kubernetes.io/auth-tls-secret': 'ca' };
  await routes.edge.ingress('locked', { annotations, rules: [rule('*.example.com', '/')] });
  const { url } = await routes.edge.ingress('deep', { rules: [rule(`a.${HOST}`, '/a'), rule('', '/')] });
  expect(await routes.reached(url)).toBe('web');
  await routes.route('locked', { annotations, hostnames: ['*.example.com'], rules: [ruleOf('/b')] });
  expect(await routes.reached(url)).toBe(403);
});

test('a parent that is no Gateway gets a warning, unless it is that of a mesh', async () => {
  const routes = await RouteEdge.start();
  const refs = [{ kind: 'ListenerSet' }, { group: '' }, { port: 'http' }, { group: '', kind: 'Service' }, {}];
  const warned = [];
  for (const [i, ref] of refs.entries()) {
    const { warnings } = await routes.route(`web${i}`, { parentRefs: [{ name: 'gunwale', ...ref }] });
    warned.push(warnings.includes('a parent is ignored'));
  }
  expect(warned).toEqual([true, true, true, false, false]);
});

test("a route fails in the report if another's refused rule closes all its matches", async () => {
  const routes = await RouteEdge.start();
  await routes.route('refused', { hostnames: [HOST], rules: [ruleOf('/admin', 'web', { filters: [EXTENSION] })] });
  const failures = [];
  for (const paths of [['/admin'], ['/admin', '/open']]) {
    await routes.route(`web${paths.length}`, { hostnames: [HOST], rules: paths.map((path) => ruleOf(path)) });
    failures.push((await routes.entry(`web${paths.length}`))!.failures);
  }
  expect(failures).toMatchObject([[{ reason: 'RuleClosed' }], []]);
});
