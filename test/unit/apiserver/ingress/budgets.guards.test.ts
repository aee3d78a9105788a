import { expect, test, vi } from 'vitest';
import { affinityOf } from '../../../../src/apiserver/ingress/affinity.ts';
import { Budget } from '../../../../src/apiserver/ingress/budgets.ts';
import { overloaded } from '../../../../src/apiserver/ingress/page.ts';
import { planIngress } from '../../../../src/apiserver/ingress/plan.ts';
import { summarizePod } from '../../../../src/apiserver/ingress/pods.ts';
import { servingProblems } from '../../../../src/apiserver/ingress/review.ts';
import { addIngress, emptyRules, protectionOf, routeFor } from '../../../../src/apiserver/ingress/rules.ts';
import { summarizeService } from '../../../../src/apiserver/ingress/services.ts';
import { parseTarget } from '../../../../src/apiserver/ingress/target.ts';
import { isolateMemory } from '../../../../src/util/memory-budget.ts';
import { MAX_STEPS, metered, newMeter, spend } from '../../../../src/util/work-meter.ts';
import { MemoryEdge, rule, useHeldClock } from '../../../support/memory-edge.ts';

useHeldClock();

const ALL = [rule('', '/(.*) ImplementationSpecific')];
const COSTLY = { annotations: { 'use-regex': 'true' }, rules: [rule('', '/', '/(.*a){200}b ImplementationSpecific')] };
const INGRESSES = '/apis/networking.k8s.io/v1/namespaces/default/ingresses';
const padding = (length: number) => ({ headers: { padding: 'a'.repeat(length) } });

/** Opens visits that the pod does not respond to until `end` is called. */
async function flood(edge: MemoryEdge, url: string, count: number) {
  const [gate, before] = [Promise.withResolvers<void>(), edge.deliveries.length];
  edge.respond = ({ path }) => (path === '/wait' ? gate.promise : Promise.resolve()).then(() => new Response('served'));
  const visits: Promise<Response>[] = [];
  for (let i = 0; i < count; i++) {
    vi.advanceTimersByTime(1_000);
    visits.push(edge.visit(`${url}/wait`, padding(150_000)));
    await new Promise(setImmediate);
  }
  const end = async () => {
    gate.resolve();
    return (await Promise.all(visits)).map(({ status }) => status);
  };
  return { end, open: edge.deliveries.length - before };
}

test('a rewrite that repeats its capture 1,023 times is refused, and the author is warned', async () => {
  const edge = await MemoryEdge.start();
  const { url, warnings } = await edge.ingress('web', {
    annotations: { 'rewrite-target': '$1'.repeat(1_023) },
    rules: ALL,
  });
  expect(warnings).toContain('has $1 1023 times, so a request gets 414 if that is longer than about 32 characters');
  expect(await edge.page(`${url}/${'%ff'.repeat(5_000)}`)).toBe(
    '414 The annotation "rewrite-target" of this Ingress expands to more than 32768 characters for this request.',
  );
  expect(edge.deliveries).toEqual([]);
  expect((await edge.delivered(`${url}/a`)).path).toBe(`/${'a'.repeat(1_023)}`);
});

test('every template has the limit', async () => {
  const edge = await MemoryEdge.start();
  const template = `/${'$http_padding'.repeat(4)}`;
  const names = [
    'permanent-redirect',
    'temporal-redirect',
    'x-forwarded-prefix',
    'upstream-hash-by',
    'proxy-redirect-from',
    'proxy-redirect-to',
  ];
  for (const name of names) {
    const others = name.startsWith('proxy') && { 'proxy-redirect-from': '/a', 'proxy-redirect-to': '/b' };
    const { url, warnings } = await edge.ingress(name, { annotations: { ...others, [name]: template } });
    expect([warnings, await edge.page(url, padding(8_191))]).toEqual(['', expect.stringMatching(/^[23]0/)]);
    expect(await edge.page(url, padding(8_192))).toContain(`414 The annotation "${name}"`);
  }
});

test("a rewrite's path and query share the limit", async () => {
  const edge = await MemoryEdge.start();
  const { url } = await edge.ingress('web', { annotations: { 'rewrite-target': '/$1?$1' }, rules: ALL });
  expect((await edge.delivered(`${url}/${'a'.repeat(16_383)}`)).path).toHaveLength(32_768);
  expect(await edge.page(`${url}/${'a'.repeat(16_384)}`)).toMatch(/^414 The annotation/);
});

test('a long target or head is refused', async () => {
  const edge = await MemoryEdge.start();
  const { url } = await edge.ingress('web');
  await edge.delivered(`${url}/?${'a'.repeat(32_766)}`);
  expect(await edge.page(`${url}/?${'a'.repeat(32_767)}`)).toMatch(/^414 The path and query/);
  expect(await edge.page(url, padding(164_000))).toMatch(/^431 /);
});

