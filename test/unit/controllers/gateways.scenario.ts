import { expect, test, vi } from 'vitest';
import { gatewayDefinitions } from '../../../src/apiserver/bootstrap/gateway-definitions.ts';
import { makeAuthority } from '../../../src/apiserver/tenants/pki.ts';
import type { JsonObject } from '../../../src/machinery/api/object.ts';
import { GATEWAY_CONTROLLER, GATEWAY_GROUP } from '../../../src/machinery/meta/gateway.ts';
import {
  ADMITS_ALL,
  DEFINITIONS,
  EXTENSION,
  gatewayPath,
  listener,
  looseDefinition,
  ruleOf,
  to,
} from '../../support/http-routes.ts';
import { Cluster } from './support.ts';

const CLASSES = `/apis/${GATEWAY_GROUP}/v1/gatewayclasses`;
const WEB = `${gatewayPath('httproutes')}/web`;
const FINE = ['Accepted True Accepted', 'ResolvedRefs True ResolvedRefs', 'Honored True Honored'];

type Conditions = { type: string; status: string; reason: string }[];
const linesOf = (conditions: Conditions) =>
  conditions.map(({ type, status, reason }) => `${type.split('/').at(-1)} ${status} ${reason}`);

async function started(version?: string) {
  const cluster = await Cluster.make('all', undefined, { ingress: 'private' });
  await cluster.restart({ ingressDomain: 'example.net' });
  for (const one of await gatewayDefinitions()) {
    if (version)
      one.metadata.annotations = { ...one.metadata.annotations, 'gateway.networking.k8s.io/bundle-version': version };
    await cluster.api.create(DEFINITIONS, one);
  }
  await cluster.api.create('/api/v1/namespaces', { metadata: { name: 'team' } });
  await cluster.settle();
  const create = (kind: string, name: string, spec: JsonObject, namespace = 'default') =>
    cluster.api.create(gatewayPath(`${kind.toLowerCase()}s`, namespace), {
      apiVersion: `${GATEWAY_GROUP}/v1`,
      kind,
      metadata: { name },
      spec,
    });
  const statusOf = async (path: string) => cluster.settle().then(async () => (await cluster.find(path)).status);
  return {
    cluster,
    create,
    statusOf,
    service: (namespace = 'default') =>
      cluster.api.create(`/api/v1/namespaces/${namespace}/services`, {
        metadata: { name: 'web' },
        spec: { ports: [{ port: 80 }] },
      }),
    route: (spec: JsonObject = {}, namespace?: string) =>
      create('HTTPRoute', 'web', { parentRefs: [{ name: 'gunwale' }], rules: [ruleOf('/')], ...spec }, namespace),
    gateway: (spec: JsonObject = {}, namespace?: string) =>
      create('Gateway', 'own', { gatewayClassName: 'gunwale', listeners: [listener('http')], ...spec }, namespace),
    parents: async (path = WEB): Promise<string[][]> =>
      ((await statusOf(path))?.parents ?? []).map((one: { conditions: Conditions }) => linesOf(one.conditions)),
  };
}

test.each([
  [undefined, 'True SupportedVersion'],
  ['v1.9.0', 'False UnsupportedVersion'],
])('the class follows CRDs of the version %s, and returns if it is deleted', async (version, state) => {
  const { cluster, statusOf } = await started(version);
  await cluster.api.delete(`${CLASSES}/gunwale`, {});
  const { conditions, supportedFeatures } = await statusOf(`${CLASSES}/gunwale`);
  expect(linesOf(conditions)).toEqual(['Accepted True Accepted', `SupportedVersion ${state}`]);
  const names = supportedFeatures.map(({ name }: { name: string }) => name);
  expect([names.includes('HTTPRoute'), names]).toEqual([true, names.toSorted()]);
});

