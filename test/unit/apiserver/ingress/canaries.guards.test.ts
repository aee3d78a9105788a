import { expect, test, vi } from 'vitest';
import { mergeCanaries } from '../../../../src/apiserver/ingress/canaries.ts';
import { planIngress } from '../../../../src/apiserver/ingress/plan.ts';
import { INGRESS_PROBES_PATH, type Probe } from '../../../../src/machinery/meta/probes.ts';
import { metered, newMeter, WorkExceeded } from '../../../../src/util/work-meter.ts';
import { backend, nginxAnnotations } from '../../../support/ingress.ts';
import { MemoryEdge, rule, useHeldClock } from '../../../support/memory-edge.ts';

useHeldClock();

const HOST = 'a.example';
const SERVICES: Record<string, string> = { '10.1.0.7': 'web', '10.1.0.8': 'cart', '10.1.0.9': 'next' };
const ALL = { 'canary-weight': '100' };
type Annotations = Record<string, string>;

async function started(own: Annotations = {}, host = HOST) {
  const edge = await MemoryEdge.start();
  await edge.service('cart', 'default', ['10.1.0.8']);
  await edge.service('next', 'default', ['10.1.0.9']);
  const { url } = await edge.ingress('shop', { annotations: own, rules: [rule(host, '/')] });
  // Its name sorts first, so that order cannot hide it.
  const canary = (annotations: Annotations, paths = ['/ Prefix next'], name = 'canary', on = host) =>
    edge.ingress(name, { annotations: { canary: 'true', ...annotations }, rules: [rule(on, ...paths)] });
  const served = async (address: string, headers = {}) =>
    SERVICES[(await edge.delivered(address, { headers })).address];
  const probed = async (name: string) =>
    (await edge.call('GET', `${INGRESS_PROBES_PATH}?namespace=default&name=${name}`)).body.probes.map(
      ({ service, status }: Probe) => `${service} ${status}`,
    );
  return { edge, url, canary, served, probed };
}

test('a canary of weight 0 gets no request under any name', async () => {
  const { edge, url, canary, served, probed } = await started();
  const cart = await edge.ingress('cart', { rules: [rule(HOST, '/cart Prefix cart')] });
  const own = await canary({ 'canary-weight': '0' }, ['/ Prefix next', '/cart Prefix next']);
  for (const name of [url, cart.url, own.url])
    expect([await served(`${name}/`), await served(`${name}/cart`)]).toEqual(['web', 'cart']);
  expect([own.warnings, await probed('canary')]).toEqual(['', []]);
});

const HEADER = { 'canary-by-header': 'X-New' };
const COOKIE = { 'canary-by-cookie': 'new' };

// The random number is 0.295.
test.each<[Annotations, Annotations, string]>([
  [{ 'canary-weight': '30' }, {}, 'next'],
  [{ 'canary-weight': '29' }, {}, 'web'],
  [{ 'canary-weight': '30', 'canary-weight-total': '1000' }, {}, 'web'],
  [{ 'canary-weight': '5', 'canary-weight-total': '10' }, {}, 'web'],
  [HEADER, { 'x-new': 'always' }, 'next'],
  [HEADER, { 'x-new': 'constructor' }, 'web'],
  [{ ...HEADER, ...ALL }, { 'x-new': 'never' }, 'web'],
  [{ ...HEADER, ...ALL }, { 'x-new': 'other' }, 'next'],
  [{ ...HEADER, 'canary-by-header-value': 'v2' }, { 'x-new': 'v2' }, 'next'],
  [{ ...HEADER, 'canary-by-header-value': 'v2' }, { 'x-new': 'always' }, 'web'],
  [{ ...HEADER, ...ALL, 'canary-by-header-value': 'v2' }, { 'x-new': 'never' }, 'next'],
  [{ ...HEADER, 'canary-by-header-pattern': 'v[23]' }, { 'x-new': 'is v3' }, 'next'],
  [{ ...HEADER, 'canary-by-header-pattern': 'v[23]' }, { 'x-new': 'v4' }, 'web'],
  [COOKIE, { cookie: 'a=b; new=always' }, 'next'],
  [{ ...COOKIE, ...ALL }, { cookie: 'new=never' }, 'web'],
  [{ ...HEADER, ...COOKIE }, { 'x-new': 'never', cookie: 'new=always' }, 'web'],
])('with %j, a request with %j goes to %s under both names', async (annotations, headers, expected) => {
  const { url, canary, served } = await started();
  const own = await canary(annotations);
  using _random = vi.spyOn(Math, 'random').mockReturnValue(0.295);
  expect([own.warnings, await served(url, headers), await served(own.url, headers)]).toEqual(['', expected, expected]);
});