test('the affinity cookie has a short name and path, and lists eight pods at most', async () => {
  const edge = await MemoryEdge.start();
  const annotations = {
    affinity: 'cookie',
    'session-cookie-name': 'a'.repeat(257),
    'session-cookie-path': '/'.repeat(1_025),
  };
  const { url, warnings } = await edge.ingress('web', { annotations });
  expect(warnings).toMatch(/exceeds 256 characters.*exceeds 1024 characters/);
  const { headers } = await edge.visit(url, { headers: { cookie: `INGRESSCOOKIE=<b>.${'a.'.repeat(100)}` } });
  expect(headers.get('set-cookie')).toMatch(/^INGRESSCOOKIE=\w+(\.a){7}; Path=\/;/);
});

test('a costly pattern is stopped, and repeating it slows down only its own Ingress', async () => {
  const edge = await MemoryEdge.start();
  const [{ url }, other] = [await edge.ingress('costly', COSTLY), await edge.ingress('other')];
  const statuses = [];
  for (let i = 0; i < 5; i++) statuses.push((await edge.visit(`${url}/${'a'.repeat(30_000)}`)).status);
  expect(statuses).toEqual([503, 503, 503, 503, 429]);
  expect((await edge.visit(other.url)).status).toBe(200);
  vi.advanceTimersByTime(1_000);
  expect((await edge.visit(url)).status).toBe(200);
});

test('large heads count as work', async () => {
  const edge = await MemoryEdge.start();
  const { url } = await edge.ingress('web');
  const statusesOf = async (count: number, length: number) => {
    const statuses = new Set();
    for (let i = 0; i < count; i++) statuses.add((await edge.visit(url, padding(length))).status);
    return [...statuses];
  };
  expect([await statusesOf(200, 8_000), await statusesOf(10, 150_000)]).toEqual([[200], [200, 429]]);
});

test('open visits hold memory up to a share, which leaves room for other Ingresses and the API', async () => {
  const [edge, neighbor] = [await MemoryEdge.start(), await MemoryEdge.start()];
  const [{ url }, other, foreign] = [
    await edge.ingress('web'),
    await edge.ingress('other'),
    await neighbor.ingress('web'),
  ];
  const { end, open } = await flood(edge, url, 20);
  try {
    expect(open).toBe(14);
    await edge.delivered(other.url);
    await neighbor.delivered(foreign.url);
    const largest = isolateMemory.tryReserve(0.8 * isolateMemory.limit);
    largest?.release();
    expect(largest).toBeDefined();
  } finally {
    await end();
  }
  expect((await end()).slice(13)).toEqual([200, ...Array(6).fill(429)]);
  expect(isolateMemory.usage.reserved).toBe(0);
});

test('the visitors of all clusters together hold a quarter of the budget at most', async () => {
  const floods = [];
  for (let i = 0; i < 4; i++) {
    const edge = await MemoryEdge.start();
    floods.push(await flood(edge, (await edge.ingress('web')).url, 14));
  }
  // Longer than a lease. The next reservation sweeps those that have expired.
  vi.advanceTimersByTime(100_000);
  isolateMemory.charge(0).release();
  const { reserved } = isolateMemory.usage;
  for (const { end } of floods) await end();
  expect(floods.map(({ open }) => open)).toEqual([14, 7, 4, 2]);
  expect(reserved / isolateMemory.limit).toBeCloseTo(0.24, 1);
  expect(reserved).toBeLessThan(isolateMemory.limit / 4);
});

test('a visit holds memory while it waits for the routes, for its body and for the pod, and not after its client has left', async () => {
  const edge = await MemoryEdge.start();
  const { url } = await edge.ingress('web');
  const client = new AbortController();
  const held: number[] = [];
  edge.respond = () => {
    held.push(isolateMemory.usage.reserved);
    client.abort();
    held.push(isolateMemory.usage.reserved);
    return new Response();
  };
  using reservations = vi.spyOn(isolateMemory, 'tryReserve');
  await edge.visit(url, { method: 'POST', body: 'a'.repeat(30_000), signal: client.signal, ...padding(10_000) });
  expect(reservations.mock.calls[0]!.slice(0, 2)).toEqual([expect.closeTo(10_000, -3), 'visit']);
  expect(held.map((bytes) => bytes >> 10)).toEqual([62, 0]);
});

test('only a small body is buffered, and a HEAD has none', async () => {
  const edge = await MemoryEdge.start();
  const { url } = await edge.ingress('web');
  const isStreamed = async (length: number) =>
    (await edge.delivered(url, { method: 'POST', body: 'a'.repeat(length) })).isStreamed;
  expect([await isStreamed(32_768), await isStreamed(32_769)]).toEqual([false, true]);
  expect(await edge.page(url, { method: 'HEAD', body: 'a' })).toMatch(/^400 A HEAD/);
});

