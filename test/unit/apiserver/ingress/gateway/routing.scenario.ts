import { beforeEach, describe, expect, test, vi } from 'vitest';
import type { JsonObject } from '../../../../../src/machinery/api/object.ts';
import { ADMITS_ALL, gatewayPath, listener, on, RouteEdge, ruleOf, to } from '../../../../support/http-routes.ts';
import { rule, useHeldClock } from '../../../../support/memory-edge.ts';

useHeldClock();
beforeEach(() => {
  vi.stubGlobal('IdentityTransformStream', TransformStream);
  return () => void vi.unstubAllGlobals();
});

const header = (name: string, value: string, type?: string) => ({ name, value, ...(type && { type }) });
const filtered = (match: string, ...filters: JsonObject[]) => ruleOf(match, 'web', { filters });
const redirect = (requestRedirect: JsonObject) => ({ type: 'RequestRedirect', requestRedirect });
const rewrite = (urlRewrite: JsonObject) => ({ type: 'URLRewrite', urlRewrite });
const prefix = (replacePrefixMatch: string) => ({ path: { type: 'ReplacePrefixMatch', replacePrefixMatch } });

test.each([true, false])("one value serves a route, with upstream's CRDs: %s", async (isStandard) => {
  const routes = await RouteEdge.start('public', isStandard);
  const { url, warnings } = await routes.route('web', { rules: [{ backendRefs: [to('web')] }] });
  expect(warnings).toBe('');
  expect(await routes.edge.delivered(`${url}/a%20b?c=d`)).toMatchObject({
    path: '/a%20b?c=d',
    host: new URL(url).host,
  });
  expect(await routes.entry('web')).toMatchObject({
    problems: [],
    backends: [{ namespace: 'default', name: 'web', port: 80 }],
  });
  await routes.edge.call('DELETE', `${gatewayPath('httproutes')}/web`);
  expect(await routes.reached(url)).toBe(404);
});

describe('precedence', () => {
  test('an exact path, a pattern, the longest prefix, a method, headers, query parameters, the first rule', async () => {
    const routes = await RouteEdge.start();
    await routes.services('exact', 'pattern', 'long', 'method', 'two', 'one', 'query', 'late');
    const [a, b] = [header('A', '1'), header('b', '[0-9]+', 'RegularExpression')];
    const { url } = await routes.route('web', {
      rules: [
        ruleOf('/api'),
        ruleOf('/api/', 'late'),
        ruleOf(on('/api', { queryParams: [header('q', 'x y')] }), 'query'),
        ruleOf(on('/api', { headers: [a, header('a', 'ignored')] }), 'one'),
        ruleOf(on('/api', { headers: [a, b] }), 'two'),
        ruleOf(on('/api', { method: 'PUT' }), 'method'),
        ruleOf('/api/v1', 'long'),
        ruleOf('/api/v1/[a-z]+ RegularExpression', 'pattern'),
        ruleOf('/api/v1/me Exact', 'exact'),
      ],
    });
    const paths = [
      '/api',
      '/api/',
      '/apis',
      '/api?q=x+y&q=z',
      '/api?q=z&q=x+y',
      '/api?Q=x+y',
      '/api/v1/you',
      '/api/v1/me',
      '/api/v1/me/',
    ];
    expect(await routes.reachedAll(url, ...paths)).toEqual([
      'web',
      'web',
      404,
      'query',
      'web',
      'web',
      'pattern',
      'exact',
      'long',
    ]);
    const headers = { a: '1', b: '22' };
    expect([
      await routes.reached(`${url}/api?q=x+y`, { headers: { a: '1', b: '2x' } }),
      await routes.reached(`${url}/api`, { headers }),
      await routes.reached(`${url}/api`, { headers, method: 'PUT' }),
      await routes.reached(`${url}/api/v1`, { headers, method: 'PUT' }),
    ]).toEqual(['one', 'two', 'method', 'long']);
  });

  test('the oldest route wins on a shared host, and the newer one is told', async () => {
    const routes = await RouteEdge.start();
    await routes.services('new');
    const hostnames = ['shop.example.com'];
    const older = await routes.route('z', { hostnames });
    const newer = await routes.route('a', { hostnames, rules: [ruleOf('/', 'new'), ruleOf('/new', 'new')] });
    expect(newer.warnings).toContain(
      'rule 1 gets no requests for path "/", because the HTTPRoute "z" has the same host',
    );
    for (const { url } of [older, newer]) expect(await routes.reachedAll(url, '/', '/new')).toEqual(['web', 'new']);
  });

  test('routes without hostnames keep their own names', async () => {
    const routes = await RouteEdge.start();
    await routes.services('other');
    const [first, second] = [await routes.route('a'), await routes.route('b', { rules: [ruleOf('/', 'other')] })];
    expect([await routes.reached(first.url), await routes.reached(second.url), second.warnings]).toEqual([
      'web',
      'other',
      '',
    ]);
  });

  test('an Ingress and a route share a host, and each keeps an equal path on its own name', async () => {
    const routes = await RouteEdge.start();
    await routes.services('api');
    const ingress = await routes.edge.ingress('old', { rules: [rule('a.example.com', '/', '/docs')] });
    const route = await routes.route('new', {
      hostnames: ['a.example.com'],
      rules: [ruleOf('/', 'api'), ruleOf('/api', 'api')],
    });
    expect(await routes.reachedAll(ingress.url, '/', '/api', '/docs')).toEqual(['web', 'api', 'web']);
    expect(await routes.reachedAll(route.url, '/', '/api', '/docs')).toEqual(['api', 'api', 'web']);
  });

  test('a route can have its own generated name as its hostname', async () => {
    const routes = await RouteEdge.start();
    const { body } = await routes.edge.call('GET', '/gunwale/ingress/names?namespace=default&name=web&kind=HTTPRoute');
    const [{ hostname, origin }] = body.names;
    expect([body.kind, (await routes.route('web', { hostnames: [hostname] })).url]).toEqual(['HTTPRoute', origin]);
    expect(await routes.reached(origin)).toBe('web');
  });
});

