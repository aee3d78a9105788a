/** What the report makes of the server's entries for routes, and of routes without one. The server is scripted. */
import { expect, test } from 'vitest';
import { formatReport } from '../../../../src/local/check.ts';
import {
  GATEWAY_CONTROLLER,
  GATEWAY_GROUP,
  ROUTE_REPORT_PATH,
  type RouteEntry,
} from '../../../../src/machinery/meta/gateway.ts';
import { INGRESS_STATE_PATH } from '../../../../src/machinery/meta/ingress.ts';
import { INGRESS_PROBES_PATH } from '../../../../src/machinery/meta/probes.ts';
import { INGRESSES_PATH } from '../../../../src/management/check/ingresses.ts';
import { readIngressReport, readReport } from '../../../../src/management/check/report.ts';
import { reviewRoutes, summarizeListed } from '../../../../src/management/check/routes.ts';

const API = `/apis/${GATEWAY_GROUP}`;
const [SERVICES, SLICES] = ['/api/v1/services', '/apis/discovery.k8s.io/v1/endpointslices'];

const object = (name: string, acceptedBy?: string, metadata = {}) => ({
  metadata: { namespace: 'a', name, ...metadata },
  status: {
    parents: acceptedBy ? [{ controllerName: acceptedBy, conditions: [{ type: 'Accepted', status: 'True' }] }] : [],
  },
});

const entry = (kind: RouteEntry['kind'], name: string, rest: Partial<RouteEntry> = {}): RouteEntry => ({
  kind,
  name,
  names: [{ host: '', url: `https://${name}/` }],
  problems: [],
  failures: [],
  backends: [],
  ...rest,
});

/** The discovery document and the lists of one version, by kind. */
function installed(version: string, kinds: Record<string, object[]>, scope = '') {
  const resources = Object.keys(kinds).map((kind) => ({ kind, name: `${kind.toLowerCase()}s` }));
  const statuses = resources.map(({ kind, name }) => ({ kind, name: `${name}/status` }));
  return {
    [`${API}/${version}`]: { resources: [...statuses, ...resources] },
    ...Object.fromEntries(
      resources.map(({ kind, name }) => [`${API}/${version}${scope}/${name}`, { items: kinds[kind] }]),
    ),
  };
}

/** Any other path is not found. */
function server(responses: Record<string, unknown>) {
  const calls: string[] = [];
  const versions = ['v1', 'v1beta1', 'v1alpha2'].flatMap((version) =>
    `${API}/${version}` in responses ? [{ version }] : [],
  );
  const groups = versions.length > 0 ? [{ name: GATEWAY_GROUP, versions }] : [];
  const get = async (path: string) => {
    calls.push(path.replace(/\?limit.*/, ''));
    return path === '/apis' ? { groups } : responses[path.split('?')[0]!];
  };
  return { calls, get };
}

test('URLs come in the order Ingress, HTTPRoute, Gateway, and each problem is a warning', async () => {
  const hostname = 'old-0123456789ab-default.apps.example';
  const ingress = { ...object('old'), status: { loadBalancer: { ingress: [{ hostname }] } } };
  const problems = [{ reason: 'Some', message: 'thing' }];
  const routes = [object('web'), object('redirect'), object('gone', undefined, { deletionTimestamp: 'now' })];
  const entries = [
    entry('Gateway', 'edge', { problems }),
    entry('HTTPRoute', 'web', { names: [{ host: 'a.example', url: 'https://web/' }] }),
    entry('HTTPRoute', 'redirect', { names: [] }),
    entry('HTTPRoute', 'gone', { problems }),
    entry('Ingress', 'old', { names: [], problems }),
  ];
  const { get } = server({
    ...installed('v1', { HTTPRoute: routes, Gateway: [object('edge'), object('foreign')] }),
    [INGRESSES_PATH]: { items: [ingress] },
    [ROUTE_REPORT_PATH]: { entries },
  });
  for (const read of [readReport, readIngressReport])
    expect(formatReport(await read(get))).toBe(`Warning: Gateway a/edge
  Some: thing
Warning: Ingress a/old
  Some: thing
Ingress a/old: https://${hostname}/
HTTPRoute a/web (a.example): https://web/
Gateway a/edge: https://edge/
`);
});

test.each([
  [{ [ROUTE_REPORT_PATH]: { entries: [] } }, /^NotAccepted: .* Name "gunwale" in spec.parentRefs/],
  [
    { [ROUTE_REPORT_PATH]: { entries: [] }, [INGRESS_STATE_PATH]: { whyNotServed: 'off' } },
    /^NoAddress: .*because off$/,
  ],
  [{ [INGRESS_STATE_PATH]: { whyNotServed: 'off' } }, /^NotAccepted: .* after release 0.4.0$/],
])('a route without an entry is warned of, unless another controller has accepted it: %j', async (responses, why) => {
  const three = [object('new'), object('stale', GATEWAY_CONTROLLER), object('foreign', 'example.com/other')];
  const { get } = server({
    ...installed('v1', { HTTPRoute: three, GRPCRoute: three.slice(1) }),
    ...installed('v1alpha2', { GRPCRoute: three, TCPRoute: three.slice(0, 1) }),
    ...responses,
  });
  expect((await readReport(get)).warnings.map((one) => [one.kind, one.name, `${one.reason}: ${one.message}`])).toEqual([
    ['HTTPRoute', 'new', expect.stringMatching(why)],
    ['HTTPRoute', 'stale', expect.stringMatching(why)],
    ['GRPCRoute', 'stale', expect.stringContaining('serves no GRPCRoutes')],
    ['TCPRoute', 'new', expect.stringContaining('serves no TCPRoutes')],
  ]);
});

