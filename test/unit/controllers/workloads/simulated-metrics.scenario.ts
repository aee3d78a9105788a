import { beforeEach, expect, test } from 'vitest';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { createNode, createPod, createService, NODES, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { API_SERVICES, cpu, createAutoscaler, createTarget, reasonsOf, replicasOf, WEB } from './autoscaler-support.ts';
import { APPS, items, template, workloadCluster } from './support.ts';

const METRICS = '/apis/metrics.k8s.io/v1beta1';
const POD_METRICS = `${METRICS}/namespaces/default/pods`;
let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster({ simulatedNodes: 2, simulatedMetrics: true });
});

const using = (amounts: string) => ({ annotations: { 'gunwale.dev/simulate-usage': amounts } });
const setLoad = (path: string, load: string | null) =>
  cluster.api.mergePatch(path, { metadata: { annotations: { 'gunwale.dev/simulate-load': load } } });
const send = (path: string, init?: RequestInit) => cluster.connection.api(new Request(`https://a${path}`, init));
const groups = async (): Promise<string[]> => (await cluster.find('/apis')).groups.map(({ name }: JsonObject) => name);

test('pods use what their annotations say, and nodes the sum', async () => {
  const containers = ['main', 'proxy'].map((name) => ({ name, image: 'i' }));
  await createNode(cluster, 'real');
  await createPod(cluster, 'a', { nodeName: 'simulated-0', containers }, using('cpu=250m,memory=1Gi,proxy/cpu=0.5'));
  await createPod(cluster, 'b', { nodeName: 'simulated-0' }, { labels: { app: 'b' } });
  await createPod(cluster, 'elsewhere', { nodeName: 'real' });
  await cluster.api.mergePatch(`${PODS}/elsewhere/status`, {
    status: { containerStatuses: [{ name: 'c', state: { running: {} } }] },
  });
  await createPod(cluster, 'invalid', { nodeName: 'simulated-0' }, using('cpu=-1'));
  await cluster.settle();
  await cluster.pass(20_000);
  expect(await cluster.find(`${POD_METRICS}/a`)).toMatchObject({
    kind: 'PodMetrics',
    window: '15s',
    containers: [
      { name: 'main', usage: { cpu: '250m', memory: '1Gi' } },
      { name: 'proxy', usage: { cpu: '500m', memory: '1Mi' } },
    ],
  });
  expect(await cluster.names(`${METRICS}/pods`)).toEqual(['a', 'b']);
  expect(await cluster.names(`${POD_METRICS}?labelSelector=app`)).toEqual(['b']);
  expect(await cluster.names(`${POD_METRICS}?fieldSelector=metadata.name!%3Db`)).toEqual(['a']);
  expect((await send(POD_METRICS)).headers.get('Warning')).toContain('default/Pod/invalid has no metrics');
  expect((await items(cluster, `${METRICS}/nodes`)).map(({ usage }) => usage)).toEqual([
    { cpu: '751m', memory: '1026Mi' },
    { cpu: '0', memory: '0' },
  ]);
  await cluster.api.mergePatch(`${NODES}/simulated-0/status`, {
    status: { conditions: [{ type: 'Ready', status: 'Unknown' }] },
  });
  expect([await cluster.names(`${METRICS}/nodes`), await cluster.names(POD_METRICS)]).toEqual([['simulated-1'], []]);
});

test.each([
  ['GET', `${POD_METRICS}/absent`, 404],
  ['GET', `${METRICS}/pods/a`, 404],
  ['GET', `${METRICS}/namespaces/default/nodes`, 404],
  ['GET', `${METRICS}/secrets`, 404],
  ['GET', `${POD_METRICS}?watch=true`, 405],
  ['GET', `${POD_METRICS}?fieldSelector=spec.nodeName%3Da`, 400],
  ['GET', `${POD_METRICS}?labelSelector=%3D%3D`, 400],
  ['DELETE', `${METRICS}/nodes/simulated-0`, 405],
])('%s %s gets %i', async (method, path, status) => {
  expect((await send(path, { method })).status).toBe(status);
});

