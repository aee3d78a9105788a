import { expect, test, vi } from 'vitest';
import { FEW_OBJECTS } from '../../../../src/apiserver/ingress/neighbors.ts';
import { ADMITS_ALL, gatewayPath, listener, on, RouteEdge, ruleOf } from '../../../support/http-routes.ts';
import { nginxAnnotations } from '../../../support/ingress.ts';
import { rule, useHeldClock } from '../../../support/memory-edge.ts';

useHeldClock();

const [HOST, MANY] = ['a.test', FEW_OBJECTS + 2];
const INGRESSES = '/apis/networking.k8s.io/v1/namespaces/default/ingresses';

type Write = (routes: RouteEdge, name: string) => Promise<{ warnings: string }>;

const route = (routes: RouteEdge, name: string, spec: object) =>
  routes.create('HTTPRoute', name, { parentRefs: [{ name: 'gunwale' }], rules: [ruleOf('/')], ...spec });
const beside: Write = ({ edge }, name) => edge.ingress(name, { rules: [rule(HOST, `/${name}`)] });

async function crowded(write: Write = beside): Promise<RouteEdge> {
  const routes = await RouteEdge.start();
  await routes.edge.namespace('team');
  await routes.gateway('shared', { listeners: [listener('http', ADMITS_ALL)] });
  for (let i = 0; i < MANY; i++) await write(routes, `n${i}x`);
  return routes;
}

test.each<[string, Write, number]>([
  ['routes with other hosts', (routes, name) => route(routes, name, { hostnames: [`${name}.test`] }), 1],
  ['Ingresses with other paths', beside, 2],
  ['Ingresses without a host', ({ edge }, name) => edge.ingress(name, { rules: [rule('', `/ Prefix ${name}`)] }), 2],
  [
    'routes with other paths on a shared Gateway',
    (routes, name) =>
      route(routes, name, {
        namespace: 'team',
        parentRefs: [{ name: 'shared', namespace: 'default' }],
        rules: [ruleOf(`/${name}`)],
      }),
    2,
  ],
])('a write does not read the %s', async (_, write, expected) => {
  const routes = await crowded(write);
  using list = vi.spyOn(routes.edge.app.keyspace, 'list');
  await write(routes, 'last');
  const read = list.mock.settledResults.flatMap(({ value }) => value.records).filter(({ value }) => value.length > 0);
  const countOf = (pattern: RegExp): number => read.filter(({ key }) => pattern.test(key)).length;
  // They are the previous write, and the first of those that share the host.
  expect([countOf(/\/(?:ingress|httproutes)\//), countOf(/\/gateways\//)]).toEqual([expected, 1]);
});

test('a write sees what its neighbors and their Services have become', async () => {
  const routes = await crowded();
  const { edge } = routes;
  const annotations = nginxAnnotations({ 'auth-type': 'basic' });
  await edge.call('PATCH', `${INGRESSES}/n5x`, { metadata: { annotations }, spec: { rules: [rule(HOST, '/new')] } });
  expect((await beside(routes, 'new')).warnings).toContain('n5x');
  await routes.services('mutual');
  await edge.ingress('zlast', { rules: [rule(HOST, '/zlast Prefix mutual')] });
  expect((await beside(routes, 'open')).warnings).toBe('');
  await edge.call('PATCH', '/api/v1/namespaces/default/services/mutual', {
    metadata: { annotations: nginxAnnotations({ 'auth-tls-secret': 'ca' }) },
  });
  expect((await beside(routes, 'closed')).warnings).toContain('zlast');
});

test('two clusters with the same keys and revisions do not share what is known of their objects', async () => {
  await crowded();
  const locked = { annotations: { 'auth-type': 'basic' }, rules: [rule('b.test', '/')] };
  const { edge } = await crowded((routes, name) => routes.edge.ingress(name, locked));
  expect((await edge.ingress('open', { rules: [rule('b.test', '/')] })).warnings).toContain('n0x');
});

test('a write is warned of a limit that the objects which it does not read fill', async () => {
  const routes = await crowded();
  const large = (name: string) => ({
    hostnames: Array.from({ length: 16 }, (_, i) => `${name}${i}.test`),
    rules: [0, 1].map((at) => ({ matches: Array.from({ length: 64 }, (_, i) => on(`/${at}/${i}`)) })),
  });
  for (const name of ['a', 'b', 'c']) await route(routes, name, { parentRefs: [], ...large(name) });
  for (const name of ['a', 'b', 'c'])
    await routes.edge.call('PATCH', `${gatewayPath('httproutes')}/${name}`, {
      spec: { parentRefs: [{ name: 'gunwale' }] },
    });
  expect((await route(routes, 'late', { hostnames: ['late.test'] })).warnings).toContain('exceed 5000');
});
