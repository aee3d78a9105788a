/** What the server does for the load balancers, policies and restarts of container nodes. */
import { beforeAll, expect, test } from 'vitest';
import { rejected } from '../lifecycle/guards/support.ts';
import { adminToken, type Management } from '../lifecycle/support.ts';
import { HOST, MockHost, withNodes } from './support.ts';

const SERVICES = '/api/v1/namespaces/default/services';
const NODE = '/api/v1/nodes/gunwale-1';
const OWN = { ip: '127.1.2.3', ipMode: 'Proxy' };
const REFUSED = rejected(403, 'can only give loopback addresses');

let m: Management;
let node: string;
let count = 0;

const call = (method: string, path: string, body?: object, token = 'admin') =>
  m.call(method, `/clusters/team${path}`, body, token);
const withIngress = (...ingress: object[]) => ({ status: { loadBalancer: { ingress } } });

/** Returns the path of its status. */
async function createService(spec: object = {}): Promise<string> {
  const name = `web-${++count}`;
  const body = { metadata: { name }, spec: { type: 'LoadBalancer', ports: [{ port: 80 }], ...spec } };
  expect((await call('POST', SERVICES, body)).status).toBe(201);
  return `${SERVICES}/${name}/status`;
}

beforeAll(async () => {
  m = await withNodes();
  await m.create('team', {
    nodes: 1,
    settings: { ...adminToken('admin'), featureGates: { ContainerStopSignals: true } },
  });
  node = await new MockHost(m).startNode('team');
});

test('a node gives a Service only a loopback address, which kube-proxy ignores', async () => {
  const path = await createService();
  for (const ingress of [{ ...OWN, ip: '192.0.2.1' }, { ip: OWN.ip }, { ...OWN, hostname: 'example.com' }])
    expect(await call('PATCH', path, withIngress(OWN, ingress), node)).toMatchObject(REFUSED);
  expect((await call('PATCH', path, withIngress(OWN), node)).status).toBe(200);
});

test('a node changes nothing else of a Service', async () => {
  const path = await createService();
  expect(await call('PATCH', path, { metadata: { labels: { a: 'b' } } }, node)).toMatchObject(REFUSED);
});

test("a node leaves another controller's Services alone", async () => {
  const [classed, taken] = [await createService({ loadBalancerClass: 'example.com/other' }), await createService()];
  await call('PATCH', taken, withIngress({ ip: '192.0.2.1' }));
  for (const path of [classed, taken]) expect(await call('PATCH', path, withIngress(OWN), node)).toMatchObject(REFUSED);
});

test('a node replaces the address of simulated nodes', async () => {
  const path = await createService();
  await call('PATCH', path, withIngress({ ip: '198.18.0.1' }));
  expect((await call('PATCH', path, withIngress(OWN), node)).status).toBe(200);
});

test('writing a NetworkPolicy warns unless the nodes enforce it', async () => {
  const path = '/apis/networking.k8s.io/v1/namespaces/default/networkpolicies';
  async function warningsWith(labels: object): Promise<(string | null)[]> {
    expect((await call('PATCH', NODE, { metadata: { labels } }, node)).status).toBe(200);
    const name = `policy-${++count}`;
    const created = await call('POST', path, { metadata: { name }, spec: {} });
    const updated = await call('PATCH', `${path}/${name}`, { spec: { policyTypes: ['Egress'] } });
    return [created, updated].map(({ headers }) => headers.get('warning'));
  }
  const twice = (text: string) => Array(2).fill(expect.stringContaining(text));
  expect(await warningsWith({})).toEqual([null, null]);
  expect(await warningsWith({ 'kubernetes.io/hostname': 'gunwale-1' })).toEqual(twice('host or image is too old'));
  expect(await warningsWith({ 'gunwale.node.kubernetes.io/network-policies': 'no-kernel-support' })).toEqual(
    twice('CONFIG_NFT_QUEUE'),
  );
  expect(await warningsWith({ 'gunwale.node.kubernetes.io/network-policies': 'enforced' })).toEqual([null, null]);
});

test("a host gets the cluster's feature gates with each token", async () => {
  expect((await new MockHost(m).requestToken('team')).body.featureGates).toEqual({ ContainerStopSignals: true });
});

test('a Node is not Ready while its host does not run it', async () => {
  const { uid } = (await m.get('team')).metadata;
  async function statusAfter(reports: object[]): Promise<string> {
    await call('PATCH', `${NODE}/status`, { status: { conditions: [{ type: 'Ready', status: 'True' }] } });
    await m.call('POST', `${HOST}/sync`, { id: 'id', capacity: 1, reports });
    return (await call('GET', NODE)).body.status.conditions[0].status;
  }
  const report = { uid, nodes: 1, version: '1.36', state: 'Ready', message: '' };
  expect(await statusAfter([report])).toBe('True');
  expect(await statusAfter([{ ...report, settingsDigest: 'other' }])).toBe('Unknown');
  expect(await statusAfter([])).toBe('Unknown');
});

test("the role of an earlier release is updated although a webhook on the cluster's nodes is down", async () => {
  const role = '/apis/rbac.authorization.k8s.io/v1/clusterroles/gunwale:container-nodes';
  const listPods = async () => (await call('GET', '/api/v1/pods', undefined, node)).status;
  await call('PATCH', role, { rules: [] });
  await call('POST', '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations', {
    metadata: { name: 'down' },
    webhooks: [
      {
        name: 'down.example.com',
        clientConfig: { service: { namespace: 'default', name: 'absent' } },
        rules: [{ apiGroups: ['*'], apiVersions: ['*'], operations: ['UPDATE'], resources: ['clusterroles'] }],
        admissionReviewVersions: ['v1'],
        sideEffects: 'None',
      },
    ],
  });
  expect([(await call('PATCH', role, { metadata: { labels: { a: 'b' } } })).status, await listPods()]).toEqual([
    500, 403,
  ]);
  expect([(await new MockHost(m).requestToken('team')).status, await listPods()]).toEqual([201, 200]);
});
