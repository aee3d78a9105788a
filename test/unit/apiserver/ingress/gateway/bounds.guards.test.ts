import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { Budget } from '../../../../../src/apiserver/ingress/budgets.ts';
import { kindsOf } from '../../../../../src/apiserver/ingress/gateway/kinds.ts';
import { capturesOf, matchesWhole, requiredStartOf } from '../../../../../src/apiserver/ingress/patterns.ts';
import { RecordReader } from '../../../../../src/apiserver/ingress/route-records.ts';
import { Routes } from '../../../../../src/apiserver/ingress/routes.ts';
import { readTable } from '../../../../../src/apiserver/ingress/table.ts';
import { currentPolicy } from '../../../../../src/apiserver/policy/bundle.ts';
import type { TenantUid } from '../../../../../src/machinery/api/identity.ts';
import { encodeStored } from '../../../../../src/machinery/codec/stored.ts';
import { GATEWAY_GROUP, ROUTE_REPORT_PATH } from '../../../../../src/machinery/meta/gateway.ts';
import { INGRESS_PROBES_PATH } from '../../../../../src/machinery/meta/probes.ts';
import { PLAIN_META, UnavailableError } from '../../../../../src/protocol/storage/keyspace.ts';
import { isolateMemory } from '../../../../../src/util/memory-budget.ts';
import { PrefixTree } from '../../../../../src/util/prefix-tree.ts';
import { userRegex } from '../../../../../src/util/user-regex.ts';
import { newMeter, spend } from '../../../../../src/util/work-meter.ts';
import { ADMITS_ALL, EXTENSION, listener, on, RouteEdge, ruleOf, to } from '../../../../support/http-routes.ts';
import { nginxAnnotations } from '../../../../support/ingress.ts';
import { rule, useHeldClock } from '../../../../support/memory-edge.ts';
import { viewOf } from '../../../../support/view.ts';

useHeldClock();

const HOST = 'a.example.com';
const REFUSED = /^503 The Ingresses, HTTPRoutes and Gateways of this namespace are not served, because /;
const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));

interface Stored {
  namespace?: string;
  annotations?: Record<string, string>;
  spec: object;
}

/** Without the API, which would review the whole namespace for each. */
async function store(routes: RouteEdge, kind: 'Ingress' | 'HTTPRoute', all: Stored[]): Promise<void> {
  const [apiVersion, prefix] =
    kind === 'Ingress' ? ['networking.k8s.io/v1', 'ingress'] : [`${GATEWAY_GROUP}/v1`, `${GATEWAY_GROUP}/httproutes`];
  const operations = all.map(({ namespace = 'default', annotations, spec }) => {
    const name = `x${crypto.randomUUID()}`;
    const own = kind === 'Ingress' ? { ingressClassName: 'gunwale' } : { parentRefs: [{ name: 'gunwale' }] };
    const object = { apiVersion, kind, metadata: { name, namespace, annotations }, spec: { ...own, ...spec } };
    const { value, tag } = encodeStored(object, kind === 'Ingress' ? 0 : 1);
    return {
      type: 'put' as const,
      key: `/registry/${prefix}/${namespace}/${name}`,
      value,
      meta: { ...PLAIN_META, tag },
    };
  });
  await routes.edge.app.keyspace.propose({ conditions: [], operations });
  vi.advanceTimersByTime(2_000);
}

async function tableOf({ edge: { app, config } }: RouteEdge) {
  const kinds = kindsOf(await currentPolicy(config.tenant.uid as TenantUid, viewOf(app.keyspace)));
  return readTable(new RecordReader(app.keyspace), config, kinds, 'default');
}

async function stepsOf(routes: RouteEdge, url: string): Promise<number> {
  const options = { headers: { 'x-env': 'prod', 'x-tenant': 'own', 'x-zone': 'eu' } };
  expect(await routes.reached(url, options)).toBe('web');
  using compute = vi.spyOn(Budget.prototype, 'compute');
  await routes.edge.visit(url, options);
  expect(compute).toHaveBeenCalledOnce();
  return 10_000_000 - compute.mock.calls[0]![0].steps;
}

