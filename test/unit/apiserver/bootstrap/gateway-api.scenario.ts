/** Each way to turn on `gatewayApi`. Unless a test says so no control loop runs, so nothing here may wait for one. */
import { describe, expect, test } from 'vitest';
import { GATEWAY_DEFINITIONS, gatewayDefinitions } from '../../../../src/apiserver/bootstrap/gateway-definitions.ts';
import { MARKER } from '../../../../src/apiserver/config/bootstrap-marker.ts';
import { CLUSTER_PATH } from '../../../../src/apiserver/tenants/management.ts';
import type { Tenant } from '../../../../src/apiserver/tenants/tenant.ts';
import { GATEWAY_GROUP } from '../../../../src/machinery/meta/gateway.ts';
import { firstUserObject } from '../../../../src/management/backup/target.ts';
import { callTenant } from '../../../../src/management/tenant-api.ts';
import { parseJsonBytes } from '../../../../src/util/json-bytes.ts';
import { type Answer, testApp } from '../../../support/app.ts';
import { MemoryDeployment, MemoryStorage } from '../../../support/memory-deployment.ts';
import { Cluster } from '../../controllers/support.ts';
import { Management } from '../../management/lifecycle/support.ts';
import { largestGateway, largestRoute } from './largest-gateway-objects.ts';

const CRDS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const API = `/apis/${GATEWAY_GROUP}/v1`;
const ROUTES = `${CRDS}/httproutes.${GATEWAY_GROUP}`;
const ON = { gatewayApi: true };

type Tree = Answer['body'];

/** The CRDs that discovery shows. */
async function served(tenant: Tenant | undefined): Promise<string[]> {
  const { resources = [] } = await callTenant<Tree>(tenant!, 'GET', API).catch((error: Tree) => {
    expect(error.message).toMatch(/could not find|404/);
    return {};
  });
  return resources.flatMap(({ name }: Tree) => (name.includes('/') ? [] : `${name}.${GATEWAY_GROUP}`)).sort();
}

describe('a Cluster has the CRDs once it is reconciled', () => {
  test.each([
    {},
    { settings: { ...ON, simulatedNodes: 1 } },
    { shards: ['events'] },
    { limits: { policySize: '1Mi' } },
  ])('when it is created with %j', async (spec) => {
    const m = await Management.start();
    await m.create('a', { settings: ON, ...spec });
    expect(await served(await m.deployment.find('a'))).toEqual(GATEWAY_DEFINITIONS);
    expect((await m.get('a')).status.settings).toMatchObject(ON);
  });

  test('when the setting is turned on, and still after it is turned off', async () => {
    const m = await Management.start();
    await m.create('a');
    expect(await served(await m.deployment.find('a'))).toEqual([]);
    for (const gatewayApi of [true, false]) {
      await m.update('a', { settings: { gatewayApi } });
      expect(await served(await m.deployment.find('a'))).toEqual(GATEWAY_DEFINITIONS);
    }
    await expect(m.update('a', { settings: { gatewayApi: 'yes' } })).rejects.toThrow('gatewayApi');
  });

  test('when it is resumed, but not while it is suspended', async () => {
    const m = await Management.start();
    await m.create('a');
    await m.update('a', { suspended: true, settings: ON });
    const tenant = (await m.deployment.find('a'))!;
    const key = `/registry/apiextensions.k8s.io/customresourcedefinitions/${GATEWAY_DEFINITIONS[0]}`;
    expect((await tenant.keyspace().get([key], { type: 'linearizable' })).records).toEqual([undefined]);
    await m.update('a', { suspended: false });
    expect(await served(tenant)).toEqual(GATEWAY_DEFINITIONS);
  });

  test('when it is a clone that asks for them or inherits the setting', async () => {
    const m = await Management.start();
    await m.create('plain');
    await m.create('a', { from: 'plain', settings: ON });
    await callTenant((await m.deployment.find('a'))!, 'DELETE', ROUTES);
    await m.create('b', { from: 'a' });
    await m.create('c', { from: 'a', settings: { gatewayApi: false } });
    const counts = ['plain', 'a', 'b', 'c'].map(async (name) => (await served(await m.deployment.find(name))).length);
    expect(await Promise.all(counts)).toEqual([0, 3, 4, 3]);
  });
});

test.each([[[ON]], [[{}, ON]]])('default has the CRDs after the deploys %j', async (deploys) => {
  const m = await Management.start();
  for (const settings of deploys) await m.change('PUT', CLUSTER_PATH, { settings });
  expect(await served(await m.deployment.find('default'))).toEqual(GATEWAY_DEFINITIONS);
});