test('an autoscaler follows a load up and down, and the cluster sleeps in between', async () => {
  await createTarget(cluster, 1);
  await createAutoscaler(cluster, { metrics: [cpu(50)] });
  await cluster.idle(10_000);
  await setLoad(WEB, 'cpu=400m');
  await cluster.settle();
  await cluster.pass(40_000);
  expect(await replicasOf(cluster)).toBe(8);
  await cluster.idle(400_000);
  expect(await replicasOf(cluster)).toBe(8);
  cluster.outage(3_600_000);
  await setLoad(WEB, 'cpu=80m');
  await cluster.settle();
  await cluster.pass(240_000);
  expect(await replicasOf(cluster), 'within the stabilization window').toBe(8);
  await cluster.idle(500_000);
  expect(await replicasOf(cluster)).toBe(2);
});

test("the pods of both of a Deployment's ReplicaSets share its load, unless they are not ready", async () => {
  const web = `${APPS}/deployments/web`;
  const spec = { replicas: 2, selector: { matchLabels: { app: 'web' } }, template: template() };
  await cluster.api.create(`${APPS}/deployments`, { metadata: { name: 'web' }, spec });
  await setLoad(web, 'cpu=3');
  await cluster.idle(10_000);
  await cluster.api.mergePatch(web, {
    spec: { template: { metadata: { annotations: { 'gunwale.dev/simulate': 'unready' } } } },
  });
  await cluster.settle();
  const all = await items(cluster, POD_METRICS);
  expect(all.map(({ containers }) => containers[0].usage.cpu).sort()).toEqual(['1500m', '1500m', '1m']);
  for (const { metadata, containers } of all)
    expect((await cluster.find(`${POD_METRICS}/${metadata.name}`)).containers).toEqual(containers);
});

test('it stands in for a simulated metrics server, gives way to a real one, and ends with its flag', async () => {
  const service = { namespace: 'default', name: 'metrics' };
  const name = 'v1beta1.metrics.k8s.io';
  const availability = async () => (await cluster.find(`${API_SERVICES}/${name}`)).status.conditions[0].status;
  const role = '/apis/rbac.authorization.k8s.io/v1/clusterroles/view';
  expect([await groups(), JSON.stringify(await cluster.find(role))]).toEqual([
    expect.arrayContaining(['metrics.k8s.io']),
    expect.stringContaining('metrics.k8s.io'),
  ]);
  await cluster.api.create(API_SERVICES, {
    metadata: { name },
    spec: { group: 'metrics.k8s.io', version: 'v1beta1', groupPriorityMinimum: 100, versionPriority: 100, service },
  });
  await cluster.settle();
  expect((await send(`${METRICS}/nodes`)).status).toBe(503);
  await createService(cluster, 'metrics', { selector: { app: 'metrics' }, ports: [{ port: 443 }] });
  await createPod(cluster, 'server', {}, { labels: { app: 'metrics' } });
  await cluster.idle(60_000);
  expect([await availability(), await cluster.names(POD_METRICS)]).toEqual(['True', ['server']]);
  await cluster.restart({ simulatedMetrics: false });
  await cluster.idle(60_000);
  expect([await availability(), (await send(POD_METRICS)).status]).toEqual(['False', 503]);
  await cluster.api.delete(`${API_SERVICES}/${name}`, {});
  expect(`${await groups()} ${JSON.stringify(await cluster.find(role))}`).not.toContain('metrics.k8s.io');
});

test.each([
  [false, 'MissingResourceRequest'],
  [true, 'FailedGetResourceMetric'],
])(
  'without metrics, and strict %s, an autoscaler says that a request is missing until it is there',
  async (strictSimulation, reason) => {
    cluster = await workloadCluster({ simulatedNodes: 1, strictSimulation });
    const spec = { selector: { matchLabels: { app: 'web' } }, template: template() };
    await cluster.api.create(`${APPS}/deployments`, { metadata: { name: 'web' }, spec });
    await createAutoscaler(cluster, {
      metrics: [cpu(50)],
      scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' },
    });
    await cluster.idle(60_000);
    expect(await reasonsOf(cluster)).toContain(`ScalingActive False ${reason}`);
    expect((await cluster.events()).join()).toContain(
      'FailedGetResourceMetric: failed to get cpu utilization: missing request for cpu',
    );
    const containers = [{ name: 'c', image: 'i', resources: { requests: { cpu: '1' } } }];
    await cluster.api.mergePatch(`${APPS}/deployments/web`, { spec: { template: { spec: { containers } } } });
    await cluster.idle(60_000);
    expect(await reasonsOf(cluster)).toContain('ScalingActive False SimulatedNodes');
  },
);
