/** What users see of the controllers beside a spent write limit, denials and silent webhooks. */
import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { authority } from '../support/authority.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, deploy, named } from './rig/support/api.ts';
import { createCluster, deleteCluster, type RigCluster, updateCluster } from './rig/support/tenants.ts';

const ca = await authority('webhook');
/** Denials by path, which is their status code. `/silent` never responds. */
const denials: Record<string, number> = {};
let [isDenying, unanswered] = [true, 0];
const webhook = createServer(await ca.issue(['127.0.0.1']), async (call, response) => {
  const { request, ...type } = (await json(call)) as { request: { uid: string } };
  const path = new URL(call.url!, 'https://webhook').pathname.slice(1);
  if (path === 'silent') {
    unanswered++;
    return void response.once('close', () => unanswered--);
  }
  if (isDenying) denials[path] = (denials[path] ?? 0) + 1;
  const verdict = isDenying
    ? { allowed: false, status: { code: Number(path), message: 'not now' } }
    : { allowed: true };
  response.setHeader('content-type', 'application/json');
  response.end(JSON.stringify({ ...type, response: { uid: request.uid, ...verdict } }));
});

let rig: Rig;
let address: string;
beforeAll(async () => {
  await once(webhook.listen(0, '127.0.0.1'), 'listening');
  address = `127.0.0.1:${(webhook.address() as AddressInfo).port}`;
  rig = await startRig({ rtt: 100 });
});
afterAll(() => {
  webhook.close().closeAllConnections();
  return rig?.stop();
});

async function clusterWithWebhook(name: string, path: string): Promise<RigCluster> {
  const spec = { egress: { allow: [address] }, settings: { workloadControllers: true } };
  const cluster = await createCluster(rig, name, spec);
  const hook = {
    name: 'hook.example.com',
    clientConfig: { url: `https://${address}/${path}`, caBundle: btoa(ca.certificate) },
    rules: [{ apiGroups: ['*'], apiVersions: ['*'], operations: ['*'], resources: ['replicasets'] }],
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
    timeoutSeconds: 30,
  };
  const body = named('hook', { webhooks: [hook] });
  await cluster.json('/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations', { body });
  return cluster;
}

const itemsOf = async <T>(cluster: RigCluster, path: string): Promise<T[]> =>
  (await cluster.json<{ items: T[] }>(path)).items;

const warningsOf = async (cluster: RigCluster, reason: string): Promise<string[]> =>
  (await itemsOf<{ message: string }>(cluster, `${CORE}/events?fieldSelector=type=Warning,reason=${reason}`)).map(
    ({ message }) => message,
  );

test('the pods of a lost node are replaced and get traffic while another workload is throttled', async () => {
  const spec = { limits: { controllerWritesPerHour: 30 }, settings: { workloadControllers: true, simulatedNodes: 2 } };
  const cluster = await createCluster(rig, 'limited', spec);
  const servingNodes = async (): Promise<string[]> => {
    type Slice = { endpoints?: { conditions: { ready: boolean }; nodeName: string }[] };
    const path = '/apis/discovery.k8s.io/v1/endpointslices?labelSelector=kubernetes.io/service-name=web';
    const endpoints = (await itemsOf<Slice>(cluster, path)).flatMap((slice) => slice.endpoints ?? []);
    return endpoints.flatMap(({ conditions, nodeName }) => (conditions.ready ? [nodeName] : [])).sort();
  };
  const service = named('web', { spec: { selector: { app: 'web' }, ports: [{ port: 80 }] } });
  await cluster.json(`${CORE}/services`, { body: service });
  await deploy(cluster, 'web', 2);
  await expect.poll(servingNodes).toEqual(['simulated-0', 'simulated-1']);

  await deploy(cluster, 'large', 1_000);
  await expect.poll(() => warningsOf(cluster, 'ControllersThrottled')).toEqual([expect.stringContaining('large')]);
  const body = { spec: { taints: [{ key: 'lost', effect: 'NoExecute' }] } };
  await cluster.json('/api/v1/nodes/simulated-0', { method: 'PATCH', body });
  await expect.poll(servingNodes).toEqual(['simulated-1', 'simulated-1']);
  await deleteCluster(rig, 'limited');
});

test('denials are retried with backoff and reported, and the rollout follows', async () => {
  const codes = ['404', '409'];
  const clusters = await Promise.all(codes.map((code) => clusterWithWebhook(`denied-${code}`, code)));
  await Promise.all(clusters.map((cluster) => deploy(cluster, 'web', 1)));
  for (const cluster of clusters)
    await expect.poll(() => warningsOf(cluster, 'ReplicaSetCreateError')).toEqual([expect.stringContaining('not now')]);
  await sleep(10_000);
  isDenying = false;
  for (const code of codes) expect(denials[code]).toBeLessThan(12);
  for (const cluster of clusters) await expect.poll(() => itemsOf(cluster, `${CORE}/pods`)).toHaveLength(1);
});

test('a change, a creation and a suspension finish while controllers wait for a silent webhook', async () => {
  const cluster = await clusterWithWebhook('waiting', 'silent');
  await deploy(cluster, 'web', 1);
  await expect.poll(() => unanswered).toBe(1);
  await Promise.all([
    updateCluster(rig, 'waiting', { settings: { clientCA: ca.certificate } }),
    createCluster(rig, 'new'),
  ]);
  expect([unanswered, await warningsOf(cluster, 'ReplicaSetCreateError')]).toEqual([1, []]);
  await updateCluster(rig, 'waiting', { suspended: true });
  await expect(cluster.json(`${CORE}/pods`)).rejects.toThrow('is suspended');
});