describe("a route has none of an Ingress's habits", () => {
  test('a wildcard stands for several labels, and the most specific host wins', async () => {
    const routes = await RouteEdge.start();
    await routes.services('wide', 'near');
    await routes.edge.ingress('wide', { rules: [rule('*.example.com', '/ingress Prefix wide')] });
    await routes.route('wide', {
      hostnames: ['*.example.com'],
      rules: [ruleOf('/a/b/c', 'wide'), ruleOf('/wide', 'wide')],
    });
    await routes.route('near', { hostnames: ['*.eu.example.com'], rules: [ruleOf('/a', 'near')] });
    const { url } = await routes.route('own', { hostnames: ['shop.eu.example.com'], rules: [ruleOf('/a/own')] });
    expect(await routes.reachedAll(url, '/a/own', '/a/b/c', '/wide', '/ingress')).toEqual(['web', 'near', 'wide', 404]);
  });

  test('a pattern respects case and matches the whole path, also beside an Ingress with patterns', async () => {
    const routes = await RouteEdge.start();
    await routes.edge.ingress('old', {
      annotations: { 'use-regex': 'true' },
      rules: [rule('a.test', '/old.* ImplementationSpecific')],
    });
    const rules = [ruleOf('/item/[0-9]+ RegularExpression'), ruleOf('/a.b')];
    const { url } = await routes.route('web', { hostnames: ['a.test'], rules });
    const paths = ['/item/1', '/Item/1', '/item/1/x', '/a.b', '/axb', '/OLDER'];
    expect(await routes.reachedAll(url, ...paths)).toEqual(['web', 404, 404, 'web', 404, 'web']);
  });

  test('a missing Service gives 500, and one without a ready pod 503', async () => {
    const routes = await RouteEdge.start();
    await routes.edge.service('empty', 'default', []);
    const rules = [
      ruleOf('/missing', 'missing'),
      ruleOf('/empty', 'empty'),
      { matches: [on('/none')] },
      ruleOf('/port', 'web', { backendRefs: [to('web', { port: 81 })] }),
    ];
    const { url, warnings } = await routes.route('web', { rules });
    expect(await routes.reachedAll(url, '/missing', '/empty', '/none', '/port')).toEqual([500, 503, 500, 500]);
    expect(warnings).toMatch(/rule 3 has no backend.*"missing" does not exist.*no TCP port 81/);
    await routes.services('missing');
    expect(await routes.reached(`${url}/missing`)).toBe('missing');
  });

  test('a prefix matches unescaped, and its rewrite keeps the escapes of the rest', async () => {
    const routes = await RouteEdge.start();
    const rules = [
      filtered('/a%20b', rewrite(prefix('/x/'))),
      filtered('/strip/', rewrite(prefix('/'))),
      filtered('/', rewrite(prefix('/root'))),
    ];
    const { url } = await routes.route('web', { rules });
    const delivered = [];
    for (const path of [
      '/a%20b',
      '/%61%20b/c%2Fd%3F%25?e=%2F',
      '//strip//x',
      '/strip',
      '/strip/',
      '/strip%2Fx',
      '/',
      '/other',
    ])
      delivered.push((await routes.edge.delivered(url + path)).path);
    expect(delivered).toEqual(['/x', '/x/c%2Fd%3F%25?e=%2F', '/x', '/', '/', '/%2Fx', '/root/', '/root/other']);
  });
});

