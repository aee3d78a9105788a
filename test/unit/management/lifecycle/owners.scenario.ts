import { beforeAll, expect, test, vi } from 'vitest';
import { OWNER_ANNOTATION, OWNER_LABEL } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { adminToken, CLUSTERS, Management, manifest } from './support.ts';

let m: Management;
beforeAll(async () => {
  vi.stubGlobal('IdentityTransformStream', TransformStream);
  m = await Management.start();
  await m.update('system', {
    settings: { staticTokens: ['ann', 'bob', 'eve', 'ops'].map((user) => `${user},${user},`).join('\n') },
  });
  for (const user of ['ann', 'bob', 'ops']) await m.grant(user, 'create');
  await m.create('anns', { settings: adminToken('secret-of-ann') }, 'ann');
  await m.create('bobs', {}, 'bob');
});

async function names(user: string, query = ''): Promise<string[]> {
  const { body } = await m.call('GET', `${CLUSTERS}${query}`, undefined, user);
  return body.items.map(({ metadata }: { metadata: { name: string } }) => metadata.name);
}

test('lists hold only the clusters of the user', async () => {
  const { labels } = (await m.get('anns')).metadata;
  expect(await names('ann')).toEqual(['anns']);
  expect(await names('bob', '?resourceVersion=0&labelSelector=!x')).toEqual(['bobs']);
  expect(await names('bob', '?fieldSelector=metadata.name=anns')).toEqual([]);
  expect(await names('bob', `?labelSelector=${OWNER_LABEL}=${labels[OWNER_LABEL]}`)).toEqual([]);
  expect((await m.call('GET', CLUSTERS, undefined, 'eve')).status).toBe(403);
});

test.each([
  ['GET', '/anns'],
  ['GET', '/anns?resourceVersion=0'],
  ['GET', '/anns/status'],
  ['GET', '/system'],
  ['PATCH', '/anns'],
  ['PATCH', '/anns?dryRun=All'],
  ['PATCH', '/bobs/status'],
  ['POST', '/anns/kubeconfig'],
  ['POST', '/default/kubeconfig'],
  ['GET', '/anns/credentials'],
  ['DELETE', '/anns'],
  ['DELETE', ''],
])('%s clusters%s is forbidden for the owner of bobs', async (method, path) => {
  const { body } = await m.call(method, `${CLUSTERS}${path}`, method === 'GET' ? undefined : {}, 'bob');
  expect(body.code).toBe(403);
});

test('a free name is 404, as kubectl apply needs, and a taken one is 409', async () => {
  expect((await m.call('GET', `${CLUSTERS}/free`, undefined, 'bob')).status).toBe(404);
  expect((await m.call('POST', CLUSTERS, manifest('anns'), 'bob')).status).toBe(409);
});

test.each([
  `${CLUSTERS}?watch=1&fieldSelector=metadata.name=reused`,
  CLUSTERS.replace(/clusters$/, 'watch/clusters/reused'),
])("%s does not show another owner's cluster of that name", async (path) => {
  const events = (await m.fetch('GET', path, undefined, 'bob')).body!.getReader();
  for (const user of ['ann', 'bob']) {
    await m.create('reused', {}, user);
    await m.change('DELETE', `${CLUSTERS}/reused`, undefined, user);
  }
  const [first] = new TextDecoder().decode((await events.read()).value).split('\n');
  expect(JSON.parse(first!).object.metadata.annotations[OWNER_ANNOTATION]).toBe('bob');
  await events.cancel();
});

test('what affects the operator needs the verb escalate', async () => {
  const manifests = [
    manifest('x', { egress: { allow: ['127.0.0.1'] } }),
    manifest('x', { limits: { storage: '8Gi' } }),
    manifest('x', {}, { annotations: { [OWNER_ANNOTATION]: 'ann' } }),
  ];
  await m.grant('ops', 'escalate');
  for (const body of manifests) {
    expect((await m.call('POST', `${CLUSTERS}?dryRun=All`, body, 'bob')).body.message).toContain('"escalate"');
    expect((await m.call('POST', `${CLUSTERS}?dryRun=All`, body, 'ops')).status).toBe(201);
  }
  await m.grant('eve', 'patch');
  const { body } = await m.call('PATCH', `${CLUSTERS}/system`, { spec: { settings: adminToken('eve') } }, 'eve');
  expect(body.message).toContain('"escalate"');
});

test('credentials for all clusters do not include system', async () => {
  await m.grant('eve', 'create', 'clusters/kubeconfig');
  expect((await m.call('POST', `${CLUSTERS}/anns/kubeconfig`, {}, 'eve')).status).toBe(201);
  expect((await m.call('POST', `${CLUSTERS}/system/kubeconfig`, {}, 'eve')).status).toBe(403);
});

test('cloning needs ownership of the source or access to its snapshot', async () => {
  const clone = async (user: string): Promise<number> =>
    (await m.call('POST', `${CLUSTERS}?dryRun=All`, manifest('x', { from: 'anns' }), user)).status;
  await m.grant('ops', 'get', 'clusters/snapshot');
  expect([await clone('ann'), await clone('bob'), await clone('ops')]).toEqual([201, 403, 201]);
});

test('the operator transfers a cluster by its annotation', async () => {
  await m.create('gift', {}, 'ann');
  await m.change('PATCH', `${CLUSTERS}/gift`, { metadata: { annotations: { [OWNER_ANNOTATION]: 'ops' } } });
  expect([await names('ann'), await names('ops')]).toEqual([['anns'], ['gift']]);
});