test("a route's status has its URL and follows its Service and its rules, and then nothing is written", async () => {
  const { cluster, route, service, parents, statusOf } = await started();
  await route();
  expect(await parents()).toEqual([[FINE[0], 'ResolvedRefs False BackendNotFound', 'Honored False ServiceNotFound']]);
  await service();
  expect(await parents()).toEqual([FINE]);
  const [before] = (await statusOf(WEB)).parents;
  expect(before).toMatchObject({ controllerName: GATEWAY_CONTROLLER, parentRef: { name: 'gunwale', kind: 'Gateway' } });
  expect(before.conditions[0].message).toMatch(/^Served at https:\/\/web-\w+-default\.example\.net\/$/);
  await cluster.pass(60_000);
  const refused = ruleOf('/admin', 'web', { filters: [EXTENSION] });
  await cluster.api.mergePatch(WEB, { spec: { rules: [ruleOf('/'), refused] } });
  expect(await parents()).toEqual([
    [FINE[0], FINE[1], 'PartiallyInvalid True UnsupportedValue', 'Honored False UnsupportedValue'],
  ]);
  expect((await statusOf(WEB)).parents[0].conditions[0]).toEqual({ ...before.conditions[0], observedGeneration: 2 });
  await cluster.api.mergePatch(WEB, { spec: { rules: [refused] } });
  expect(await parents()).toEqual([['Accepted False UnsupportedValue', FINE[1], 'Honored False UnsupportedValue']]);
  expect((await cluster.events()).join()).toMatch(/ServiceNotFound.*ExtensionRef|ExtensionRef.*ServiceNotFound/);
  cluster.calls.length = 0;
  await cluster.restart();
  await cluster.settle();
  expect([cluster.calls.filter(({ path }) => /httproutes|gateway|events/.test(path)), await cluster.work()]).toEqual([
    [],
    [],
  ]);
});

test("another controller's entries stay, and the edge's return or go with their parent", async () => {
  const { cluster, route, service, gateway, parents, statusOf } = await started();
  await Promise.all([service(), gateway()]);
  await route({ parentRefs: [{ name: 'gunwale' }, { name: 'own' }, { name: 'theirs' }] });
  const [{ conditions }] = (await statusOf(WEB)).parents;
  await cluster.api.mergePatch(`${WEB}/status`, {
    status: {
      parents: [
        { controllerName: 'example.com/other', parentRef: { name: 'theirs' }, conditions: conditions.slice(0, 1) },
      ],
    },
  });
  expect(await parents()).toEqual([[FINE[0]], FINE, FINE]);
  await cluster.api.delete(`${gatewayPath('gateways')}/own`, {});
  expect(await parents()).toEqual([[FINE[0]], FINE]);
  await cluster.restart({ ingress: 'off' });
  expect(await parents()).toEqual([[FINE[0]]]);
});

test('grants, and Services of other namespaces, reach the status', async () => {
  const { cluster, route, service, create, parents } = await started();
  const reference = async () => (await parents())[0]![1];
  await route({ rules: [{ backendRefs: [to('web', { namespace: 'team' })] }] });
  const states = [await reference()];
  await create(
    'ReferenceGrant',
    'grant',
    { from: [{ group: GATEWAY_GROUP, kind: 'HTTPRoute', namespace: 'default' }], to: [{ group: '', kind: 'Service' }] },
    'team',
  );
  states.push(await reference(), await service('team').then(reference));
  states.push(await cluster.api.delete(`${gatewayPath('referencegrants', 'team')}/grant`, {}).then(reference));
  expect(states.map((one) => one!.split(' ')[2])).toEqual([
    'RefNotPermitted',
    'BackendNotFound',
    'ResolvedRefs',
    'RefNotPermitted',
  ]);
});

test("a namespace's labels reach the status of its routes and of the Gateway", async () => {
  const { cluster, route, service, gateway, parents, statusOf } = await started();
  const allowedRoutes = { namespaces: { from: 'Selector', selector: { matchLabels: { shared: 'yes' } } } };
  await Promise.all([service(), gateway({ listeners: [listener('http', { allowedRoutes })] }, 'team')]);
  await route({ parentRefs: [{ name: 'own', namespace: 'team' }], hostnames: ['a.test'] });
  const seen = async () => {
    const { listeners, addresses } = await statusOf(`${gatewayPath('gateways', 'team')}/own`);
    return [(await parents())[0]?.slice(0, 2), listeners[0].attachedRoutes, addresses.length];
  };
  expect(await seen()).toEqual([['Accepted False NotAllowedByListeners', FINE[1]], 0, 1]);
  await cluster.api.mergePatch('/api/v1/namespaces/default', { metadata: { labels: { shared: 'yes' } } });
  expect(await seen()).toEqual([FINE.slice(0, 2), 1, 2]);
  await cluster.api.mergePatch(WEB, { spec: { parentRefs: [] } });
  expect(await seen()).toEqual([undefined, 0, 1]);
});

