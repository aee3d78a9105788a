import { expect, test } from 'vitest';
import { readAnnotations } from '../../../../src/apiserver/ingress/annotations.ts';
import { pathInNamespace } from '../../../../src/management/check/read.ts';
import { readIngressReport, readReport } from '../../../../src/management/check/report.ts';
import { backend, nginxAnnotations } from '../../../support/ingress.ts';
import { MemoryEdge, rule, useHeldClock } from '../../../support/memory-edge.ts';

useHeldClock();

const AUTH = { 'auth-type': 'basic' };
const CANARY = { canary: 'true', 'canary-weight': '100' };
const WAIVER = { 'gunwale.dev/serve-unprotected': 'true' };
const REGEX = { 'use-regex': 'true' };
const [MASTER, MINION] = ['master', 'minion'].map((type) => ({ 'nginx.org/mergeable-ingress-type': type }));
const SERVER_SNIPPET = { 'server-snippet': 'location /admin { deny all; }' };
const HOST = 'a.example';

type Given = Parameters<MemoryEdge['ingress']>[1];
const on = (host: string, annotations: object | undefined, ...paths: string[]): Given => ({
  annotations: { ...annotations },
  rules: [paths.length > 0 ? rule(host, ...paths) : { host }],
});
const byDefault = (annotations: object): Given => ({
  ...on(HOST, annotations),
  spec: { defaultBackend: backend('web') },
});
const pattern = (path: string) => `${path} ImplementationSpecific`;

const reportOf = (edge: MemoryEdge) =>
  readIngressReport(async (path) => {
    const { status, body } = await edge.app.call('GET', path);
    return status === 200 ? body : undefined;
  });

/** The first Ingress, the visited one, its closed and its open paths, and whether one of its own paths is closed. */
const CASES: Record<string, [Given, Given, string[], string[], boolean]> = {
  'its own annotation': [on('b.example', {}, '/'), on(HOST, AUTH, '/a'), ['/a', '/none'], [], true],
  'a canary of a protected Ingress': [on(HOST, AUTH, '/'), on(HOST, CANARY, '/ Prefix other'), ['/'], [], true],
  'a canary that waives': [on(HOST, AUTH, '/'), on(HOST, { ...CANARY, ...WAIVER }, '/'), ['/'], [], true],
  'a canary without a host': [on('', AUTH, '/'), on('', CANARY, '/ Prefix other'), ['/'], [], true],
  'a canary of an open Ingress': [on(HOST, {}, '/'), on(HOST, CANARY, '/'), [], ['/'], false],
  'a canary of a waived Ingress': [on(HOST, { ...AUTH, ...WAIVER }, '/'), on(HOST, CANARY, '/'), [], ['/'], false],
  'a canary without its Ingress': [on(HOST, AUTH, '/'), on(HOST, CANARY, '/new'), ['/new'], [], true],
  'a lone canary': [on('b.example', {}, '/'), on(HOST, CANARY, '/'), ['/'], [], true],
  'a lone canary that waives': [on('b.example', {}, '/'), on(HOST, { ...CANARY, ...WAIVER }, '/'), [], ['/'], false],
  'a minion of a protected master': [
    on(HOST, { ...MASTER, 'nginx.org/basic-auth-secret': 'users' }),
    on(HOST, MINION, '/a'),
    ['/a'],
    [],
    true,
  ],
  'a minion of an open master': [on(HOST, MASTER), on(HOST, MINION, '/a'), [], ['/a'], false],
  'a minion without its master': [on(HOST, {}, '/'), on(HOST, MINION, '/a'), ['/a'], [], true],
  'the same path': [on(HOST, AUTH, '/a/'), on(HOST, WAIVER, '/a Prefix other', '/b'), ['/a/x'], ['/b'], true],
  'a more specific path': [on(HOST, AUTH, '/'), on(HOST, {}, '/open', '/ Exact'), ['/x'], ['/open/x', '/'], false],
  'other readings of a path': [
    on(HOST, AUTH, '/a/b'),
    on(HOST, {}, '/'),
    ['/a/b;x', '/a\\b', '/a;v=1/b', '//a/%62'],
    ['/a/bc'],
    false,
  ],
  'a server snippet': [on(HOST, SERVER_SNIPPET, '/a'), on(HOST, {}, '/b'), ['/b'], [], true],
  'a server snippet without a host': [on('', SERVER_SNIPPET, '/a'), on('', {}, '/b'), ['/b'], [], true],
  'another application without a host': [on('', AUTH, '/'), on('', {}, '/ Prefix other'), [], ['/'], false],
  'another host': [on('b.example', SERVER_SNIPPET, '/'), on(HOST, {}, '/'), [], ['/'], false],
  'a wildcard before the default backend': [on('*.example', SERVER_SNIPPET, '/a'), byDefault({}), ['/b'], [], true],
  'the same default backend': [byDefault(AUTH), byDefault({}), ['/'], [], true],
  'a longer pattern': [on(HOST, AUTH, '/api'), on(HOST, REGEX, pattern('/(.*)')), ['/api/x', '/API'], ['/x'], false],
  'an invalid pattern': [
    on(HOST, { ...AUTH, ...REGEX }, pattern('/(?!open)')),
    on(HOST, {}, '/long/enough'),
    ['/long/enough'],
    [],
    true,
  ],
};