describe('filters', () => {
  test("those of the backend follow the rule's", async () => {
    const routes = await RouteEdge.start();
    const request = (requestHeaderModifier: JsonObject) => ({ type: 'RequestHeaderModifier', requestHeaderModifier });
    const response = (responseHeaderModifier: JsonObject) => ({
      type: 'ResponseHeaderModifier',
      responseHeaderModifier,
    });
    const filters = [
      request({
        set: [header('X-Set', 'rule'), header('__proto__', 'text')],
        add: [header('X-Add', 'rule')],
        remove: ['X-Gone'],
      }),
      response({ set: [header('Server', 'shop')], add: [header('X-Add', 'rule')], remove: ['X-Powered-By'] }),
      rewrite({ hostname: 'inner.test', path: { type: 'ReplaceFullPath', replaceFullPath: '/ü/%2F' } }),
    ];
    const backendRefs = [
      to('web', {
        filters: [request({ add: [header('X-Add', 'backend')] }), response({ set: [header('Server', 'backend')] })],
      }),
    ];
    const { url } = await routes.route('web', { rules: [{ filters, backendRefs }] });
    routes.edge.respond = () => new Response('served', { headers: { 'x-add': 'pod', 'x-powered-by': 'pod' } });
    const { headers } = await routes.edge.visit(`${url}/a?b`, {
      headers: { 'x-set': 'a', 'x-add': 'a', 'x-gone': 'a' },
    });
    const [delivery] = routes.edge.deliveries;
    expect(delivery).toMatchObject({
      host: 'inner.test',
      path: '/%C3%BC/%2F?b',
      headers: { 'x-set': 'rule', 'x-add': 'a,rule,backend' },
    });
    expect([delivery!.headers['x-gone'], delivery!.headers['x-forwarded-host']]).toEqual([
      undefined,
      new URL(url).host,
    ]);
    expect(['server', 'x-add', 'x-powered-by'].map((name) => headers.get(name))).toEqual([
      'backend',
      'pod, rule',
      null,
    ]);
  });

  test('a redirect keeps the query, and stays in the cluster if its host is served there', async () => {
    const routes = await RouteEdge.start();
    const docs = await routes.route('docs', { hostnames: ['docs.example.com'] });
    const { url, warnings } = await routes.route('web', {
      hostnames: ['example.com'],
      rules: [
        filtered('/old', redirect({ ...prefix('/new'), statusCode: 308 })),
        filtered('/docs', redirect({ hostname: 'docs.example.com' })),
        filtered('/away', redirect({ hostname: 'example.org', scheme: 'http', port: 8080, statusCode: 301 })),
        filtered('/blog', redirect({ hostname: 'blog.example.com', port: 443 })),
      ],
    });
    const places = [];
    for (const path of ['/old/a%2Fb?c', '/docs', '/away', '/blog']) {
      const { status, headers } = await routes.edge.visit(url + path);
      places.push(`${status} ${headers.get('location')}`);
    }
    expect(places).toEqual([
      `308 ${url}/new/a%2Fb?c`,
      `302 ${docs.url}/docs`,
      '301 http://example.org:8080/away',
      '302 https://blog.example.com/blog',
    ]);
    expect(warnings.match(/rule \d[^,]*/g)).toEqual(['rule 4 sends visitors out of the cluster to "blog.example.com"']);
  });

  test('the edge responds to preflights, and only an allowed origin may read a response', async () => {
    const routes = await RouteEdge.start();
    const app = await routes.route('app', { hostnames: ['app.example.com'] });
    const cors = {
      allowOrigins: ['https://*.example.com'],
      allowMethods: ['*'],
      allowHeaders: ['x-a'],
      exposeHeaders: ['*'],
      allowCredentials: true,
    };
    const { url } = await routes.route('api', { rules: [filtered('/', { type: 'CORS', cors })] });
    const ask = (origin: string) =>
      routes.edge.visit(url, { method: 'OPTIONS', headers: { origin, 'access-control-request-method': 'PUT' } });
    expect(Object.fromEntries((await ask('https://a.b.example.com')).headers)).toMatchObject({
      'access-control-allow-origin': 'https://a.b.example.com',
      'access-control-allow-methods': 'PUT',
      'access-control-allow-headers': 'x-a',
      'access-control-allow-credentials': 'true',
      'access-control-max-age': '5',
    });
    routes.edge.respond = () => new Response(null, { headers: { 'access-control-allow-origin': '*', 'x-total': '1' } });
    const others = [
      'https://example.com',
      'http://a.example.com',
      'https://a.example.com:444',
      'https://a.example.com.evil.test',
      'null',
    ];
    for (const origin of others)
      expect((await ask(origin)).headers.has('access-control-allow-origin'), origin).toBe(false);
    expect(routes.edge.deliveries).toEqual([]);
    const read = async (origin: string) => (await routes.edge.visit(url, { headers: { origin } })).headers;
    expect((await read('https://evil.test')).get('access-control-allow-origin')).toBeNull();
    expect(Object.fromEntries(await read(app.url))).toMatchObject({
      'access-control-allow-origin': app.url,
      'access-control-expose-headers': 'x-total',
      vary: 'Origin',
    });
  });

  test.each(['request', 'backendRequest'])(
    'the timeout %s gives 504, ends the call, and repeats nothing',
    async (field) => {
      const routes = await RouteEdge.start();
      const { url } = await routes.route('web', { rules: [ruleOf('/', 'web', { timeouts: { [field]: '1s500ms' } })] });
      await routes.edge.delivered(url);
      routes.edge.respond = ({ signal }) =>
        new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
      const start = Date.now();
      expect([(await routes.edge.visit(url)).status, Date.now() - start]).toEqual([504, 1_500]);
      await vi.advanceTimersByTimeAsync(20_000);
      expect(routes.edge.deliveries.map(({ signal }) => signal.aborted)).toEqual([false, true]);
    },
  );

  test('a visit with a timeout leaves no timer once its response has begun', async () => {
    const routes = await RouteEdge.start();
    const { url } = await routes.route('web', { rules: [ruleOf('/', 'web', { timeouts: { request: '1m' } })] });
    const timers = vi.getTimerCount();
    await routes.edge.delivered(url);
    expect(vi.getTimerCount()).toBe(timers);
  });

  test('what is left out gets a warning, and the rule is served', async () => {
    const routes = await RouteEdge.start();
    const mirror = { type: 'RequestMirror', requestMirror: { backendRef: to('web') } };
    const more = {
      filters: [mirror],
      retry: { attempts: 2 },
      sessionPersistence: { type: 'Cookie' },
      timeouts: { request: '1h' },
    };
    const annotations = { 'nginx.ingress.kubernetes.io/rewrite-target': '/' };
    const { url, warnings } = await routes.route('web', {
      annotations,
      rules: [ruleOf('/', 'web', more), ruleOf(on('/', { headers: [header('Forwarded', 'a')] }))],
    });
    expect(warnings).toMatch(
      /RequestMirror.*retry.*sessionPersistence.*2 minutes.*no request meets.*rewrite-target" is ignored/,
    );
    expect(await routes.reached(url)).toBe('web');
  });
});