test('a cluster buffers the bodies of 128 requests at most', async () => {
  const edge = await MemoryEdge.start();
  const { url } = await edge.ingress('web');
  const gate = Promise.withResolvers<void>();
  await edge.delivered(url);
  edge.respond = () => gate.promise.then(() => new Response());
  const visits = Array.from({ length: 130 }, () => edge.visit(url, { method: 'POST', body: 'a' }));
  await new Promise(setImmediate);
  const buffered = edge.deliveries.filter(({ method, isStreamed }) => method === 'POST' && !isStreamed).length;
  gate.resolve();
  await Promise.all(visits);
  expect(buffered).toBe(128);
});

test('requests and new WebSockets have rate limits', async () => {
  const edge = await MemoryEdge.start('public', { limits: { ingressRequestsPerSecond: 10, requestsPerSecond: 10 } });
  const { url } = await edge.ingress('web');
  const passed = async (headers: Record<string, string>) => {
    vi.advanceTimersByTime(10_000);
    let count = 0;
    while (count < 50 && (await edge.visit(url, { headers })).status === 200) count++;
    return count;
  };
  expect([await passed({}), await passed({ upgrade: 'websocket' })]).toEqual([20, 2]);
});

test('a namespace with too many paths is refused, and its author is warned', async () => {
  const edge = await MemoryEdge.start();
  const { url } = await edge.ingress('web');
  await edge.delivered(url);
  const { warnings } = await edge.ingress('many', {
    rules: [rule('', ...Array.from({ length: 4_998 }, (_, i) => `/${i}`))],
  });
  expect(warnings).toContain('exceed 5000 hosts and paths');
  expect(await edge.page(url)).toMatch(/^503 The Ingresses of this namespace are not served/);
  await edge.call('DELETE', `${INGRESSES}/many`);
  await edge.delivered(url);
});

test('a namespace with too many bytes is read under the budget, refused, and not read for each request', async () => {
  const edge = await MemoryEdge.start();
  const { url } = await edge.ingress('web');
  const key = '/registry/ingress/default/web';
  const { value, meta } = (await edge.app.keyspace.get([key], { type: 'linearizable' })).records[0]!;
  const large = Buffer.from(
    Buffer.from(value)
      .toString()
      .replace('"gunwale"', `"${'a'.repeat(1 << 20)}"`),
  );
  for (let i = 0; i < 7; i++)
    await edge.app.keyspace.propose({
      conditions: [],
      operations: [{ type: 'put', key: key + i, value: large, meta }],
    });
  using reservations = vi.spyOn(isolateMemory, 'tryReserve');
  const statuses = [];
  for (let i = 0; i < 3; i++) statuses.push((await edge.visit(url)).status);
  expect(statuses).toEqual([503, 503, 503]);
  expect(reservations.mock.calls.filter(([bytes, kind]) => kind === 'visit' && bytes >= 65_536)).toHaveLength(5);
  expect(isolateMemory.usage.reserved).toBe(0);
});

async function multiplyEndpoints(edge: MemoryEdge, portCount: number): Promise<void> {
  const ports = Array.from({ length: portCount }, (_, i) => ({ name: `p${i}`, port: 80 + i }));
  const endpoints = Array.from({ length: 400 }, (_, i) => ({
    addresses: ['10.1.0.7'],
    targetRef: { kind: 'Pod', namespace: 'default', name: `web${i || ''}` },
  }));
  await edge.call('PATCH', '/api/v1/namespaces/default/services/web', { spec: { ports } });
  await edge.call('PATCH', '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/web', { ports, endpoints });
}

test('ports that multiply the endpoints are refused', async () => {
  const edge = await MemoryEdge.start();
  const { url } = await edge.ingress('web');
  await multiplyEndpoints(edge, 80);
  expect(await edge.page(url)).toMatch(/^503 The Ingresses of this namespace are not served/);
});

test('routes are planned again only after a change', async () => {
  const edge = await MemoryEdge.start();
  const { url } = await edge.ingress('web');
  using decodings = vi.spyOn(TextDecoder.prototype, 'decode');
  const count = () => decodings.mock.results.filter(({ value }) => value.startsWith('{"kind":"Ingress"')).length;
  await edge.delivered(url);
  const first = count();
  vi.advanceTimersByTime(5_000);
  await edge.delivered(url);
  expect([first > 0, count()]).toEqual([true, first]);
  const endpoints = [{ addresses: ['10.1.0.7'], conditions: { ready: false } }];
  await edge.call('PATCH', '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/web', { endpoints });
  expect([await edge.page(url), count()]).toEqual([expect.stringMatching(/^503 .*no ready pod/), first]);
  const annotations = { 'konghq.com/plugins': 'key-auth' };
  await edge.call('PATCH', '/api/v1/namespaces/default/services/web', { metadata: { annotations } });
  expect(await edge.page(url)).toMatch(/^403 /);
});