test.each(Object.keys(CASES))('the edge, the warning and the report agree on %s', async (title) => {
  const [first, second, closed, open, isWarned] = CASES[title]!;
  const edge = await MemoryEdge.start();
  await edge.service('other');
  await edge.ingress('first', first);
  const { url, warnings } = await edge.ingress('second', second);
  for (const path of closed)
    expect([path, await edge.page(url + path)]).toEqual([
      path,
      expect.stringMatching(/^403 This Ingress is not served/),
    ]);
  expect(edge.deliveries).toEqual([]);
  for (const path of open) await edge.delivered(url + path);
  // The report reviews an Ingress once the controller has published its name.
  const status = { loadBalancer: { ingress: [{ hostname: new URL(url).host }] } };
  await edge.call('PATCH', '/apis/networking.k8s.io/v1/namespaces/default/ingresses/second/status', { status });
  const reported = (await reportOf(edge)).warnings.filter(
    ({ name, reason }) => name === 'second' && reason === 'ProtectionNotEnforced',
  );
  expect([warnings.includes('public cluster does not serve'), reported.length > 0]).toEqual([isWarned, isWarned]);
});

test("a protection holds for a rule that has the protected Ingress's generated name", async () => {
  const edge = await MemoryEdge.start();
  const { url } = await edge.ingress('first', on(HOST, SERVER_SNIPPET, '/'));
  const second = await edge.ingress('second', on(new URL(url).host, {}, '/b'));
  expect([await edge.page(`${second.url}/b`), second.warnings]).toEqual([
    expect.stringMatching(/^403/),
    expect.stringContaining('also holds'),
  ]);
});

test("a Service's protection closes its Ingress, and another namespace's closes nothing", async () => {
  const edge = await MemoryEdge.start();
  await edge.namespace('other');
  const annotations = { 'konghq.com/plugins': 'key-auth' };
  await edge.call('PATCH', '/api/v1/namespaces/default/services/web', { metadata: { annotations } });
  const [closed, open] = [
    await edge.ingress('web', on(HOST, {}, '/')),
    await edge.ingress('copy', { ...on(HOST, {}, '/'), namespace: 'other' }),
  ];
  expect([await edge.page(closed.url), await edge.page(open.url)]).toEqual([
    expect.stringMatching(/^403 .*of the Service/),
    '200 served',
  ]);
});

test("the report compares only a namespace's own Ingresses of the edge's classes", async () => {
  const edge = await MemoryEdge.start();
  await edge.namespace('other');
  await edge.ingress('locked', on(HOST, AUTH, '/'));
  await edge.ingress('foreign', { ...on(HOST, AUTH, '/'), namespace: 'other', spec: { ingressClassName: 'nginx' } });
  const { warnings } = await edge.ingress('open', { ...on(HOST, {}, '/'), namespace: 'other' });
  const reported = (await reportOf(edge)).warnings.filter(({ reason }) => reason === 'ProtectionNotEnforced');
  expect([warnings, reported]).toEqual(['', []]);
});

test('a waiver with other white space around it does not count', async () => {
  const edge = await MemoryEdge.start();
  const { url } = await edge.ingress('web', {
    annotations: { ...AUTH, 'gunwale.dev/serve-unprotected': '\u2000true' },
  });
  expect(await edge.page(url)).toMatch(/^403/);
});

test('the report of one namespace asks only for that namespace', () => {
  expect(['shop', '../x', ''].map((namespace) => pathInNamespace('/api/v1/pods?limit=1', namespace))).toEqual([
    '/api/v1/namespaces/shop/pods?limit=1',
    '/api/v1/namespaces/..%2Fx/pods?limit=1',
    '/api/v1/pods?limit=1',
  ]);
});

const protects = (annotations: Record<string, string>): boolean =>
  readAnnotations({ metadata: { annotations: nginxAnnotations(annotations) } }).protections.length > 0;