test('a failure fails a route that has no name, and is not repeated as a warning', async () => {
  const failures = [{ reason: 'TooManyRules', message: 'too many' }];
  const { get } = server({
    ...installed('v1', { HTTPRoute: [object('web')] }),
    ...Object.fromEntries([SERVICES, SLICES].map((path) => [path, { items: [] }])),
    [ROUTE_REPORT_PATH]: { entries: [entry('HTTPRoute', 'web', { names: [], problems: failures, failures })] },
  });
  expect(formatReport(await readReport(get))).toBe(
    'Not ready: HTTPRoute a/web (does not answer)\n  TooManyRules: too many\n',
  );
});

test('routes cost one call without their CRDs, four without objects, and then one for each namespace', async () => {
  const callsWith = async (responses: Record<string, unknown>) => {
    const { get, calls } = server(responses);
    await readReport(get);
    return calls.filter((path) => path.startsWith(API) || path.startsWith('/gunwale/ingress') || path === '/apis');
  };
  const kinds = { HTTPRoute: [], Gateway: [], GatewayClass: [], ReferenceGrant: [] };
  expect([await callsWith({}), await callsWith(installed('v1', kinds))].map(({ length }) => length)).toEqual([1, 4]);
  const routes = [object('x'), object('y'), object('z', undefined, { namespace: 'b' })];
  const calls = await callsWith(installed('v1', { ...kinds, HTTPRoute: routes }));
  expect(calls.filter((path) => path.startsWith(ROUTE_REPORT_PATH))).toHaveLength(2);
});

test.each([
  [250, [SERVICES]],
  [251, [SERVICES, '/api/v1/namespaces/a/services', '/api/v1/namespaces/b/services']],
])('whole Services are kept for the Ingresses only if they fill one page: %i', async (length, lists) => {
  const services = Array.from({ length }, (_, i) => ({ metadata: { namespace: 'c', name: `s${i}` } }));
  const spec = { ingressClassName: 'gunwale', defaultBackend: { service: { name: 'web', port: { number: 80 } } } };
  const items = ['a', 'b'].map((namespace) => ({ metadata: { namespace, name: 'web' }, spec }));
  const { get, calls } = server({ [INGRESSES_PATH]: { items }, [SERVICES]: { items: services } });
  await readReport(get);
  expect(calls.filter((path) => path.endsWith('/services'))).toEqual(lists);
});

test('the report of one namespace follows a route into another, or says that it cannot', async () => {
  const within = (namespace: string, path: string) => path.replace(/v1\//, `v1/namespaces/${namespace}/`);
  const lists = (namespace: string, address: string) => ({
    [within(namespace, SERVICES)]: {
      items: [{ metadata: { namespace, name: 'web' }, spec: { ports: [{ port: 80 }] } }],
    },
    [within(namespace, SLICES)]: {
      items: [
        {
          metadata: { namespace, labels: { 'kubernetes.io/service-name': 'web' } },
          ports: [{ port: 80 }],
          endpoints: address ? [{ addresses: [address] }] : [],
        },
      ],
    },
  });
  const backends = ['a', 'b'].map((namespace) => ({ namespace, name: 'web', port: 80 }));
  const own = {
    ...installed('v1', { HTTPRoute: [object('web')] }, '/namespaces/a'),
    ...lists('a', '10.1.0.7'),
    [ROUTE_REPORT_PATH]: { entries: [entry('HTTPRoute', 'web', { backends })] },
    [INGRESS_PROBES_PATH]: { probes: ['web', 'b/web'].map((service) => ({ service, url: '', status: 200 })) },
  };
  const report = (more: object) => readReport(server({ ...own, ...more }).get, { namespace: 'a' });
  expect(await report(lists('b', '10.1.0.8'))).toMatchObject({ notReady: [], warnings: [] });
  expect((await report(lists('b', ''))).notReady).toMatchObject([
    { kind: 'HTTPRoute', causes: [expect.stringMatching(/^NoEndpoints: .* \(namespace b\)$/)] },
  ]);
  expect(await report({})).toMatchObject({
    notReady: [],
    warnings: [{ kind: 'HTTPRoute', reason: 'NotFollowed', message: expect.stringContaining('b/web') }],
  });
});

test.each([
  [Infinity, 6, 12],
  [1, 6, 17],
])('a server that takes %d reviews at once is asked for %d at once, and %d times', async (room, ...expected) => {
  const listed = [...'abcdefghijkl'].map((namespace) => summarizeListed('HTTPRoute', object('web', '', { namespace })));
  let [running, most, calls] = [0, 0, 0];
  const get = async () => {
    [most, calls] = [Math.max(most, ++running), calls + 1];
    const isRefused = running > room;
    await Promise.resolve();
    running--;
    if (isRefused) throw new Error('429');
    return { entries: [entry('HTTPRoute', 'web')] };
  };
  const { ingresses } = await reviewRoutes(get, listed);
  expect([ingresses.map(({ namespace }) => namespace).join(''), most, calls]).toEqual(['abcdefghijkl', ...expected]);
});