test('rules without a host, and default backends, have canaries too', async () => {
  const { edge, url, canary, served } = await started({}, '');
  const own = await canary(HEADER);
  const main = await edge.ingress('main', { rules: [{ host: HOST }], spec: { defaultBackend: backend('cart') } });
  const annotations = { canary: 'true', ...HEADER };
  const twin = await edge.ingress('twin', {
    annotations,
    rules: [{ host: HOST }],
    spec: { defaultBackend: backend('next') },
  });
  const seen = [];
  for (const name of [url, own.url, main.url, twin.url])
    seen.push(await served(name), await served(name, { 'x-new': 'always' }));
  expect(seen.join()).toBe('web,next,web,next,cart,next,cart,next');
});

test("a canary takes its share of every path of the primary's backend, with the primary's annotations", async () => {
  const { edge, url, canary } = await started({ 'rewrite-target': '/main' });
  const other = await edge.ingress('other', { rules: [rule('b.example', '/')] });
  const { warnings } = await canary({ ...ALL, 'rewrite-target': '/own' });
  expect(warnings).toContain('the rewrite-target of this canary is ignored');
  expect(await edge.delivered(url)).toMatchObject({ address: '10.1.0.9', path: '/main' });
  expect(await edge.delivered(other.url)).toMatchObject({ address: '10.1.0.9', path: '/' });
});

test('a session stays on its side', async () => {
  const { edge, url, canary, served } = await started({ affinity: 'cookie' });
  await canary(HEADER);
  for (const [word, opposite, service] of [
    ['always', 'never', 'next'],
    ['never', 'always', 'web'],
  ] as const) {
    const { headers } = await edge.visit(url, { headers: { 'x-new': word } });
    expect(await served(url, { 'x-new': opposite, cookie: headers.get('set-cookie')!.split(';')[0]! })).toBe(service);
  }
});

test('a canary without a pod is passed over, and a primary without one gives 503', async () => {
  const { edge, url, canary, served, probed } = await started();
  await canary(ALL, ['/ Prefix gone']);
  expect([await served(url), await probed('shop'), await probed('canary')]).toEqual(['web', ['web 200'], ['gone 503']]);
  const empty = await edge.ingress('empty', { rules: [rule('b.example', '/ Prefix none')] });
  await canary(ALL, undefined, 'second', 'b.example');
  expect([await edge.page(empty.url), await probed('empty')]).toEqual([expect.stringMatching(/^503/), ['none 503']]);
});

test.each<[string[], RegExp]>([
  [['/ Prefix next', '/cart Prefix next'], /path \\"\/cart\\" of this canary is in no other .* gets no requests/],
  [['/ Exact next'], /same host and pathType/],
  [['/ Prefix web'], /has no effect/],
])('a canary with %j gets no request, and a warning', async (paths, warning) => {
  const { url, canary, served, probed } = await started();
  const own = await canary(ALL, paths);
  expect(own.warnings).toMatch(warning);
  for (const address of [url, `${url}/cart`, own.url, `${own.url}/cart`]) expect(await served(address)).toBe('web');
  expect(await probed('canary')).toEqual([]);
});

test('a backend has one canary', async () => {
  const { url, canary, served } = await started();
  await canary(ALL);
  expect((await canary(ALL, ['/ Prefix cart'], 'second')).warnings).toContain('a backend has one canary');
  expect(await served(url)).toBe('next');
});

test('a canary whose host has no primary serves its own name, unless its weight is 0', async () => {
  const { edge, canary, served } = await started();
  const waiver = { 'gunwale.dev/serve-unprotected': 'true' };
  const some = await canary({ ...waiver, 'canary-weight': '1' }, undefined, 'some', 'b.example');
  const none = await canary(waiver, undefined, 'none', 'c.example');
  expect([await served(some.url), some.warnings]).toEqual(['next', expect.stringContaining('gets all requests')]);
  expect([await edge.page(none.url), none.warnings]).toEqual([
    expect.stringMatching(/^404/),
    expect.stringContaining('weight of 0'),
  ]);
});