test('common harmless snippets are served', () => {
  const snippets = [
    `if ($request_method = 'OPTIONS') {\n  add_header 'Access-Control-Allow-Origin' '*';\n  add_header 'Content-Length' 0;\n  return 204;\n}`,
    'if ($request_method = OPTIONS) { more_set_headers "Access-Control-Max-Age: 60"; return 204; }',
    `if ($http_origin ~* "^https://.*\\.example\\.com$") { set $cors "true"; }\nif ($request_method = OPTIONS) { set $cors "\${cors}options"; }\nif ($cors = "trueoptions") { return 204; }`,
    `add_header Content-Security-Policy "default-src 'self'; frame-ancestors 'none'" always; # deny all;`,
    'more_set_headers "X-Quoted: \\"; deny all; \\"";',
    'proxy_set_header l5d-dst-override $service_name.$namespace.svc.cluster.local:$service_port;',
    'proxy_set_header Origin ""; proxy_hide_header l5d-remote-ip; proxy_set_header X-Script-Name /app;',
    'proxy_set_header Authorization $http_authorization;',
    'location / { proxy_set_header Upgrade $http_upgrade; proxy_http_version 1.1; proxy_cache_bypass $http_upgrade; }',
    'location = /.well-known/carddav { return 301 $scheme://$host/remote.php/dav; }\nlocation = /robots.txt { allow all; access_log off; }',
    'rewrite ^(/app)$ $1/ redirect; rewrite ^/app/(.*)$ /$1 break; rewrite ^/.well-known/webfinger /index.php last;',
    `sub_filter '</head>' '<script>a();{}</script>\n</head>'; sub_filter_once on;`,
    `if ($host = 'www.a.example') { return 301 https://a.example$request_uri; }`,
    `if ($host = 'www.a.example') { rewrite ^ https://a.example$request_uri permanent; }`,
    'rewrite ^/app$ /app/ redirect;',
    'proxy_set_header X-Request-Start "t=$msec"; proxy_set_header X-Url-Scheme $scheme;',
    'proxy_headers_hash_max_size 512; ssl_protocols TLSv1.3;',
  ];
  expect(snippets.filter((snippet) => protects({ 'configuration-snippet': snippet }))).toEqual([]);
});

test('any other snippet is a protection', () => {
  const snippets = [
    'location /admin { return 302 /; }',
    'if ($cookie_session = "") { rewrite ^ https://login.example.com/ redirect; }',
    'if ($cookie_session = "") { return 204; }',
    'if ($cookie_session = "") { return 302 https://login.example$request_uri; }',
    'if ($host = a.example) { return 302 /login; }',
    'if ($request_method != OPTIONS) { return 204; }',
    'if ($request_method = OPTIONS) { return 403; }',
    'location /admin { add_header A b; }',
    'location / { deny all; }',
    'location /.well-known/x { deny all; }',
    'location ~ ^/.well-known/|/admin { return 302 /; }',
    'rewrite ^(.*)$ /public$1 break;',
    'rewrite ^/admin/(.*) /$1 redirect;',
    'if ($cookie_session = "") { rewrite ^/$ /login redirect; }',
    'proxy_set_header X-Remote-User nobody;',
    'proxy_set_header X-Debug "";',
    'proxy_set_header X-Access-Level readonly;',
    'rewrite ^/admin$ /login/ redirect;',
    'if ($cookie_session = "") { rewrite ^ https://login.example$request_uri permanent; }',
    'set $proxy_upstream_name other;',
    'allow 10.0.0.0/8;',
    'unknown_directive on;',
    'access_by_lua_block { }',
    '"deny" all;',
    'add_header A b#; deny all;',
    'add_header A b"; deny all; add_header C d";',
    'add_header A "\\\\"; deny all; #";',
    '# comment\ndeny all;',
    'add_header A "b; deny all;',
    'add_header A b; deny all',
    'if ($a) { add_header A b;',
    'add_header A b; } location /x {',
    `${'if ($a) {'.repeat(9)}${'}'.repeat(9)}`,
  ];
  expect(snippets.filter((snippet) => !protects({ 'server-snippet': snippet }))).toEqual([]);
});

