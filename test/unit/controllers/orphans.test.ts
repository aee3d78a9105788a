import { beforeEach, describe, expect, test } from 'vitest';
import type { Outbound } from '../../../src/apiserver/outbound/index.ts';
import type { KubeObject } from '../../../src/machinery/api/object.ts';
import { NS } from './objects.ts';
import { Cluster } from './support.ts';

const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const CONFIG_MAPS = `${NS}/configmaps`;
const ROLES = '/apis/rbac.authorization.k8s.io/v1/clusterroles';

let cluster: Cluster;

const referenceTo = ({ apiVersion, kind, metadata: { name, uid } }: KubeObject) => ({ apiVersion, kind, name, uid });
const ownedBy = (name: string, owners: KubeObject[]) => ({ name, ownerReferences: owners.map(referenceTo) });
const configMap = (name: string, owners: KubeObject[], path = CONFIG_MAPS) =>
  cluster.api.create(path, { apiVersion: 'v1', kind: 'ConfigMap', metadata: ownedBy(name, owners) } as KubeObject);
const role = (name: string, owners: KubeObject[]) =>
  cluster.api.create(ROLES, {
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'ClusterRole',
    metadata: ownedBy(name, owners),
  } as KubeObject);
const createNamespace = (name: string) =>
  cluster.api.create('/api/v1/namespaces', { apiVersion: 'v1', kind: 'Namespace', metadata: { name } });

describe('the garbage collector', () => {
  beforeEach(async () => {
    cluster = await Cluster.make();
  });

  async function widgets(scope: string, names: string[]): Promise<KubeObject[]> {
    await cluster.api.create(DEFINITIONS, {
      apiVersion: 'apiextensions.k8s.io/v1',
      kind: 'CustomResourceDefinition',
      metadata: { name: 'widgets.a.io' },
      spec: {
        group: 'a.io',
        scope,
        names: { plural: 'widgets', kind: 'Widget' },
        versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }],
      },
    });
    const path = `/apis/a.io/v1/${scope === 'Cluster' ? '' : 'namespaces/default/'}widgets`;
    return Promise.all(
      names.map((name) => cluster.api.create(path, { apiVersion: 'a.io/v1', kind: 'Widget', metadata: { name } })),
    );
  }

  test.each([
    ['Cluster', undefined],
    // A namespaced object cannot own a cluster-scoped one.
    ['Namespaced', expect.anything()],
  ])('deletes what the objects of a deleted %s definition owned', async (scope, roleAfterwards) => {
    const owners = await widgets(scope, ['a', 'b', 'c']);
    const keeper = await configMap('keeper', []);
    for (const owner of owners) await configMap(`of-${owner.metadata.name}`, [owner]);
    await configMap('of-all', owners);
    await configMap('shared', [owners[0]!, keeper]);
    await role('owned', [owners[0]!]);
    await cluster.idle();
    await cluster.api.delete(`${DEFINITIONS}/widgets.a.io`, {});
    await cluster.idle(5_000);
    expect(await cluster.names(CONFIG_MAPS)).toEqual(['keeper', 'kube-root-ca.crt', 'shared']);
    expect((await cluster.find(`${CONFIG_MAPS}/shared`)).metadata.ownerReferences).toEqual([referenceTo(keeper)]);
    expect(await cluster.find(`${ROLES}/owned`)).toEqual(roleAfterwards);
  });

  test('reports an owner in another namespace', async () => {
    await createNamespace('other');
    const owner = await configMap('owner', [], '/api/v1/namespaces/other/configmaps');
    await configMap('dependent', [owner]);
    await role('owned', [owner]);
    await cluster.idle();
    const message = (namespace: string) =>
      `OwnerRefInvalidNamespace: ownerRef [v1/ConfigMap, namespace: ${namespace}, name: owner, uid: ${owner.metadata.uid}] does not exist in namespace "${namespace}"`;
    expect(await cluster.events()).toEqual([message('default'), message('')]);
    expect(await cluster.find(`${CONFIG_MAPS}/dependent`)).toBeUndefined();
    expect(await cluster.find(`${ROLES}/owned`)).toBeDefined();
  });
});