test('the work of a visit does not grow with the routes that it does not match', async () => {
  const routes = await RouteEdge.start();
  const annotations = nginxAnnotations({ 'auth-type': 'basic' });
  const headersOf = (i: number) => [
    { name: 'x-env', value: 'prod' },
    { name: 'x-tenant', value: `${i}` },
    { name: 'x-zone', value: 'eu' },
  ];
  const add = async (from: number, count: number): Promise<void> => {
    const each = (make: (i: number) => Stored) => times(count, (i) => make(from + i));
    await store(routes, 'Ingress', [
      ...each((i) => ({ spec: { rules: [rule(HOST, `/open${i}`), rule('', '/')] } })),
      ...each((i) => ({
        annotations,
        spec: { rules: [rule(HOST, `/v1.0/locked${i} Prefix s${i}`), rule('', `/ Prefix s${i}`)] },
      })),
      ...each((i) => ({
        annotations: nginxAnnotations({ 'use-regex': 'true' }),
        spec: { rules: [rule(HOST, `/re${i}(/|$)(.*) ImplementationSpecific`)] },
      })),
    ]);
    const rulesOf = (i: number) => [
      ruleOf(on('/', { headers: headersOf(i) })),
      ruleOf(`/p${i}/.* RegularExpression`),
      ruleOf(`/no${i}`, 'web', { filters: [EXTENSION] }),
    ];
    await store(
      routes,
      'HTTPRoute',
      each((i) => ({ spec: { hostnames: [HOST], rules: rulesOf(i) } })),
    );
  };
  const all = [
    await routes.route('named', { hostnames: [HOST] }),
    await routes.route('hostless'),
    await routes.edge.ingress('hostless'),
  ];
  const measure = async () => [
    await stepsOf(routes, `${all[0]!.url}/page`),
    await stepsOf(routes, all[1]!.url),
    await stepsOf(routes, all[2]!.url),
  ];
  await add(0, 3);
  const few = await measure();
  await add(3, 100);
  expect([Math.min(...few) > 0, await measure()]).toEqual([true, few]);
});

test('a table is planned again only when its own objects change, and a refresh transfers no record', async () => {
  const routes = await RouteEdge.start();
  await routes.edge.namespace('team');
  const { url } = await routes.gateway('shared', { listeners: [listener('http', ADMITS_ALL)] });
  const parentRefs = [{ name: 'shared', namespace: 'default' }];
  await routes.route('web', { namespace: 'team', parentRefs });
  expect(await routes.reached(url)).toBe('web');
  const visit = async () => {
    vi.advanceTimersByTime(2_000);
    using decodings = vi.spyOn(TextDecoder.prototype, 'decode');
    using list = vi.spyOn(routes.edge.app.keyspace, 'list');
    await routes.edge.visit(url);
    const planned = decodings.mock.results.filter(({ value }) => value.startsWith('{"kind":"HTTPRoute"')).length;
    return { planned, transferred: list.mock.settledResults.flatMap(({ value }) => value.records).length };
  };
  expect(await visit()).toEqual({ planned: 0, transferred: 0 });
  await store(routes, 'HTTPRoute', [{ namespace: 'team', spec: {} }]);
  await routes.edge.call('PATCH', '/apis/discovery.k8s.io/v1/namespaces/team/endpointslices/web', { endpoints: [] });
  expect([(await visit()).planned, await routes.reached(url)]).toEqual([0, 503]);
  await store(routes, 'HTTPRoute', [{ namespace: 'team', spec: { parentRefs } }]);
  expect((await visit()).planned).toBe(2);
});

const long = {
  matches: times(8, (i) => on(`/${i}`, { headers: times(16, (j) => ({ name: `h${j}`, value: 'a'.repeat(4_096) })) })),
};