test('planning stops when its meter runs out', async () => {
  const metadata = { namespace: 'default', name: 'web' };
  const within = (steps: number, work: () => unknown) => () => metered({ steps }, work);
  const plan = (annotations: Record<string, string>, count: number) => () =>
    planIngress(
      { metadata: { ...metadata, annotations }, spec: { rules: [rule('', ...Array(count).fill('/'))] } },
      new Map(),
    );
  const ports = Array.from({ length: 110 }, (_, i) => ({ name: `p${i}`, port: 1 + i }));
  const slices = [{ metadata, ports, endpoints: Array(1_000).fill({}) }];
  expect(within(100_000, plan({}, 100))).not.toThrow();
  expect(within(100_000, plan({}, 1_000))).toThrow('steps');
  expect(within(100_000, plan({ 'nginx.org/server-snippets': ' '.repeat(20_000) }, 1))).toThrow('steps');
  const service = { metadata, spec: { ports } };
  expect(within(MAX_STEPS, () => summarizeService(service, slices))).toThrow('memory');
  const source = { services: async () => [service], slices: async () => slices };
  const problems = await servingProblems({ metadata, spec: { rules: [rule('', '/')] } }, source);
  expect(problems).toMatchObject([{ reason: 'TooManyRules' }]);
});

test('a namespace whose routes are costly to read is read at a limited rate', async () => {
  const edge = await MemoryEdge.start();
  const { url } = await edge.ingress('web');
  await edge.delivered(url);
  vi.advanceTimersByTime(2_000);
  new Budget(edge.config, 'namespace/default').compute(newMeter(), () => spend(50_000_000), overloaded);
  expect((await edge.visit(url)).status).toBe(429);
  vi.advanceTimersByTime(2_000);
  await edge.delivered(url);
});

test('variables count the text that they search', async () => {
  const edge = await MemoryEdge.start();
  const template = Array.from({ length: 100 }, (_, i) => `$cookie_${i}`).join('');
  const { url } = await edge.ingress('web', { annotations: { 'upstream-hash-by': template } });
  await edge.delivered(url, { headers: { cookie: `a=${'b'.repeat(4_000)}` } });
  expect(await edge.page(url, { headers: { cookie: `a=${'b'.repeat(20_000)}` } })).toMatch(/^503 .*too costly/);
});

test('each host, path, protection and endpoint counts as work', () => {
  const rules = emptyRules();
  const stepsOf = (work: () => unknown): number => {
    const meter = newMeter();
    metered(meter, work);
    return MAX_STEPS - meter.steps;
  };
  const add = (name: string, annotations: Record<string, string>, given: ReturnType<typeof rule>[]) => {
    const ingress = { metadata: { namespace: 'default', name, annotations }, spec: { rules: given } };
    const plan = planIngress(ingress, new Map());
    return stepsOf(() => addIngress(rules, 'default', ingress, plan));
  };
  const hundred = Array.from({ length: 100 }, (_, i) => `${i}`);
  add('open', { 'nginx.ingress.kubernetes.io/affinity': 'cookie' }, [rule('a', '/')]);
  add('locked', { 'konghq.com/plugins': 'auth' }, [rule('a', '/api', '/api/v1')]);
  add('deeper', {}, [rule('a', '/api/v1/docs')]);
  const site = [...rules.sites.values()][0]!;
  const [match, path] = [routeFor(rules, site, '/')!, '/api/v1/docs'];
  const deeper = routeFor(rules, site, path);
  const endpoints = hundred.map((name) => ({ targetRef: { kind: 'Pod', namespace: 'default', name } }));
  const [metadata, ports] = [{ namespace: 'default', name: 'web' }, [{ port: 80 }]];
  const services = new Map([
    ['web', summarizeService({ metadata, spec: { ports } }, [{ metadata, ports, endpoints }])],
  ]);
  expect([
    add(
      'hosts',
      {},
      hundred.map((host) => rule(host)),
    ),
    stepsOf(() => routeFor(rules, site, path)),
    stepsOf(() => protectionOf(rules, site, path, deeper)),
    stepsOf(() => affinityOf(match.route, services, { host: 'a', target: parseTarget('https://a/'), headers: {} })),
  ]).toEqual([400_000, 42, 109, 5_000]);
});

test('the routes keep 256 ports of a pod on the host network', () => {
  const ports = Array.from({ length: 300 }, (_, i) => ({ containerPort: 1 + i }));
  expect(
    summarizePod({ metadata: {}, spec: { hostNetwork: true, containers: [{ ports }] } }, 1).hostPorts,
  ).toHaveLength(256);
});
