/** Bindings that outlast the scheduler's run, in the real runtime. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';
import { Api, until } from './api.ts';
import { type HookServer, startHooks } from './webhooks/server.ts';

const PODS = '/api/v1/namespaces/default/pods';
/** More than a batch. */
const SLOW = 80;
let cluster: StartedCluster;
let hooks: HookServer;
let api: Api;
let timeouts = 0;

beforeAll(async () => {
  hooks = await startHooks({ '/hang': (_, response) => void response.on('close', () => timeouts++) });
  cluster = await startLocalCluster(['--simulated-nodes', '2']);
  api = new Api(cluster.run().kubeconfig);
});

afterAll(async () => {
  hooks.close();
  await cluster.stop();
  cluster.remove();
});

function deploy(name: string, replicas: number) {
  const template = { metadata: { labels: { name } }, spec: { containers: [{ name: 'c', image: 'i' }] } };
  const spec = { replicas, selector: { matchLabels: { name } }, template };
  return api.post('/apis/apps/v1/namespaces/default/deployments', { metadata: { name }, spec });
}

const bound = async (name: string): Promise<number> =>
  (await api.get(`${PODS}?labelSelector=name=${name}&fieldSelector=spec.nodeName!=`)).json.items.length;

test('later pods are bound before the first call times out, and each slow pod is bound by one call', async () => {
  const webhook = {
    name: 'hang.example.com',
    clientConfig: { url: `https://127.0.0.1:${hooks.port}/hang`, caBundle: hooks.caBundle },
    rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods/binding'] }],
    matchConditions: [{ name: 'slow', expression: "request.name.startsWith('slow')" }],
    failurePolicy: 'Ignore',
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
    timeoutSeconds: 30,
  };
  const path = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations';
  expect((await api.post(path, { metadata: { name: 'hang' }, webhooks: [webhook] })).code).toBe(201);
  await deploy('slow', SLOW);
  await until(() => hooks.seen('/hang').length >= SLOW, 'a call for each slow pod');
  await deploy('quick', 3);
  await until(async () => (await bound('quick')) === 3, 'the quick pods');
  expect([timeouts, await bound('slow')]).toEqual([0, 0]);
  await until(async () => (await bound('slow')) === SLOW, 'the slow pods');
  expect(hooks.seen('/hang')).toHaveLength(SLOW);
});
