import { expect, test } from 'vitest';
import { MemoryEdge, rule, useHeldClock } from '../../../support/memory-edge.ts';

useHeldClock();

async function started(annotations: Record<string, string> = {}, path = '/') {
  const edge = await MemoryEdge.start();
  return { edge, ...(await edge.ingress('web', { annotations, rules: [rule('', `${path} ImplementationSpecific`)] })) };
}

const CREDENTIALS = {
  cookie: 'a=1; __Host-gunwale-link=SECRET; __Host-gunwale-link-return=SECRET; CF_Authorization=SECRET; b=2',
  'cf-access-jwt-assertion': 'SECRET',
  referer: 'https://a.example/?gunwale%2Dlink=SECRET',
  'x-forwarded-host': 'SECRET',
  'ping-from': 'https://a.example/?gunwale-link=eyJSECRET',
  'x-real-ip': 'SECRET',
  'cf-connecting-ip': '192.0.2.1',
};

test('variables see no credential and no forged header', async () => {
  const { edge, url } = await started({ 'x-forwarded-prefix': '/$http_cookie' });
  const { headers } = await edge.delivered(url, { headers: CREDENTIALS });
  expect(headers['x-forwarded-prefix']).toBe('/a=1;%20b=2');
  expect(JSON.stringify(headers)).not.toContain('SECRET');
  const target =
    'https://elsewhere.example/?a=$cookie_CF_Authorization&b=$http_CF_Access_Jwt_Assertion$http_referer&c=$cookie_b&$args&$remote_addr';
  const redirecting = await edge.ingress('away', { annotations: { 'temporal-redirect': target } });
  const response = await edge.visit(`${redirecting.url}/?x=1&y;Gunwale_Link=SECRET`, { headers: CREDENTIALS });
  expect(response.headers.get('location')).toBe('https://elsewhere.example/?a=&b=&c=2&x=1&192.0.2.1');
});

test('affinity cannot use the name of a credential', async () => {
  const { edge, url, warnings } = await started({ affinity: 'cookie', 'session-cookie-name': 'CF_Authorization' });
  expect(warnings).toContain('that name is reserved');
  expect((await edge.visit(url)).headers.get('set-cookie')).toMatch(/^INGRESSCOOKIE=/);
});

test('a pod gets no forwarding header of the visitor, in any spelling', async () => {
  const { edge, url } = await started();
  const names =
    'forwarded proxy x-forwarded-user x_forwarded_for x.forwarded.for x-original-url cf_connecting_ip cf-access-token hop te gunwale_anonymous';
  const forged = Object.fromEntries(names.split(' ').map((name) => [name, 'forged']));
  const { headers } = await edge.delivered(url, {
    headers: { ...forged, connection: 'hop', own_header: 'gunwale-link=' },
  });
  expect(headers).toEqual({
    own_header: 'gunwale-link=',
    'x-forwarded-host': new URL(url).host,
    'x-forwarded-port': '443',
    'x-forwarded-proto': 'https',
  });
});

const DISGUISED = [
  '\u2000__Host-session=x',
  '\xe2\x80\x80__Host-session=x',
  '\xa0__Secure-session=x',
  '%5F_Host-session=x',
  '..Host-session=x',
  '__Ho\u017ft-session=x',
  '=session=x',
  '=__Host-session',
  'a=1 __Host-session=x',
  'a,__Host-session=x',
  'a=1, CF_Authorization=x',
  '__Host-gunwale-link=x',
];
const ORDINARY = ['__Host-session=x', 'a=b=c', '_host-name=1', 'caf\xe9=1', 'flag', 'my_CF_Session=1'];

test('a pod gets no cookie that it could take for another', async () => {
  const { edge, url } = await started();
  const cookieOf = async (cookie: string) => (await edge.delivered(url, { headers: { cookie } })).headers.cookie;
  for (const cookie of DISGUISED) expect([cookie, await cookieOf(`${cookie}; z=1`)]).toEqual([cookie, 'z=1']);
  for (const cookie of [...ORDINARY, '\u2000session=x']) expect(await cookieOf(cookie)).toBe(cookie);
});

test('a run of combining marks is never normalized as a whole', async () => {
  const { edge, url } = await started();
  // That would join the first mark to the letter, and make the name look like a disguised prefix.
  const cookie = `\uff45${'\u0301'.repeat(50)}${'\u0316'.repeat(50)}Host-a=1`;
  expect((await edge.delivered(url, { headers: { cookie } })).headers.cookie).toBe(cookie);
});

