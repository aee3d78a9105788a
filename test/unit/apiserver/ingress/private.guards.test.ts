import { expect, test, vi } from 'vitest';
import { labelOf, namespaceHashOf } from '../../../../src/apiserver/config/ingress-names.ts';
import { signLink } from '../../../../src/apiserver/ingress/links.ts';
import { credentialKey } from '../../../../src/apiserver/policy/issued-credentials.ts';
import { INGRESS_LINKS_PATH, INGRESS_NAMES_PATH, labelBelow } from '../../../../src/machinery/meta/ingress.ts';
import { INGRESS_PROBES_PATH } from '../../../../src/machinery/meta/probes.ts';
import { MemoryEdge, rule, useHeldClock } from '../../../support/memory-edge.ts';

useHeldClock();

const PRIVATE = /^403 This application is private\. Open/;
const UNWELCOME = /^403 .*refuses requests of other sites/;
const cookieOf = (token: string) => ({ cookie: `__Host-gunwale-link=${token}` });
const labelIn = (url: string) => new URL(url).hostname.split('.')[0]!;
const preflight = (origin: string) => ({
  method: 'OPTIONS',
  headers: { origin, 'access-control-request-method': 'DELETE' },
});

async function started(overrides?: object) {
  const edge = await MemoryEdge.start('private', overrides);
  const [{ url }, sibling] = [await edge.ingress('web'), await edge.ingress('sibling')];
  const token = await edge.link('web');
  const from = (headers: Record<string, string>, method = 'GET') =>
    edge.page(url, { method, headers: { ...cookieOf(token), ...headers } });
  return { edge, url, sibling: sibling.url, token, from };
}

/** Adds two namespaces with the same hash. Among a few thousand names there are two. */
async function collide(edge: MemoryEdge): Promise<[string, string]> {
  const seen = new Map<string, string>();
  for (let i = 0; ; i++) {
    const [name, hash] = [`pr-${i}`, namespaceHashOf(edge.config.tenant.uid, `pr-${i}`)];
    const other = seen.get(hash);
    seen.set(hash, name);
    if (other === undefined) continue;
    for (const namespace of [other, name]) await edge.namespace(namespace);
    return [other, name];
  }
}

test('only a link opens a private Ingress, and a stranger causes no read and learns no name', async () => {
  const { edge, url, token } = await started({ limits: { ingressRequestsPerSecond: 1, requestsPerSecond: 100 } });
  using list = vi.spyOn(edge.app.keyspace, 'list');
  const unsigned = `${btoa('{"alg":"none"}').replaceAll('=', '')}.${token.split('.')[1]}.`;
  for (const headers of [
    {},
    cookieOf(`${token}x`),
    cookieOf(unsigned),
    { cookie: `\u2000__Host-gunwale-link=${token}` },
  ])
    for (const address of [url, url.replace('web-', 'absent-')])
      expect(await edge.page(address, { headers })).toMatch(PRIVATE);
  expect(await edge.page(`${url}/?gunwale-link=x`)).toMatch(/^403 This link has expired/);
  expect(await edge.page(url, preflight(url.replace(/-\w{4}/, '-0000')))).toMatch(PRIVATE);
  expect([list.mock.calls, edge.deliveries]).toEqual([[], []]);
  await edge.delivered(url, { headers: cookieOf(token) });
});

test('a link becomes cookies that scripts cannot read, and leaves the URL', async () => {
  const { edge, url, token } = await started();
  const { status, headers } = await edge.visit(`${url}/a?b&gunwale-link=${token}&gunwale-link-start=evil.example/`);
  expect([status, headers.get('location'), headers.get('cache-control')]).toEqual([307, `${url}/a?b`, 'no-store']);
  expect(headers.getSetCookie()).toEqual(
    Array(2).fill(expect.stringContaining('; Path=/; Secure; HttpOnly; SameSite=')),
  );
});

test("the installer's page escapes the address and sends no referrer", async () => {
  const { edge, url, token } = await started();
  const response = await edge.visit(`${url}/?a=&quot;&gunwale-link=${token}`, {
    headers: { 'sec-fetch-dest': 'document' },
  });
  expect(await response.text()).toContain(`href="${url}/?a=&#38;quot;"`);
  expect(response.headers.get('referrer-policy')).toBe('no-referrer');
});

