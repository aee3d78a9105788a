import { expect, test, vi } from 'vitest';
import { makeServiceAccountKey } from '../../../../src/apiserver/tenants/pki.ts';
import { testApp } from '../../../support/app.ts';
import { memoryKeyspace } from '../../../support/memory-keyspace.ts';
import { viewOf } from '../../../support/view.ts';

const CORE = '/api/v1/namespaces/default';
const AS_NODE = { authorization: 'Bearer node' };

test("a kubelet's get and its token request each take one quorum round", async () => {
  const keyspace = memoryKeyspace();
  const admin = await testApp(['default'], undefined, {}, { keyspace: () => viewOf(keyspace) });
  await admin.call('POST', `${CORE}/serviceaccounts`, { metadata: { name: 'default' } });
  const spec = { nodeName: 'n', containers: [{ name: 'c', image: 'i' }] };
  const { uid } = (await admin.call('POST', `${CORE}/pods`, { metadata: { name: 'p' }, spec })).body.metadata;
  const settings = {
    staticTokens: 'node,system:node:n,1,system:nodes',
    serviceAccountKeys: [await makeServiceAccountKey('ES256')],
  };
  const node = await testApp([], undefined, settings, { keyspace: () => viewOf(keyspace), loopback: undefined });
  await node.call('GET', `${CORE}/pods/p`, undefined, AS_NODE);
  const reads = [vi.spyOn(keyspace, 'get'), vi.spyOn(keyspace, 'list')];
  const rounds = async (method: string, path: string, body?: object) => {
    for (const spy of reads) spy.mockClear();
    const { status } = await node.call(method, `${CORE}/${path}`, body, AS_NODE);
    return [status, JSON.stringify(reads.map(({ mock }) => mock.calls)).split('linearizable').length - 1];
  };
  expect(await rounds('GET', 'pods/p')).toEqual([200, 1]);
  const boundObjectRef = { apiVersion: 'v1', kind: 'Pod', name: 'p', uid };
  expect(await rounds('POST', 'serviceaccounts/default/token', { spec: { boundObjectRef } })).toEqual([201, 1]);
});