test('a policy and a protected Ingress reach the status', async () => {
  const { cluster, route, service, parents } = await started();
  await Promise.all([
    service(),
    cluster.api.create(DEFINITIONS, looseDefinition('example.com', 'AuthPolicy', 'authpolicies')),
  ]);
  await route({ hostnames: ['a.test'] });
  const [policies, honored] = [
    '/apis/example.com/v1/namespaces/default/authpolicies',
    async () => (await parents())[0]![2]!.split(' ')[1],
  ];
  const states = [await honored()];
  const spec = { targetRef: { group: GATEWAY_GROUP, kind: 'HTTPRoute', name: 'web' } };
  await cluster.api.create(policies, {
    apiVersion: 'example.com/v1',
    kind: 'AuthPolicy',
    metadata: { name: 'auth' },
    spec,
  });
  states.push(await honored(), await cluster.api.delete(`${policies}/auth`, {}).then(honored));
  const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name: 'web', port: { number: 80 } } } }];
  await cluster.api.create('/apis/networking.k8s.io/v1/namespaces/default/ingresses', {
    metadata: { name: 'web', annotations: { 'konghq.com/plugins': 'auth' } },
    spec: { ingressClassName: 'gunwale', rules: [{ host: 'a.test', http: { paths } }] },
  });
  expect([...states, await honored()]).toEqual(['True', 'False', 'True', 'False']);
});

test.each<[JsonObject, string]>([
  [{ addresses: [{ value: '192.0.2.1' }] }, 'UnsupportedAddress'],
  [{ infrastructure: { parametersRef: { group: 'example.com', kind: 'Config', name: 'a' } } }, 'InvalidParameters'],
  [{ listeners: [{ name: 'tcp', protocol: 'TCP', port: 5432 }] }, 'ListenersNotValid'],
])('a Gateway with %j is not accepted', async (spec, reason) => {
  const { gateway, route, statusOf, parents } = await started();
  await Promise.all([gateway(spec), route({ parentRefs: [{ name: 'own' }] })]);
  const { conditions, addresses } = await statusOf(`${gatewayPath('gateways')}/own`);
  expect([linesOf(conditions).slice(0, 2), addresses]).toEqual([
    [`Accepted False ${reason}`, 'Programmed False Invalid'],
    [],
  ]);
  expect((await parents())[0]![0]).toMatch(/^Accepted False/);
});

test("a listener's certificate is checked, and that of another namespace only with a grant", async () => {
  const { cluster, gateway, create, statusOf } = await started();
  await gateway({
    listeners: [listener('https', { ...ADMITS_ALL, tls: { certificateRefs: [{ name: 'tls', namespace: 'team' }] } })],
  });
  const reference = async () => (await statusOf(`${gatewayPath('gateways')}/own`)).listeners[0].conditions[1].reason;
  const states = [await reference()];
  await create(
    'ReferenceGrant',
    'grant',
    { from: [{ group: GATEWAY_GROUP, kind: 'Gateway', namespace: 'default' }], to: [{ group: '', kind: 'Secret' }] },
    'team',
  );
  states.push(await reference());
  const { cert, key } = await makeAuthority();
  await cluster.api.create('/api/v1/namespaces/team/secrets', {
    metadata: { name: 'tls' },
    stringData: { 'tls.crt': cert, 'tls.key': key },
  });
  expect([...states, await reference()]).toEqual(['RefNotPermitted', 'InvalidCertificateRef', 'ResolvedRefs']);
});

test("a namespace's changes read the routes of others only if it shares something with them", async () => {
  const { cluster, route, service, gateway, parents } = await started();
  await route({ parentRefs: [{ name: 'own', namespace: 'team' }] });
  await cluster.settle();
  using list = vi.spyOn(cluster.keyspace, 'list');
  const readsAll = async (write: Promise<unknown>) => {
    list.mockClear();
    await write.then(() => cluster.settle());
    return list.mock.calls.some(([{ prefix }]) => prefix.endsWith('/httproutes/'));
  };
  expect([await readsAll(service('team')), await readsAll(route({}, 'team'))]).toEqual([false, false]);
  expect(await readsAll(gateway({ listeners: [listener('http', ADMITS_ALL)] }, 'team'))).toBe(true);
  expect(await parents()).toHaveLength(1);
  await cluster.api.delete(`${gatewayPath('gateways', 'team')}/own`, {});
  expect(await parents()).toEqual([]);
});

test('a class that arrives in a cluster without ingress is not accepted', async () => {
  const { cluster, statusOf } = await started();
  await cluster.restart({ ingress: 'off' });
  await cluster.settle();
  const [metadata, spec] = [{ name: 'copied' }, { controllerName: GATEWAY_CONTROLLER }];
  await cluster.api.create(CLASSES, { apiVersion: `${GATEWAY_GROUP}/v1`, kind: 'GatewayClass', metadata, spec });
  expect(linesOf((await statusOf(`${CLASSES}/copied`)).conditions)[0]).toBe('Accepted False Unsupported');
});
