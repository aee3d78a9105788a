import { beforeAll, expect, test } from 'vitest';
import { SIMULATED_LABEL, SOURCE_NODE, SUBNET } from '../../../../src/machinery/meta/simulation.ts';
import { adminToken, CLUSTERS, Management } from '../../management/lifecycle/support.ts';

const NODES = '/clusters/a/api/v1/nodes';
const MARKERS = [
  { labels: { [SIMULATED_LABEL]: 'true' } },
  { labels: { 'tenancy.gunwale.dev/future': 'x' } },
  { annotations: { [SUBNET]: '1028' } },
  { annotations: { [SOURCE_NODE]: 'one' } },
];

let m: Management;
let count = 0;
beforeAll(async () => {
  m = await Management.start();
  await m.create('a', { settings: adminToken('admin') });
});

async function join(name: string) {
  const { token } = (await m.call('POST', `${CLUSTERS}/a/nodes`, {})).body;
  return m.call('POST', '/clusters/a/gunwale/v1/agent/join', { name }, token);
}

async function newNode(): Promise<{ name: string; token: string }> {
  const name = `node-${++count}`;
  return { name, token: (await join(name)).body.token };
}

const refused = { status: 403, body: { message: expect.stringMatching(/not allowed to .*gunwale\.dev/) } };

test.each(MARKERS)('a node cannot give itself %j', async (metadata) => {
  const { name, token } = await newNode();
  expect(await m.call('POST', NODES, { metadata: { name, ...metadata } }, token)).toMatchObject(refused);
  expect((await m.call('POST', NODES, { metadata: { name } }, token)).status).toBe(201);
  for (const path of [name, `${name}/status`])
    expect(await m.call('PATCH', `${NODES}/${path}`, { metadata }, token)).toMatchObject(refused);
});

test("a node keeps an administrator's markers, and still sets its own labels and annotations", async () => {
  const { name, token } = await newNode();
  await m.change('POST', NODES, { metadata: { name, ...MARKERS[0], ...MARKERS[2] } }, 'admin');
  const patch = (metadata: object) => m.call('PATCH', `${NODES}/${name}`, { metadata }, token);
  expect(await patch({ labels: null })).toMatchObject(refused);
  expect(await patch({ annotations: null })).toMatchObject(refused);
  const own = { 'gunwale.dev': 'a', 'not-gunwale.dev/a': 'b' };
  expect((await patch({ labels: own, annotations: own })).status).toBe(200);
});

test('no agent can have the name of a generated node', async () => {
  const reserved = { status: 400, body: { message: expect.stringContaining('reserved for simulated nodes') } };
  expect(await join('simulated-7')).toMatchObject(reserved);
  expect(await m.call('POST', `${CLUSTERS}/a/nodes`, { node: 'simulated-0' })).toMatchObject(reserved);
  expect((await join('simulated-gpu')).status).toBe(201);
});

test('a node cannot register with an owner, whose deletion would take the Node and its taints along', async () => {
  const { name, token } = await newNode();
  const ownerReferences = [{ apiVersion: 'storage.k8s.io/v1', kind: 'CSINode', name, uid: 'uid' }];
  expect(await m.call('POST', NODES, { metadata: { name, ownerReferences } }, token)).toMatchObject({
    status: 403,
    body: { message: expect.stringContaining('not allowed to set ownerReferences') },
  });
});

test('a node cannot give itself an owner later', async () => {
  const { name, token } = await newNode();
  expect((await m.call('POST', NODES, { metadata: { name } }, token)).status).toBe(201);
  const ownerReferences = [{ apiVersion: 'storage.k8s.io/v1', kind: 'CSINode', name, uid: 'uid' }];
  expect(await m.call('PATCH', `${NODES}/${name}`, { metadata: { ownerReferences } }, token)).toMatchObject({
    status: 403,
    body: { message: expect.stringContaining('not allowed to modify ownerReferences') },
  });
});