test('a link opens no other Ingress, namespace or cluster, and expires', async () => {
  const [{ edge, url, sibling, token }, other] = [await started(), await started()];
  await edge.namespace('other');
  const twin = await edge.ingress('web', { namespace: 'other' });
  for (const address of [sibling, twin.url])
    expect(await edge.page(address, { headers: cookieOf(token) })).toMatch(PRIVATE);
  const expiresAt = new Date(Date.now() + 60_000);
  const [own, foreign] = await Promise.all(
    [edge, other.edge].map(({ config }) => signLink(config, labelIn(url), {}, expiresAt)),
  );
  await edge.delivered(url, { headers: cookieOf(own!) });
  expect(await edge.page(sibling, { headers: cookieOf(own!) })).toMatch(PRIVATE);
  expect(await edge.page(url, { headers: cookieOf(foreign!) })).toMatch(PRIVATE);
  vi.advanceTimersByTime(3_600_000);
  expect(await edge.page(url, { headers: cookieOf(token) })).toMatch(PRIVATE);
});

test('a link ends with its namespace', async () => {
  const { edge, url, token } = await started();
  await edge.delivered(url, { headers: cookieOf(token) });
  await edge.store('/registry/namespaces/default');
  await edge.call('POST', '/api/v1/namespaces', { metadata: { name: 'default' } });
  expect(await edge.page(url, { headers: cookieOf(token) })).toMatch(PRIVATE);
  await edge.delivered(url, { headers: cookieOf(await edge.link('web')) });
});

test('a link ends with its credential', async () => {
  const { edge, url } = await started();
  await edge.store(credentialKey('ann'), { id: 'ann' });
  const headers = cookieOf(
    await signLink(edge.config, labelIn(url), { credential: 'ann' }, new Date(Date.now() + 60_000)),
  );
  await edge.delivered(url, { headers });
  await edge.store(credentialKey('ann'));
  expect(await edge.page(url, { headers })).toMatch(PRIVATE);
});

test('the cookie for returning forms counts only for a navigation', async () => {
  const { edge, url, token } = await started();
  const cookie = `__Host-gunwale-link-return=${token}`;
  expect(await edge.page(url, { headers: { cookie } })).toMatch(PRIVATE);
  await edge.delivered(url, {
    method: 'POST',
    headers: { cookie, 'sec-fetch-dest': 'document', 'sec-fetch-site': 'cross-site' },
  });
});

test("other pages cannot use the visitor's link", async () => {
  const [{ url, sibling, from }, other] = [await started(), await started()];
  const site = { 'sec-fetch-site': 'same-site' };
  const navigation = { ...site, 'sec-fetch-dest': 'document' };
  const origins = [
    other.url,
    'null',
    'https://b.example',
    sibling.replace('https', 'http'),
    `${sibling}:8443`,
    'https://x.apps.example',
  ];
  for (const origin of origins)
    expect([origin, await from({ origin })]).toEqual([origin, expect.stringMatching(UNWELCOME)]);
  for (const headers of [site, { ...site, referer: other.url, 'sec-fetch-dest': 'iframe' }])
    expect(await from(headers)).toMatch(UNWELCOME);
  for (const origin of [other.url, 'null']) expect(await from({ ...navigation, origin }, 'POST')).toMatch(UNWELCOME);
  for (const headers of [{ origin: url }, { ...site, origin: sibling }, { ...navigation, origin: other.url }])
    expect(await from(headers)).toBe('200 served');
});

test('a namespace with the same hash passes no preflight, and cannot call with the link', async () => {
  const edge = await MemoryEdge.start('private');
  const [shop, stranger] = await collide(edge);
  const [{ url }, own, foreign] = [
    await edge.ingress('api', { namespace: shop }),
    await edge.ingress('web', { namespace: shop }),
    await edge.ingress('web', { namespace: stranger }),
  ];
  expect(await edge.page(url, preflight(own.url))).toBe('204 ');
  for (const origin of [foreign.url, url, own.url.replace('web-', 'absent-')])
    expect(await edge.page(url, preflight(origin))).toMatch(PRIVATE);
  const headers = { ...cookieOf(await edge.link('api', shop)), origin: foreign.url, 'sec-fetch-site': 'same-site' };
  expect(await edge.page(url, { headers: { ...headers, upgrade: 'websocket' } })).toMatch(UNWELCOME);
  expect(edge.deliveries).toEqual([]);
  await edge.delivered(url, { method: 'POST', headers: { ...headers, 'sec-fetch-dest': 'document' } });
});

test('a namespace with the same hash cannot take a name, whether or not that is in use', async () => {
  const edge = await MemoryEdge.start();
  const [shop, stranger] = await collide(edge);
  const host = `${labelOf(edge.config.tenant.uid, { metadata: { namespace: shop, name: 'web' } }, '')}.apps.example`;
  const { url } = await edge.ingress('web', { namespace: stranger, rules: [rule(host, '/')] });
  expect([url, await edge.page(url)]).toEqual([`https://${host}`, expect.stringMatching(/^409 /)]);
  await edge.ingress('web', { namespace: shop, rules: [rule('', '/own')] });
  expect([await edge.page(`${url}/own`), await edge.page(url)]).toEqual([
    '200 served',
    expect.stringMatching(/^404 No rule/),
  ]);
});

