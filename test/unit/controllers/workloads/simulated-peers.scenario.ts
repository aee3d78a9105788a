import { beforeEach, expect, test, vi } from 'vitest';
import { unreachable } from '../../../../src/apiserver/outbound/index.ts';
import { webhookHint } from '../../../../src/local/process/webhook-hint.ts';
import { createNode, createPod, createService, NODES, NS, PODS } from '../objects.ts';
import { Cluster } from '../support.ts';

const SLICES = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices';
const SIMULATED = 'service default/hook leads only to simulated pods, in which no container runs';
const service = { namespace: 'default', name: 'hook', port: 80 };

let cluster: Cluster;
let dialled: string[];
beforeEach(async () => {
  dialled = [];
  const outbound: typeof unreachable = (request) => {
    dialled.push(request.dial?.host ?? request.url);
    return unreachable(request);
  };
  cluster = await Cluster.make('all', outbound, { simulatedNodes: 1 });
});

const addSlice = (...addresses: string[]) =>
  cluster.api.create(SLICES, {
    metadata: { generateName: 'hook-', labels: { 'kubernetes.io/service-name': 'hook' } },
    addressType: 'IPv4',
    ports: [{ name: '', port: 8443 }],
    endpoints: addresses.map((address) => ({ addresses: [address] })),
  });

const addWebhook = (kind: string, clientConfig: object = { service }) =>
  cluster.api.create(`/apis/admissionregistration.k8s.io/v1/${kind}webhookconfigurations`, {
    metadata: { name: 'hook' },
    webhooks: [
      {
        name: `${kind}.example.com`,
        clientConfig: { ...clientConfig },
        rules: [{ apiGroups: [''], apiVersions: ['v1'], resources: ['secrets'], operations: ['CREATE'] }],
        sideEffects: 'None',
        admissionReviewVersions: ['v1'],
      },
    ],
  });

async function createSecret() {
  const body = JSON.stringify({ metadata: { generateName: 's-' } });
  const headers = { 'Content-Type': 'application/json' };
  const response = await cluster.connection.api(
    new Request(`https://a${NS}/secrets`, { method: 'POST', headers, body }),
  );
  const { message } = await response.json<{ message?: string }>();
  return { code: response.status, message, warning: response.headers.get('Warning') };
}

test('streams and proxies say that no container runs', async () => {
  await createPod(cluster, 'web', { nodeName: 'simulated-0' });
  await createService(cluster, 'hook');
  await cluster.api.create(`${NS}/endpoints`, {
    metadata: { name: 'hook' },
    subsets: [{ addresses: [{ ip: '244.0.0.2' }], ports: [{ port: 80 }] }],
  });
  await cluster.settle();
  const ofPod = ['exec?command=sh&stdout=1', 'attach?stdout=1', 'portforward', 'proxy/'];
  const paths = [
    ...ofPod.map((path) => `${PODS}/web/${path}`),
    `${NODES}/simulated-0/proxy/`,
    `${NS}/services/hook/proxy/`,
  ];
  for (const path of paths)
    await expect(cluster.api.get(path), path).rejects.toThrow('is simulated (--simulated-nodes): no container runs');
  expect(dialled).toEqual([]);
});

test('a webhook without pods yet fails with the name of the flag, which skips it with a warning', async () => {
  await createService(cluster, 'hook', { selector: { app: 'hook' } });
  await addWebhook('mutating');
  await addWebhook('validating');
  const said: string[] = [];
  const log = vi.spyOn(console, 'warn').mockImplementation(webhookHint((line) => said.push(line)));
  await createSecret();
  const { code, message } = await createSecret();
  log.mockRestore();
  expect(said).toEqual([expect.stringMatching(/^Webhook mutating\.example\.com .* --skip-simulated-webhooks\.$/)]);
  expect(code).toBe(500);
  expect(message).toContain(`${SIMULATED}; to skip such webhooks, use --skip-simulated-webhooks`);
  await cluster.restart({ skipSimulatedWebhooks: true });
  const skipped = await createSecret();
  expect(skipped.code).toBe(201);
  expect(skipped.warning?.match(/skipped webhook/g)).toHaveLength(2);
  expect(dialled).toEqual([]);
});

test('a webhook that a real pod serves, or could serve, is never skipped', async () => {
  await cluster.restart({ skipSimulatedWebhooks: true });
  const { spec } = await createService(cluster, 'hook', { selector: { app: 'hook' } });
  await addWebhook('validating');
  await createNode(cluster, 'real');
  expect((await createSecret()).code).toBe(500);
  await addSlice('244.0.0.2', '244.0.0.3', '198.18.0.1');
  expect((await createSecret()).code).toBe(201);
  await addSlice('192.0.2.1');
  for (let i = 0; i < 5; i++) expect((await createSecret()).code).toBe(500);
  expect(dialled).toEqual([(spec as { clusterIP: string }).clusterIP, ...Array(5).fill('192.0.2.1')]);
});

test.each(['198.18.0.1', '[2001:2::2]', '[::ffff:244.0.0.2]'])('a webhook at %s is not dialled', async (host) => {
  await addWebhook('validating', { url: `https://${host}/` });
  expect((await createSecret()).message).toContain('is a simulated address');
  expect(dialled).toEqual([]);
});

test('a simulated aggregated API is not polled, and blocks no namespace deletion, also without its Service', async () => {
  const path = '/apis/apiregistration.k8s.io/v1/apiservices';
  await createService(cluster, 'hook', { selector: { app: 'hook' } });
  await cluster.api.create(path, {
    metadata: { name: 'v1.example.com' },
    spec: { group: 'example.com', version: 'v1', groupPriorityMinimum: 100, versionPriority: 10, service },
  });
  await addSlice('244.0.0.2');
  await cluster.idle();
  expect((await cluster.find(`${path}/v1.example.com`)).status.conditions).toMatchObject([
    { status: 'False', reason: 'SimulatedEndpoints', message: SIMULATED },
  ]);
  await cluster.api.delete(`${NS}/services/hook`, {});
  await cluster.api.create('/api/v1/namespaces', { metadata: { name: 'brief' } });
  await cluster.settle();
  await cluster.api.delete('/api/v1/namespaces/brief', {});
  await cluster.idle(10_000);
  expect(await cluster.find('/api/v1/namespaces/brief')).toBeUndefined();
  expect(dialled).toEqual([]);
});
