/** Webhooks that never respond hold up only the writes that they match. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';
import { Api, type Tree, until } from './api.ts';
import { type HookServer, startHooks } from './webhooks/server.ts';

const DEFAULT = '/api/v1/namespaces/default';
const DEPLOYMENTS = '/apis/apps/v1/namespaces/default/deployments';
const SLOW = 12;
let cluster: StartedCluster;
let hooks: HookServer;
let api: Api;
let timeouts = 0;

beforeAll(async () => {
  hooks = await startHooks({ '/pods': (_, response) => void response.on('close', () => timeouts++) });
  cluster = await startLocalCluster(['--simulated-nodes', '2']);
  api = new Api(cluster.run().kubeconfig);
});

afterAll(async () => {
  hooks.close();
  await cluster.stop();
  cluster.remove();
});

function deploy(name: string, replicas: number, labels: object = {}) {
  const template = { metadata: { labels: { name, ...labels } }, spec: { containers: [{ name: 'c', image: 'i' }] } };
  return api.post(DEPLOYMENTS, {
    metadata: { name },
    spec: { replicas, selector: { matchLabels: { name } }, template },
  });
}

function hang(resource: string, more: object) {
  const webhook = {
    name: `${resource}.example.com`,
    clientConfig: { url: `https://127.0.0.1:${hooks.port}/${resource}`, caBundle: hooks.caBundle },
    rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: [resource] }],
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
    timeoutSeconds: 30,
    ...more,
  };
  const path = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations';
  return api.post(path, { metadata: { name: resource }, webhooks: [webhook] });
}

test('another Deployment rolls out and gets endpoints before the first call times out', async () => {
  await until(async () => (await api.get(`${DEFAULT}/serviceaccounts/default`)).code === 200, 'a service account');
  await hang('pods', { failurePolicy: 'Ignore', objectSelector: { matchLabels: { slow: 'yes' } } });
  await hang('events', { failurePolicy: 'Fail' });
  for (let n = 0; n < SLOW; n++) await deploy(`slow-${n}`, 40, { slow: 'yes' });
  await until(() => hooks.seen('/pods').length >= SLOW, 'a call for each Deployment');

  await deploy('quick', 3);
  const spec = { selector: { name: 'quick' }, ports: [{ port: 80 }] };
  await api.post(`${DEFAULT}/services`, { metadata: { name: 'quick' }, spec });
  const ready = async () => (await api.get(`${DEFAULT}/endpoints/quick`)).json.subsets?.[0].addresses?.length === 3;
  await until(ready, 'three ready endpoints');
  expect([timeouts, hooks.seen('/pods').length]).toEqual([0, SLOW]);
  expect(hooks.seen('/events')).not.toEqual([]);

  const owners = async (): Promise<string[]> =>
    (await api.get(`${DEFAULT}/pods?labelSelector=slow`)).json.items.map(({ metadata }: Tree) => metadata.labels.name);
  await until(async () => (await owners()).length >= SLOW, 'the first pod of each Deployment');
  await until(() => hooks.seen('/pods').length >= 3 * SLOW, 'the calls for further pods');
  expect((await owners()).sort()).toEqual(Array.from({ length: SLOW }, (_, n) => `slow-${n}`).sort());
});