describe('namespace deletion and an aggregated API server', () => {
  const NAMESPACE = '/api/v1/namespaces/a';
  let stored: Record<string, { name: string; finalizers?: string[] }[]>;
  let isDown: boolean;

  const server: Outbound = async ({ url, method }) => {
    if (isDown) return new Response('down', { status: 503 });
    const [, , , , , namespace, resource = '', name] = new URL(url).pathname.split('/');
    if (namespace === undefined)
      return Response.json({
        kind: 'APIResourceList',
        resources: [
          { name: 'flunders', namespaced: true, verbs: ['list', 'delete', 'deletecollection'] },
          { name: 'flunders/status', namespaced: true, verbs: ['delete'] },
          { name: 'singles', namespaced: true, verbs: ['list', 'delete'] },
          { name: 'readings', namespaced: true, verbs: ['list'] },
          { name: 'globals', namespaced: false, verbs: ['list', 'delete', 'deletecollection'] },
        ],
      });
    const key = `${namespace}/${resource}`;
    if (method === 'DELETE' && name === undefined && resource === 'singles') return new Response('', { status: 405 });
    if (method === 'DELETE') stored[key] = stored[key]!.filter((one) => one.finalizers || (name && one.name !== name));
    return Response.json({ metadata: {}, items: stored[key]!.map((metadata) => ({ metadata })) });
  };

  const failing = async () =>
    (await cluster.find(NAMESPACE)).status.conditions.flatMap(({ status, message }: Record<string, string>) =>
      status === 'True' ? [message] : [],
    );

  beforeEach(async () => {
    const two = () => [{ name: 'x' }, { name: 'y' }];
    stored = { 'a/flunders': two(), 'a/singles': two(), 'a/readings': two(), 'b/flunders': two() };
    isDown = false;
    cluster = await Cluster.make('all', server, { serviceRoutes: { 'default/api': 'api.test:443' } });
    await cluster.api.create('/apis/apiregistration.k8s.io/v1/apiservices', {
      apiVersion: 'apiregistration.k8s.io/v1',
      kind: 'APIService',
      metadata: { name: 'v1.wardle.io' },
      spec: {
        group: 'wardle.io',
        version: 'v1',
        groupPriorityMinimum: 1,
        versionPriority: 1,
        insecureSkipTLSVerify: true,
        service: { namespace: 'default', name: 'api' },
      },
    });
    await createNamespace('a');
    await cluster.settle();
  });

  test('deletes its objects, and waits for their finalizers', async () => {
    stored['a/flunders']![0]!.finalizers = ['wardle.io/hold'];
    await cluster.api.delete(NAMESPACE, {});
    await cluster.settle();
    await cluster.pass(5_000);
    expect(await failing()).toEqual([
      'Some resources are remaining: flunders.wardle.io has 1 resource instances',
      'Some content in the namespace has finalizers remaining: wardle.io/hold in 1 resource instances',
    ]);
    delete stored['a/flunders']![0]!.finalizers;
    await cluster.pass(5_000);
    expect(await cluster.find(NAMESPACE)).toBeUndefined();
    expect(Object.values(stored).map(({ length }) => length)).toEqual([0, 0, 2, 2]);
  });

  test('waits while the server is down, and says why', async () => {
    isDown = true;
    await cluster.api.delete(NAMESPACE, {});
    await cluster.settle();
    await cluster.pass(5_000);
    expect(await failing()).toEqual([
      'Discovery failed for some groups, 1 failing: unable to retrieve the complete list of server APIs: wardle.io/v1: stale GroupVersion discovery: wardle.io/v1',
    ]);
    expect(await cluster.names(`${NAMESPACE}/configmaps`)).toEqual([]);
    isDown = false;
    await cluster.pass(5_000);
    expect(await cluster.find(NAMESPACE)).toBeUndefined();
  });
});
