/** Who can put nodes on the server's machine, and which clones get nodes. */
import { beforeAll, expect, test } from 'vitest';
import { OWNER_ANNOTATION } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { NODES_ASKED_BY_ANNOTATION } from '../../../../src/apiserver/tenants/node-hosts.ts';
import { rejected } from '../lifecycle/guards/support.ts';
import { adminToken, CLUSTERS, type Management, manifest } from '../lifecycle/support.ts';
import { MockHost, withNodes } from './support.ts';

const APPLY = { 'content-type': 'application/apply-patch+yaml' };
const NEEDS_ESCALATE = rejected(403, `on the server's machine requires the verb "escalate"`);

let m: Management;
let local: MockHost;

/** Pat may change any Cluster, and Eve also has `escalate`. */
beforeAll(async () => {
  m = await withNodes();
  const staticTokens = ['ann', 'bob', 'pat', 'eve'].map((user) => `${user},${user},`).join('\n');
  await m.update('system', { settings: { staticTokens } });
  for (const verb of ['patch', 'update']) await m.grant('pat', verb);
  for (const verb of ['patch', 'escalate']) await m.grant('eve', verb);
  await m.grant('ann', 'get', 'clusters/snapshot');
  local = new MockHost(m);
});

const patch = (name: string, body: object, token?: string) => m.call('PATCH', `${CLUSTERS}/${name}`, body, token);
const annotated = (key: string, value: string | null) => ({ metadata: { annotations: { [key]: value } } });
const localNodes = async (name: string) => m.settle().then(async () => (await local.sync())[name]);

test("no kind of write gets nodes on the server's machine without escalate", async () => {
  await m.create('plain');
  for (const name of ['plain', 'default']) {
    const { metadata, spec } = await m.get(name);
    const replaced = manifest(name, { ...spec, nodes: 1 }, { resourceVersion: metadata.resourceVersion });
    for (const response of [
      await patch(name, { spec: { nodes: 1 } }, 'pat'),
      await patch(name, { spec: { nodes: 1, suspended: true } }, 'pat'),
      await m.call('PUT', `${CLUSTERS}/${name}`, replaced, 'pat'),
      await m.call('PATCH', `${CLUSTERS}/${name}?fieldManager=x`, manifest(name, { nodes: 1 }), 'pat', APPLY),
    ])
      expect(response).toMatchObject(NEEDS_ESCALATE);
    expect([(await m.get(name)).spec.nodes, await localNodes(name)]).toEqual([undefined, undefined]);
  }
  const forOperator = manifest('new', { nodes: 1 }, annotated(OWNER_ANNOTATION, 'gunwale:operator').metadata);
  expect(await m.call('POST', CLUSTERS, forOperator, 'ann')).toMatchObject(NEEDS_ESCALATE);
  await m.update('plain', { nodes: 1 }, 'eve');
  expect(await localNodes('plain')).toBe(1);
});

test('more nodes, other settings and a resumption take escalate, and other changes do not', async () => {
  await m.create('running', { nodes: 2 });
  expect(await patch('running', { spec: { nodes: 3 } }, 'pat')).toMatchObject(NEEDS_ESCALATE);
  expect(await patch('running', { spec: { settings: adminToken('pat') } }, 'pat')).toMatchObject(NEEDS_ESCALATE);
  await m.update('running', { nodes: 1, ttl: '1h' }, 'pat');
  expect(await localNodes('running')).toBe(1);
  await m.update('running', { suspended: true }, 'pat');
  expect(await patch('running', { spec: { suspended: false } }, 'pat')).toMatchObject(NEEDS_ESCALATE);
  await m.update('running', { suspended: false }, 'eve');
  expect(await localNodes('running')).toBe(1);
});

test('nodes that were allowed for another host never fall back to the server', async () => {
  await m.create('staging');
  const host = await MockHost.create(m, 'build', { clusters: ['staging'] });
  await m.update('staging', { nodes: 1 }, 'pat');
  await m.change('DELETE', `${CLUSTERS}/system/credentials?id=${host.credentialId}`);
  expect((await patch('staging', annotated(NODES_ASKED_BY_ANNOTATION, null), 'pat')).status).toBe(200);
  expect(await patch('staging', annotated(NODES_ASKED_BY_ANNOTATION, ''), 'pat')).toMatchObject(NEEDS_ESCALATE);
  expect(await localNodes('staging')).toBeUndefined();
  expect((await m.condition('staging', 'NodesReady'))?.message).toContain('nodes that "pat" asked for');
  await m.create('staging-copy', { from: 'staging' });
  expect((await m.get('staging-copy')).spec.nodes).toBeUndefined();
  await patch('staging', annotated(NODES_ASKED_BY_ANNOTATION, ''), 'eve');
  expect(await localNodes('staging')).toBe(1);
});

test("another host's credential allows nothing for a cluster that the server runs", async () => {
  await m.create('claimed', { nodes: 1 });
  expect(await localNodes('claimed')).toBe(1);
  await MockHost.create(m, 'late', { clusters: ['claimed'] });
  expect(await patch('claimed', { spec: { nodes: 2 } }, 'pat')).toMatchObject(NEEDS_ESCALATE);
});

test("an owner's nodes stay off the server's machine, also after a transfer to the operator", async () => {
  await m.create('given', { nodes: 1 }, 'bob');
  expect(await localNodes('given')).toBeUndefined();
  const { headers } = await patch('given', annotated(OWNER_ANNOTATION, 'gunwale:operator'));
  expect(await localNodes('given')).toBeUndefined();
  expect(headers.get('warning')).toContain("do not move to the server's machine");
  for (const nodes of [0, 1]) await m.update('given', { nodes });
  expect(await localNodes('given')).toBe(1);
});

test("a clone of another owner's cluster gets nodes only if it asks", async () => {
  await m.create('bobs', { nodes: 1 }, 'bob');
  const host = await MockHost.create(m, 'anns', { owners: ['ann'] });
  const clone = async (name: string, spec: object, token: string) =>
    (await m.call('POST', CLUSTERS, manifest(name, { from: 'bobs', ...spec }), token)).headers.get('warning');
  const warnings = [await clone('silent', {}, 'ann'), await clone('asking', { nodes: 1 }, 'ann')];
  await clone('own', {}, 'bob');
  await m.settle();
  expect([await host.sync(), (await m.get('own')).spec.nodes]).toEqual([{ asking: 1 }, 1]);
  expect(warnings).toEqual([expect.stringContaining('the clone gets no nodes'), null]);
});

test("the operator's clone of default inherits its nodes", async () => {
  await m.change('PUT', '/gunwale/v1/clusters/default', {});
  await m.update('default', { nodes: 1 });
  const { body } = await m.call('POST', `${CLUSTERS}?dryRun=All`, manifest('copy', { from: 'default' }));
  await m.update('default', { nodes: 0 });
  expect(body.spec.nodes).toBe(1);
});
