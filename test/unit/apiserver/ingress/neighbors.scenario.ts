import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { ReviewSource } from '../../../../src/apiserver/ingress/gateway/review-source.ts';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { GATEWAY_GROUP } from '../../../../src/machinery/meta/gateway.ts';
import {
  ADMITS_ALL,
  EXTENSION,
  gatewayPath,
  listener,
  on,
  RouteEdge,
  ruleOf,
  to,
} from '../../../support/http-routes.ts';
import { backend, nginxAnnotations } from '../../../support/ingress.ts';
import { rule, useHeldClock } from '../../../support/memory-edge.ts';

useHeldClock();

const SEEDS = Number(process.env.PROPERTY_RUNS ?? 4);
const [OBJECTS, TRIALS] = [24, 40];

const rarely = <T>(usual: T, weight: number, ...others: T[]): fc.Arbitrary<T> =>
  fc.oneof({ arbitrary: fc.constant(usual), weight }, fc.constantFrom(...others));
const few = <T>(item: fc.Arbitrary<T>) => fc.array(item, { minLength: 1, maxLength: 2 });

const host = fc.constantFrom('', '', 'a.x.test', 'a.x.test', 'b.x.test', '*.x.test', 'c.a.x.test', 'y.test');
const literal = fc.constantFrom('/', '/a', '/a/', '/A', '/a/b', '/ab', '/b', '/b.c', '/bxc', '/c;d', '/c/d', '/e');
const pattern = fc.constantFrom('/a(/|$)(.*)', '/b.*', '/(a|c)/d', '/e?', '/f|/a');
const service = fc.oneof(
  { arbitrary: fc.constantFrom('web', 's1', 's2', 's3', 'locked'), weight: 40 },
  fc.constant('tls'),
);
const annotations = fc
  .tuple(
    rarely<object>({}, 2, { 'auth-type': 'basic' }),
    rarely<object>({}, 4, { 'use-regex': 'true' }, { 'rewrite-target': '/$2' }),
    rarely<object>(
      {},
      20,
      { canary: 'true', 'canary-weight': '10' },
      { 'auth-tls-secret': 'ca' },
      { 'permanent-redirect': 'https://b.x.test/' },
    ),
  )
  .map((all) => nginxAnnotations(Object.fromEntries(all.flatMap((one) => Object.entries(one)))));

const ingressPath = fc
  .tuple(
    fc.oneof(
      {
        arbitrary: fc.tuple(literal, fc.constantFrom('Prefix', 'Prefix', 'Exact', 'ImplementationSpecific')),
        weight: 20,
      },
      { arbitrary: fc.tuple(pattern, fc.constant('ImplementationSpecific')), weight: 5 },
      fc.constant(['/z(', 'ImplementationSpecific']),
    ),
    service,
  )
  .map((all) => all.flat().join(' '));

const ingress = fc
  .record({
    annotations,
    ingressClassName: rarely('gunwale', 8, 'other'),
    rules: few(fc.tuple(host, few(ingressPath)).map(([name, paths]) => rule(name, ...paths))),
    defaultBackend: rarely<object | undefined>(undefined, 6, backend('web'), backend('locked')),
  })
  .map(({ annotations, ...spec }) => ({
    path: '/apis/networking.k8s.io/v1/namespaces/default/ingresses',
    body: { metadata: { annotations }, spec },
  }));

const match = fc.oneof(
  { arbitrary: fc.tuple(literal, rarely('', 3, ' Exact')).map((all) => on(all.join(''))), weight: 8 },
  pattern.map((one) => on(`${one} RegularExpression`)),
  literal.map((one) => on(one, { method: 'GET' })),
);
const redirecting = (requestRedirect: object) => ({
  backendRefs: [],
  filters: [{ type: 'RequestRedirect', requestRedirect }],
});
const extra = fc.oneof(
  { arbitrary: rarely<object>({}, 5, { filters: [EXTENSION] }), weight: 8 },
  fc.constantFrom(redirecting({ scheme: 'https' }), redirecting({ hostname: 'b.x.test' }), {
    backendRefs: [to('web', { namespace: 'elsewhere' })],
  }),
);
const parent = fc
  .tuple(
    fc.constantFrom('gunwale', 'gunwale', 'own', 'shared'),
    rarely<string | undefined>(undefined, 2, 'http', 'https'),
  )
  .map(([name, sectionName]) => ({ name, namespace: 'default', sectionName }));

const route = fc
  .record({
    namespace: rarely('default', 5, 'team'),
    annotations: rarely({}, 3, nginxAnnotations({ 'auth-type': 'basic' })),
    parentRefs: few(parent),
    hostnames: few(host).map((all) => all.filter(Boolean)),
    rules: few(fc.tuple(match, service, extra).map(([one, name, more]) => ruleOf(one, name, more as JsonObject))),
  })
  .map(({ namespace, annotations, ...spec }) => ({
    path: gatewayPath('httproutes', namespace),
    body: { apiVersion: `${GATEWAY_GROUP}/v1`, kind: 'HTTPRoute', metadata: { annotations }, spec },
  }));

async function prepared(): Promise<RouteEdge> {
  const routes = await RouteEdge.start();
  await routes.edge.namespace('team');
  await routes.services('s1', 's2', 's3', 'locked', 'tls');
  for (const [name, key] of Object.entries({ locked: 'auth-url', tls: 'auth-tls-secret' }))
    await routes.edge.call('PATCH', `/api/v1/namespaces/default/services/${name}`, {
      metadata: { annotations: nginxAnnotations({ [key]: 'x' }) },
    });
  const narrow = [listener('https-a', { hostname: 'a.x.test' }), listener('http-x', { hostname: '*.x.test' })];
  await routes.gateway('own', { listeners: [listener('http'), listener('https'), ...narrow] });
  await routes.gateway('shared', { listeners: [listener('http', ADMITS_ALL), listener('https')] });
  return routes;
}

test('a write gets the same warnings from its neighbors as from the whole table', { timeout: 600_000 }, async () => {
  const seen = { narrowed: 0, conflicts: new Set<string>() };
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { edge } = await prepared();
    const all = await fc.sample(fc.noBias(fc.oneof(ingress, route)), { seed, numRuns: OBJECTS + TRIALS });
    for (const [i, { path, body }] of all.entries()) {
      const object = { ...body, metadata: { ...body.metadata, name: `n${i}` } };
      const write = async (query: string): Promise<string> =>
        (await edge.call('POST', path + query, object)).headers.get('warning') ?? '';
      using neighbors = vi.spyOn(ReviewSource.prototype, 'neighbors');
      const warnings = await write('?dryRun=All');
      const isNarrowed = neighbors.mock.settledResults.some(({ value }) => value !== undefined);
      neighbors.mockResolvedValue(undefined);
      expect(warnings, `seed ${seed}: ${JSON.stringify(object)}`).toBe(await write(i < OBJECTS ? '' : '?dryRun=All'));
      seen.narrowed += Number(isNarrowed);
      for (const [kind] of isNarrowed ? warnings.matchAll(/also holds|gets 500,|takes precedence|not served on/g) : [])
        seen.conflicts.add(kind);
    }
  }
  expect([seen.narrowed > (SEEDS * TRIALS) / 2, seen.conflicts.size]).toEqual([true, 4]);
});