describe('with GUNWALE_CONFIG', () => {
  /** A new isolate, after its first request. */
  async function start(storage: MemoryStorage, local: boolean, settings: object): Promise<Tenant> {
    const tenant = { uid: 'own', name: 'default', replicas: [1], local };
    const deployment = new MemoryDeployment({ GUNWALE_CONFIG: JSON.stringify({ tenant, ...settings }) }, storage);
    expect((await deployment.fetch(new Request('https://test/version'))).status).toBe(200);
    await Promise.all(deployment.background);
    return deployment.open(deployment.defaultRuntime.ref);
  }

  test.each([true, false])('the first request after the change finds the CRDs (local: %s)', async (local) => {
    const storage = new MemoryStorage();
    expect(await served(await start(storage, local, {}))).toEqual([]);
    expect(await served(await start(storage, local, ON))).toEqual(GATEWAY_DEFINITIONS);
  });

  test.each([
    ['a restart restores', true, 4],
    ['a new isolate does not restore', false, 3],
  ])('%s a deleted CRD', async (_, local, count) => {
    const storage = new MemoryStorage();
    await callTenant(await start(storage, local, ON), 'DELETE', ROUTES);
    expect(await served(await start(storage, local, ON))).toHaveLength(count);
  });

  test('the part of the marker that 0.4.0 compares does not depend on the setting', async () => {
    const markers = [];
    for (const settings of [{}, ON]) {
      const tenant = await start(new MemoryStorage(), false, settings);
      markers.push(
        parseJsonBytes<Tree>((await tenant.keyspace().get([MARKER], { type: 'linearizable' })).records[0]!.value),
      );
    }
    expect(markers[1]).toEqual({ ...markers[0], ...ON });
  });
});

describe('with control loops', () => {
  test('a deleted CRD stays away until the next start, and the cluster comes to rest', async () => {
    const cluster = await Cluster.make();
    await cluster.restart(ON);
    await cluster.api.delete(ROUTES, {});
    await cluster.idle(60_000);
    expect(await cluster.names(CRDS)).toHaveLength(3);
    await cluster.restart();
    await cluster.idle();
    expect(await cluster.names(CRDS)).toEqual(GATEWAY_DEFINITIONS);
  });

  test.each([ON, { ingress: 'private' }, { ...ON, ingress: 'private' }])(
    'a backup may be restored into a new cluster with %j',
    async (settings) => {
      const cluster = await Cluster.make('all', undefined, settings);
      const { config } = cluster.connection;
      const tenant = {
        ref: config.tenant,
        source: {},
        config: async () => config,
        withShards: () => tenant,
        keyspace: () => cluster.keyspace,
      } as unknown as Tenant;
      expect(await firstUserObject(tenant)).toBeUndefined();
      await cluster.api.create('/api/v1/namespaces', { metadata: { name: 'used' } });
      expect(await firstUserObject(tenant)).toBe('/registry/namespaces/used');
    },
  );

  test('the CRDs and their APIServices are those that the API would store', async () => {
    const [installed, sent] = [await Cluster.make('all', undefined, ON), await Cluster.make()];
    for (const definition of await gatewayDefinitions()) await sent.api.create(CRDS, definition);
    await sent.idle(5_000);
    const comparable = async (cluster: Cluster) => [
      await cluster.names('/apis/apiregistration.k8s.io/v1/apiservices'),
      (await cluster.find(CRDS)).items.map(({ metadata, ...rest }: Tree) => {
        const managedFields = metadata.managedFields.filter(({ subresource }: Tree) => subresource === 'status');
        return { ...rest, metadata: { ...metadata, uid: '', resourceVersion: '', managedFields } };
      }),
    ];
    expect(await comparable(installed)).toEqual(await comparable(sent));
  });
});

describe("upstream's rules fit the work limit", () => {
  const STORED_BYTES = 1.5 * 2 ** 20;

  test.each([
    [
      'the route with the most values',
      'httproutes',
      largestRoute({ valueLength: 1, backendLists: 16, backendFilters: 16 }),
      0.95,
    ],
    [
      'the route with the longest values',
      'httproutes',
      largestRoute({ valueLength: 200, backendLists: 1, backendFilters: 4 }),
      0.9,
    ],
    ['the largest Gateway', 'gateways', largestGateway(), 0.5],
  ])('for %s, with its status and a change of each part', async (_, resource, { status, ...object }, share) => {
    const app = await testApp();
    for (const definition of await gatewayDefinitions()) await app.call('POST', CRDS, definition);
    const path = `${API}/namespaces/default/${resource}`;
    const send = async (method: string, below: string, body: object, type = 'application/json'): Promise<Tree> => {
      const answer = await app.call(method, path + below, body, { 'content-type': type });
      expect(answer.body.message).toBeUndefined();
      return answer.body;
    };
    const created = await send('POST', '', object);
    const reported = await send('PUT', '/largest/status', { ...created, status });
    expect(JSON.stringify(reported).length).toBeGreaterThan(share * STORED_BYTES);
    // Each condition, rule and listener changes, so that no check is skipped as unchanged.
    const edited = (part: object): object =>
      JSON.parse(
        JSON.stringify(part).replaceAll('"True"', '"False"').replaceAll('"10s"', '"20s"').replaceAll(':443', ':444'),
      );
    await send('PATCH', '/largest/status', edited({ status }), 'application/merge-patch+json');
    const applied = await send(
      'PATCH',
      '/largest?fieldManager=a&force=true',
      edited(object),
      'application/apply-patch+yaml',
    );
    expect([applied.metadata.generation, applied.status]).toMatchObject([2, edited(status)]);
    // The rules have run to their end.
    const invalid: Tree = structuredClone(object);
    if (resource === 'gateways') invalid.spec.listeners[63].hostname = invalid.spec.listeners[62].hostname;
    else invalid.spec.rules[15].timeouts.backendRequest = '1h';
    const { body } = await app.call('POST', path, { ...invalid, metadata: { name: 'invalid' } });
    expect(body.details.causes.map(({ message }: Tree) => message)).toEqual([
      expect.stringMatching(resource === 'gateways' ? /must be unique for each listener/ : /cannot be longer/),
    ]);
  });
});