test.each<[string, Stored[]]>([
  [
    'they exceed 5000 hosts, paths and matches',
    times(3, () => ({
      spec: {
        hostnames: times(16, (i) => `h${i}.test`),
        rules: times(2, () => ({ matches: times(64, (i) => on(`/${i}`)) })),
      },
    })),
  ],
  [
    'they exceed 5000 hosts and paths, or 6 MiB with their Services, EndpointSlices and policies, or have too many backends, endpoints or annotations',
    times(7, () => ({ annotations: { note: 'a'.repeat(1 << 20) }, spec: {} })),
  ],
  ['the specs of its HTTPRoutes exceed 2 MiB', times(4, () => ({ spec: { rules: [long] } }))],
  [
    'its routes, backends and policies are in more than 16 namespaces',
    [{ spec: { rules: [{ backendRefs: times(16, (i) => to('web', { namespace: `n${i}` })) }] } }],
  ],
])('a table is refused whole if %s', async (cause, many) => {
  const routes = await RouteEdge.start();
  const { url } = await routes.route('web');
  await store(routes, 'HTTPRoute', many);
  expect((await routes.edge.page(url)).replace(REFUSED, '')).toBe(`${cause}.`);
  expect((await routes.create('HTTPRoute', 'late', { parentRefs: [{ name: 'gunwale' }] })).warnings).toContain(cause);
});

test('routes that a Gateway does not admit count for none of its limits', async () => {
  const routes = await RouteEdge.start();
  const allowedRoutes = {
    namespaces: { from: 'Selector', selector: { matchLabels: { 'kubernetes.io/metadata.name': 'default' } } },
  };
  const { url } = await routes.gateway('own', { listeners: [listener('http', { allowedRoutes })] });
  const parentRefs = [{ name: 'own', namespace: 'default' }];
  await routes.route('web', { parentRefs });
  for (let i = 0; i < 7; i++)
    await store(routes, 'HTTPRoute', [{ namespace: 'stranger', spec: { parentRefs, rules: [long, long] } }]);
  expect(await routes.reached(url)).toBe('web');
});

test('the index leaves out no pattern that matches', async () => {
  const parts = [
    '/',
    'a',
    'B',
    '.',
    '*',
    '+',
    '?',
    '|',
    '(',
    ')',
    '(?:',
    '(?i)',
    '[',
    ']',
    '[^',
    '\\',
    '\\Q',
    '\\E',
    '{0}',
    '^',
    '$',
    'é',
  ];
  const textOf = (some: string[], maxLength: number) =>
    fc.array(fc.constantFrom(...some), { maxLength }).map((all) => all.join(''));
  const paths = ['', ...['/', 'a', 'b', 'B', 'É'].flatMap((one) => [one, `/${one}`, `${one}a`, `/a${one}`])];
  const check = (pattern: string): void => {
    const matches = (path: string): boolean => capturesOf(pattern, path) !== undefined || matchesWhole(pattern, path);
    const isValid = typeof userRegex(`(?:${pattern})`) !== 'string';
    const start = requiredStartOf(pattern).toLowerCase();
    expect(paths.filter((path) => isValid && !path.toLowerCase().startsWith(start) && matches(path))).toEqual([]);
  };
  const examples = ['/a*', '/a|b', '/a(?i)*', '/a)|(b', '/a[(]|b', '/a\\Q\\E*', '/a[](]|b', '/a\\(|b', '/é'].map(
    (one): [string] => [one],
  );
  await fc.assert(fc.property(textOf(parts, 7), check), { numRuns: 500, examples });
  expect(['/api(/|$)(.*)', '^/v1.0', '/files?'].map(requiredStartOf)).toEqual(['/api', '/v1', '/file']);
  const findsPrefixes = (keys: string[], text: string): void => {
    const tree = new PrefixTree<string>();
    for (const key of keys) tree.obtain(key, () => key);
    expect([...tree.along(text)]).toEqual([...new Set(keys)].filter((key) => text.startsWith(key)).sort());
  };
  await fc.assert(fc.property(fc.array(textOf(['a', 'b'], 5)), textOf(['a', 'b'], 6), findsPrefixes));
});

test('the hosts of a route keep no copies of its long paths and conditions', async () => {
  const routes = await RouteEdge.start();
  const path = `/${'A'.repeat(1_000)}`;
  const matchOf = (last: string) => on(path, { headers: [{ name: 'a', value: 'a'.repeat(4_000) + last }] });
  const rules = [ruleOf('/'), { matches: ['1', '2'].map(matchOf), filters: [EXTENSION] }];
  const { url } = await routes.route('web', { hostnames: [HOST], rules });
  using keys = vi.spyOn(PrefixTree.prototype, 'obtain');
  const { table } = await tableOf(routes);
  const ids = [...table.guards.byHost.get(HOST)!.groups.keys()];
  expect([ids.length, keys.mock.calls.length > 0]).toEqual([2, true]);
  expect([...ids, ...keys.mock.calls.map(([key]) => key)].filter(({ length }) => length > 200)).toEqual([]);
  expect(await routes.reached(`${url}${path};a`, { headers: { a: `${'a'.repeat(4_000)}2` } })).toBe(500);
});