test('a link leaves the URL in any spelling, and the rest of the query stays', async () => {
  const { edge, url } = await started();
  const response = await edge.visit(`${url}/?a=1&&gunwale%2Dlink=x&gunwale-link-start&b=gunwale-link`);
  expect(response.headers.get('location')).toBe(`${url}/?a=1&&b=gunwale-link`);
});

test('a name is read without trimming other white space', async () => {
  const { edge, url } = await started({ 'x-forwarded-prefix': '/$cookie_user' });
  const cookie = '\u2000user=planted; user; User=other;\t user = own';
  expect((await edge.delivered(url, { headers: { cookie } })).headers['x-forwarded-prefix']).toBe('/own');
});

test('a pod sets no disguised or reserved cookie', async () => {
  const { edge, url } = await started();
  const given = [...DISGUISED.filter((one) => !/[\u0100-\uffff]/.test(one)), ...ORDINARY];
  edge.respond = () => new Response('', { headers: given.map((one) => ['set-cookie', `${one}; Path=/`]) });
  expect((await edge.visit(url)).headers.getSetCookie()).toEqual(ORDINARY.map((one) => `${one}; Path=/`));
});

test('a response affects only its own host', async () => {
  const { edge, url } = await started();
  const cookie = 'domain=1; DOMAIN = apps.example;\xa0domain=apps.example; Path=/';
  const headers = {
    'set-cookie': cookie,
    'set-cookie2': 'a=1',
    'clear-site-data': '"*"',
    'alt-svc': 'h2=":1"',
    'origin-agent-cluster': '?0',
  };
  edge.respond = () => new Response(null, { headers });
  expect([...(await edge.visit(url)).headers]).toEqual([
    ['origin-agent-cluster', '?1'],
    ['set-cookie', 'domain=1; Path=/'],
  ]);
});

test('the pod gets the path that was matched', async () => {
  const { edge, url } = await started({}, '/public');
  for (const path of ['/admin%2F..%2Fpublic', '/public/..;/admin', '/public/..\\admin'])
    expect(await edge.page(url + path)).toMatch(/^400 .*read in different ways/);
  expect(await edge.page(`${url}/public/%2e%2e/admin`)).toMatch(/^404 No rule/);
  expect((await edge.delivered(`${url}/admin/../public/a`)).path).toBe('/public/a');
  expect((await edge.delivered(`${url}//public//a`)).path).toBe('/public/a');
  expect((await edge.delivered(`${url}/public//a`)).path).toBe('/public//a');
});

test('a capture or a variable cannot leave the rewritten path', async () => {
  const { edge, url } = await started({ 'rewrite-target': '/public/$1$http_end?q=$1' }, '/static(.*)');
  expect(await edge.page(`${url}/static../secret`)).toMatch(/^400 /);
  expect((await edge.delivered(`${url}/static`, { headers: { end: '..#' } })).path).toBe('/public/..%23?q=');
  expect((await edge.delivered(`${url}/static%3Fa&b`)).path).toBe('/public/%3Fa&b?q=%3Fa%26b');
  expect((await edge.delivered(`${url}/static`, { headers: { end: 'a b' } })).path).toBe('/public/a%20b?q=');
});

test('an annotation with white space or an unknown variable is ignored and reported', async () => {
  const { edge, url, warnings } = await started({
    'rewrite-target': '/a\r\nb: c',
    'x-forwarded-prefix': '/$secret',
  });
  expect(warnings).toMatch(/must be a URL or a path.*\$secret is not supported/);
  expect((await edge.delivered(url)).headers['x-forwarded-prefix']).toBeUndefined();
});

test("only a redirect to the Ingress's own host is moved to the generated name", async () => {
  const edge = await MemoryEdge.start();
  const { url } = await edge.ingress('web', { rules: [rule('a.example', '/')] });
  edge.respond = ({ headers }) => new Response(null, { status: 302, headers: { location: headers.to! } });
  const locationOf = async (to: string) => (await edge.visit(url, { headers: { to } })).headers.get('location');
  expect(await locationOf('http://A.example:80/x')).toBe(`${url}/x`);
  for (const to of ['https://a.example@b.example/', 'http://other.apps.example/'])
    expect(await locationOf(to)).toBe(to);
});