test('a namespace with the same hash cannot probe the Ingress whose name it claims', async () => {
  const edge = await MemoryEdge.start('private');
  const [shop, stranger] = await collide(edge);
  const { url } = await edge.ingress('web', { namespace: shop });
  await edge.ingress('web', { namespace: stranger, rules: [rule(new URL(url).host, '/reset')] });
  const { body } = await edge.call('GET', `${INGRESS_PROBES_PATH}?namespace=${stranger}&name=web`);
  expect([body.probes, edge.deliveries]).toMatchObject([[{ status: 409 }], []]);
});

test("a rule keeps its own generated name, but not another Ingress's", async () => {
  const edge = await MemoryEdge.start();
  const url = edge.urlOf({ metadata: { namespace: 'default', name: 'web' } }, 'a.example');
  const rules = [rule(new URL(url).host, '/')];
  await edge.ingress('thief', { rules });
  expect(await edge.page(url)).toMatch(/^404 No Ingress/);
  await edge.ingress('web', { rules });
  await edge.delivered(url);
});

test('a host is compared without folding other characters into letters', () => {
  expect([labelBelow('A.K.example', 'k.example'), labelBelow('a.\u212a.example', 'k.example')]).toEqual([
    'a',
    undefined,
  ]);
});

test("a private response stays out of shared caches and other clusters' pages", async () => {
  const { edge, url, token } = await started();
  const given = {
    'cache-control': 'public, s-maxage=9, max-age=5',
    'cdn-cache-control': 'max-age=9',
    'cross-origin-resource-policy': 'cross-origin',
  };
  edge.respond = () => new Response(null, { headers: given });
  expect(Object.fromEntries((await edge.visit(url, { headers: cookieOf(token) })).headers)).toEqual({
    'cache-control': 'private, max-age=5',
    'cross-origin-resource-policy': 'same-origin',
    'origin-agent-cluster': '?1',
    vary: 'Sec-Fetch-Site',
  });
});

test("a call without credentials neither sends nor sets the application's cookies, and reads only what is allowed", async () => {
  const { edge, url, sibling, token } = await started();
  const headers = { cookie: `a=1; ${cookieOf(token).cookie}`, origin: sibling, 'gunwale-anonymous': '?1' };
  edge.respond = () => new Response(null, { status: 302, headers: { 'set-cookie': 'b=2', location: '/next' } });
  const { status, headers: got } = await edge.visit(url, { headers });
  expect([
    edge.deliveries[0]!.headers.cookie,
    got.get('set-cookie'),
    got.get('access-control-allow-origin'),
    status,
  ]).toEqual([undefined, null, null, 200]);
  edge.respond = () => new Response(null, { headers: { 'access-control-allow-origin': '*' } });
  expect((await edge.visit(url, { headers })).headers.get('access-control-allow-origin')).toBe(sibling);
});

test('a link and a name take a permission in their namespace', async () => {
  const { edge } = await started();
  const grant = (name: string, rules: object[]) =>
    edge.call('PUT', `/apis/rbac.authorization.k8s.io/v1/namespaces/default/roles/${name}`, {
      metadata: { name },
      rules,
    });
  await edge.call('POST', '/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings', {
    metadata: { name: 'ann' },
    roleRef: { kind: 'Role', name: 'ann' },
    subjects: [{ kind: 'User', name: 'ann' }],
  });
  const ann = { 'impersonate-user': 'ann' };
  const statuses = async () => [
    (await edge.app.call('POST', INGRESS_LINKS_PATH, { namespace: 'default', name: 'web' }, ann)).status,
    (await edge.app.call('GET', `${INGRESS_NAMES_PATH}?namespace=default&name=web`, undefined, ann)).status,
  ];
  await grant('ann', [{ apiGroups: [''], resources: ['services'], verbs: ['get'] }]);
  expect(await statuses()).toEqual([403, 403]);
  await grant('ann', [{ apiGroups: ['*'], resources: ['services/proxy', 'ingresses'], verbs: ['get', 'create'] }]);
  expect(await statuses()).toEqual([201, 200]);
});

test('a link lasts 30 days at most', async () => {
  const { edge } = await started();
  const statusFor = async (expirationSeconds: number) =>
    (await edge.app.call('POST', INGRESS_LINKS_PATH, { namespace: 'default', name: 'web', expirationSeconds })).status;
  expect([await statusFor(2_592_000), await statusFor(2_592_001)]).toEqual([201, 400]);
});