test("other controllers' annotations are protections unless they are known to be harmless", () => {
  const harmless = {
    'traefik.ingress.kubernetes.io/router.entrypoints': 'web, websecure',
    'traefik.ingress.kubernetes.io/router.tls': 'true',
    'alb.ingress.kubernetes.io/scheme': 'internet-facing',
    'alb.ingress.kubernetes.io/healthcheck-path': '/healthz',
    'konghq.com/strip-path': 'true',
    'nginx.org/client-max-body-size': '1m',
    'haproxy.org/timeout-server': '5s',
    'haproxy.org/backend-config-snippet': '  http-response set-header A b\n# deny\noption forwardfor',
    'kubernetes.io/ingress.allow-http': 'false',
    'kubernetes.io/ingress.provider': 'nginx',
    'projectcontour.io/ingress.class': 'contour',
    'ingress.cilium.io/force-https': 'enabled',
    'traefik.ingress.kubernetes.io/router.observability.metrics': 'true',
    'permanent-redirect': 'https://b.example$request_uri',
    'rewrite-target': '/public/$1',
    'nginx.org/redirect-to-https': 'true',
    'k8s.apisix.apache.org/http-to-https': 'true',
    'haproxy.org/ssl-redirect-code': '301',
    'konghq.com/https-redirect-status-code': '301',
    'traefik.ingress.kubernetes.io/redirect-entry-point': 'https',
    'whitelist-source-range': '0.0.0.0/0',
    'enable-global-auth': 'false',
  };
  const others = {
    'traefik.ingress.kubernetes.io/router.entrypoints': 'vpn',
    'alb.ingress.kubernetes.io/scheme': 'internal',
    'alb.ingress.kubernetes.io/actions.closed': '{"type":"fixed-response"}',
    'konghq.com/methods': 'GET',
    'zalando.org/skipper-predicate': 'Source("10.0.0.0/8")',
    'ingress.pomerium.io/allow_public_unauthenticated_access': 'false',
    'haproxy.org/backend-config-snippet': 'option forwardfor\nhttp-request redirect location /login',
    'haproxy-ingress.github.io/redirect-to': 'https://login.example',
    'ingress.kubernetes.io/permanent-redirect': 'https://login.example',
    'temporal-redirect': 'https://login.example/?rd=$escaped_request_uri',
    'rewrite-target': 'https://login.example/?rd=$escaped_request_uri',
    'k8s.apisix.apache.org/http-redirect': 'https://login.example',
    'traefik.ingress.kubernetes.io/redirect-regex': '^https://a.example/admin',
    'stream-snippet': 'server {}',
    'auth-url': 'https://login.example',
  };
  const protecting = (all: object) => Object.entries(all).filter(([key, value]) => protects({ [key]: value }));
  expect([protecting(harmless), protecting(others)]).toEqual([[], Object.entries(others)]);
});

test('a warning shows no value of an annotation', async () => {
  const edge = await MemoryEdge.start();
  const { warnings } = await edge.ingress('web', { annotations: { 'auth-url': 'https://SECRET', other: 'SECRET' } });
  expect([warnings.match(/annotation \\"nginx/g)!.length, warnings.includes('SECRET')]).toEqual([2, false]);
});

test('the report lists every page, and few causes for each workload', async () => {
  const limits = new Set<string | null>();
  const podOf = (i: number) => ({
    metadata: {
      namespace: 'default',
      name: `p${i}`,
      ownerReferences: [{ kind: 'Set', name: 'web', controller: true }],
    },
    status: {
      phase: 'Pending',
      conditions: [{ type: 'PodScheduled', status: 'False', reason: 'Unschedulable', message: `cause ${i}` }],
    },
  });
  const { notReady } = await readReport(async (path) => {
    if (!path.startsWith('/api/v1/pods')) return undefined;
    const query = new URLSearchParams(path.split('?')[1]);
    const page = Number(query.get('continue'));
    limits.add(query.get('limit'));
    return { metadata: { continue: page < 9 ? `${page + 1}` : '' }, items: [podOf(page)] };
  });
  expect([[...limits], notReady.map(({ causes }) => causes.length)]).toEqual([['250'], [5]]);
});

test("the report pairs no host with another's URL while the status is behind", async () => {
  const edge = await MemoryEdge.start();
  const { url } = await edge.ingress('web', on(HOST, {}, '/'));
  const path = '/apis/networking.k8s.io/v1/namespaces/default/ingresses/web';
  await edge.call('PATCH', `${path}/status`, {
    status: { loadBalancer: { ingress: [{ hostname: new URL(url).host }] } },
  });
  expect((await reportOf(edge)).ingresses).toMatchObject([{ host: HOST, url: `${url}/` }]);
  await edge.call('PATCH', path, { spec: { rules: [rule('b.example', '/'), rule(HOST, '/')] } });
  expect((await reportOf(edge)).ingresses).toEqual([]);
});