test.each<[Annotations, RegExp]>([
  [{ 'canary-weight': '10%' }, /canary-weight\\" is ignored: it must be a whole number/],
  [{ 'canary-by-header-value': 'v2' }, /canary-by-header-value\\" is ignored/],
  [{ ...HEADER, 'canary-by-header-pattern': '(?!a)' }, /RE2 syntax/],
  [{ canary: 'false', ...ALL }, /canary-weight\\" is ignored/],
])('%j gets a warning', async (annotations, warning) => {
  expect((await (await started()).canary(annotations)).warnings).toMatch(warning);
});

test("a probe goes to its own Ingress's side, whatever the weight", async () => {
  const { edge, canary, probed } = await started();
  await canary({ 'canary-weight': '50' });
  for (const random of [0, 0.99]) {
    using _random = vi.spyOn(Math, 'random').mockReturnValue(random);
    expect([await probed('shop'), await probed('canary')]).toEqual([['web 200'], ['next 200']]);
  }
  expect(edge.deliveries.map(({ address }) => SERVICES[address]).join()).toBe('web,next,web,next');
});

test("a canary's protection holds for the requests that it takes from another host", async () => {
  const { edge, canary } = await started();
  const other = await edge.ingress('other', { rules: [rule('b.example', '/')] });
  await canary({ ...ALL, 'auth-type': 'basic' });
  expect([await edge.page(other.url), edge.deliveries]).toEqual([expect.stringMatching(/^403/), []]);
});

test("a protection of the primary's Service holds for the requests that the canary takes", async () => {
  const { edge, url, canary } = await started({}, '');
  await edge.ingress('closed', { annotations: { 'auth-type': 'basic' }, rules: [rule('', '/')] });
  await canary(ALL);
  expect([await edge.page(url), edge.deliveries]).toEqual([expect.stringMatching(/^403/), []]);
});

test('a minion without its master stays closed for the requests that the canary takes', async () => {
  const { edge, url, canary } = await started({ 'nginx.org/mergeable-ingress-type': 'minion' });
  await canary(ALL);
  expect([await edge.page(url), edge.deliveries]).toEqual([expect.stringMatching(/^403 .*it is a minion/), []]);
});

test('a canary without a host stays closed where a protected Ingress has its path', async () => {
  const { edge, url, canary } = await started({}, '');
  const rules = [rule('', '/ ImplementationSpecific cart')];
  await edge.ingress('closed', { annotations: { 'auth-type': 'basic' }, rules });
  const own = await canary(ALL);
  const closed = expect.stringMatching(/^403/);
  expect(own.warnings).toContain('of the Ingress \\"closed\\" also holds');
  expect([await edge.page(url), await edge.page(own.url), edge.deliveries]).toEqual([closed, closed, []]);
});

test('a canary without a host is not merged if several applications have its path', async () => {
  const { edge, url, canary, served } = await started({}, '');
  const other = await edge.ingress('other', { rules: [rule('', '/ Prefix cart')] });
  const own = await canary(ALL);
  expect([await served(url), await served(other.url), await served(own.url)]).toEqual(['web', 'cart', 'next']);
  expect(own.warnings).toMatch(/leads to several Services in other Ingresses.* gets all requests/);
});

test("a canary's name opens no other path that its primary has without a host", async () => {
  const { edge, canary, served } = await started();
  await edge.ingress('wide', { rules: [rule('', '/docs', '/admin Prefix cart'), rule('b.example', '/b')] });
  const [hostless, named] = [
    await canary(HEADER, ['/docs Prefix next'], 'hostless', ''),
    await canary(HEADER, ['/b Prefix next'], 'named', 'b.example'),
  ];
  expect([await served(`${hostless.url}/docs`), await served(`${named.url}/b`)]).toEqual(['web', 'web']);
  for (const { url } of [hostless, named]) expect(await edge.page(`${url}/admin`)).toMatch(/^404 No rule/);
});

test("a canary's default backend is not merged with that of another host", async () => {
  const { edge, served } = await started();
  const withDefault = (name: string, host: string, annotations = {}) =>
    edge.ingress(name, { annotations, rules: [{ host }], spec: { defaultBackend: backend(name) } });
  const other = await withDefault('cart', 'b.example');
  const own = await withDefault('next', 'c.example', { canary: 'true', ...HEADER });
  expect([await served(other.url, { 'x-new': 'always' }), await served(own.url)]).toEqual(['cart', 'next']);
});

test('the pairs of canaries and primaries are metered', () => {
  const merge = (count: number) => {
    const plans = Array.from({ length: 2 * count }, (_, i) => {
      const metadata = { name: `i${i}`, annotations: nginxAnnotations({ canary: `${i < count}` }) };
      return [metadata.name, planIngress({ metadata, spec: { rules: [rule(HOST, '/')] } }, new Map())] as const;
    });
    return metered(newMeter(), () => mergeCanaries(new Map(plans)));
  };
  expect(merge(100).outcomes.size).toBe(100);
  expect(() => merge(300)).toThrow(WorkExceeded);
});