test('a review that finds no memory is left out with a warning, and its write succeeds', async () => {
  const routes = await RouteEdge.start();
  await store(routes, 'HTTPRoute', [{ spec: { rules: [long] } }]);
  const create = async (name: string) =>
    (await routes.create('HTTPRoute', name, { parentRefs: [{ name: 'gunwale' }], rules: [ruleOf('/')] })).warnings;
  const { reserved } = isolateMemory.usage;
  expect([await create('first'), isolateMemory.usage.reserved]).toEqual(['', reserved]);
  using _full = vi.spyOn(isolateMemory, 'canGrow').mockReturnValue(false);
  expect(await create('second')).toContain('too busy to check');
  expect((await routes.edge.app.call('GET', `${ROUTE_REPORT_PATH}?namespace=default`)).status).toBe(429);
});

test('a review whose read is overdue is left out with a warning, and its write succeeds', async () => {
  const routes = await RouteEdge.start();
  const { keyspace } = routes.edge.app;
  const [list, overdue] = [keyspace.list.bind(keyspace), [] as string[]];
  using _slow = vi.spyOn(keyspace, 'list').mockImplementation(async (request) => {
    if (request.consistency.type !== 'leader' || !request.prefix.includes('/ingress/')) return list(request);
    overdue.push(request.prefix);
    throw new UnavailableError('no replica of the shard could answer in time');
  });
  const route = await routes.create('HTTPRoute', 'web', { parentRefs: [{ name: 'gunwale' }], rules: [ruleOf('/')] });
  const ingress = await routes.edge.ingress('web', { rules: [rule(HOST, '/')] });
  for (const { warnings } of [route, ingress]) expect(warnings).toContain('too busy to check');
  // During an outage, each further read would use up more of the request's time.
  expect(overdue.length).toBe(2);
});

test("a route's probe uses the edge's table, and reads no other route", async () => {
  const routes = await RouteEdge.start();
  const { url } = await routes.route('web');
  await store(routes, 'HTTPRoute', [{ spec: {} }]);
  await routes.reached(url);
  using list = vi.spyOn(routes.edge.app.keyspace, 'list');
  const { body } = await routes.edge.call('GET', `${INGRESS_PROBES_PATH}?kind=HTTPRoute&namespace=default&name=web`);
  const read = list.mock.settledResults.flatMap(({ value }) => value.records);
  expect([body.probes, read]).toEqual([[{ service: 'web', url: `${url}/`, status: 200 }], []]);
});

test('a route cannot have its probe read the table of a namespace that does not admit it', async () => {
  const routes = await RouteEdge.start();
  await routes.edge.namespace('team');
  await routes.route('web', { namespace: 'team', parentRefs: [{ name: 'gunwale', namespace: 'default' }] });
  using of = vi.spyOn(Routes.prototype, 'of');
  const { body } = await routes.edge.call('GET', `${INGRESS_PROBES_PATH}?kind=HTTPRoute&namespace=team&name=web`);
  expect([body.probes, of.mock.calls]).toEqual([[], []]);
});

test('a debt from planning rejects visits only once the table is two seconds old', async () => {
  const { edge } = await RouteEdge.start();
  const { url } = await edge.ingress('web');
  await edge.delivered(url);
  const work = () => spend(59_000_000);
  new Budget(edge.config, 'namespace/default').compute(newMeter(), work, () => expect.unreachable());
  using list = vi.spyOn(edge.app.keyspace, 'list');
  const statuses = [await edge.page(url), await edge.page(url)].map((page) => Number.parseInt(page, 10));
  expect([statuses, list.mock.calls.length, await edge.page(url)]).toEqual([[200, 429], 0, '200 served']);
});