test('weights share the requests exactly, and an invalid backend fails only its share', async () => {
  const routes = await RouteEdge.start();
  await routes.services('canary', 'idle');
  const backendRefs = [
    to('idle', { weight: 0 }),
    to('web', { weight: 14 }),
    to('canary', { weight: 5 }),
    to('missing'),
  ];
  const { url } = await routes.route('web', { rules: [{ backendRefs }] });
  using random = vi.spyOn(Math, 'random');
  const counts = new Map();
  for (let i = 0; i < 20; i++) {
    random.mockReturnValue(i / 20);
    const result = await routes.reached(url);
    counts.set(result, (counts.get(result) ?? 0) + 1);
  }
  expect(Object.fromEntries(counts)).toEqual({ web: 14, canary: 5, 500: 1 });
});

describe('listeners', () => {
  const upgrade = [{ filters: [redirect({ scheme: 'https', statusCode: 301 })] }];

  test.each(['gunwale', 'own'])("a chart's redirect to HTTPS makes no loop on the parent %s", async (name) => {
    const routes = await RouteEdge.start();
    await routes.gateway('own', { listeners: [listener('http'), listener('https')] });
    const [hostnames, parent] = [['shop.test'], (sectionName: string) => [{ name, sectionName }]];
    const first = await routes.route('redirect', { hostnames, parentRefs: parent('http'), rules: upgrade });
    const { url, warnings } = await routes.route('web', { hostnames, parentRefs: parent('https') });
    expect([first, warnings, await routes.reached(url)]).toEqual([{ url: '', warnings: '' }, '', 'web']);
    const plain = await routes.route('plain', {
      hostnames,
      parentRefs: parent('http'),
      rules: [ruleOf('/plain', 'missing')],
    });
    expect(plain.warnings).toContain(
      'not served on listener "http", because the name for the host "shop.test" serves listener "https"',
    );
    expect(await routes.reached(`${url}/plain`)).toBe('web');
  });

  test('a Gateway has a name for each host that a listener and a route have in common', async () => {
    const routes = await RouteEdge.start();
    await routes.services('any', 'wild');
    const listeners = [listener('any'), listener('wild', { hostname: '*.example.com' })];
    const gateway = await routes.gateway('own', { listeners });
    const parent = (sectionName: string) => [{ name: 'own', sectionName }];
    expect(await routes.reached(gateway.url)).toBe(404);
    const any = await routes.route('any', { parentRefs: parent('any'), rules: [ruleOf('/any', 'any')] });
    await routes.route('wild', { parentRefs: parent('wild'), rules: [ruleOf('/wild', 'wild')] });
    const shop = await routes.route('shop', {
      parentRefs: parent('wild'),
      hostnames: ['a.shop.example.com', 'example.org'],
      rules: [ruleOf('/shop')],
    });
    const { names } = (await routes.entry('own', 'default', 'Gateway'))!;
    expect([any.url, names.map(({ host }) => host)]).toEqual([
      gateway.url,
      ['', '*.example.com', 'a.shop.example.com'],
    ]);
    expect(await routes.reachedAll(shop.url, '/shop', '/wild', '/any')).toEqual(['web', 'wild', 404]);
    expect(await routes.reachedAll(gateway.url, '/shop', '/wild', '/any')).toEqual([404, 404, 'any']);
    const isolated = await routes.route('isolated', { parentRefs: parent('any'), hostnames: ['b.example.com'] });
    expect(isolated).toEqual({ url: '', warnings: expect.stringContaining('serves listener "wild"') });
  });

  test('a Gateway named like the built-in parent replaces it', async () => {
    const routes = await RouteEdge.start();
    const { url } = await routes.route('web');
    const gateway = await routes.gateway('gunwale');
    expect([await routes.reached(url), await routes.reached(gateway.url)]).toEqual([404, 'web']);
    await routes.edge.call('PATCH', `${gatewayPath('gateways')}/gunwale`, { spec: { gatewayClassName: 'other' } });
    expect([await routes.reached(url), await routes.reached(gateway.url)]).toEqual([404, 404]);
  });

  test('routes of two namespaces share a Gateway, and each reaches its own Service of the same name', async () => {
    const routes = await RouteEdge.start();
    await routes.edge.namespace('team');
    await routes.services('app', 'team/app');
    const { url } = await routes.gateway('shared', { listeners: [listener('http', ADMITS_ALL)] });
    const parentRefs = [{ name: 'shared', namespace: 'default' }];
    await routes.route('app', { parentRefs, rules: [ruleOf('/', 'app')] });
    expect(await routes.route('app', { namespace: 'team', parentRefs, rules: [ruleOf('/team', 'app')] })).toEqual({
      url,
      warnings: '',
    });
    expect(await routes.reachedAll(url, '/', '/team')).toEqual(['app', 'team/app']);
    await routes.edge.call('DELETE', '/api/v1/namespaces/team/pods/app?gracePeriodSeconds=0');
    expect(await routes.reachedAll(url, '/', '/team')).toEqual(['app', 503]);
  });

  test.each([
    [[], 'has no parent'],
    [[{ name: 'gateway' }], 'the Gateway "gateway" of the namespace "default" does not exist. To serve it'],
    [[{ name: 'gunwale', sectionName: 'web' }], 'It has "http" on port 80'],
    [[{ name: 'gunwale', port: 8080 }], 'It has "http" on port 80'],
    [[{ name: 'gunwale', namespace: 'kube-system' }], 'Remove the namespace from parentRefs'],
  ])('the parents %j get advice', async (parentRefs, advice) => {
    const routes = await RouteEdge.start();
    expect(await routes.route('web', { parentRefs })).toEqual({ url: '', warnings: expect.stringContaining(advice) });
  });
});
