import { expect, it, vi } from 'vitest';
import { testApp } from '../../../support/app.ts';

const CORE = '/api/v1/namespaces/default';
const MERGE = { 'content-type': 'application/merge-patch+json' };

it.each([
  [429, { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] }],
  [201, { message: 'still pending' }],
])('the eviction of a pending pod returns %i if its status becomes %j meanwhile', async (code, status) => {
  const { call, keyspace } = await testApp();
  const metadata = { name: 'p', labels: { a: 'b' } };
  await call('POST', `${CORE}/serviceaccounts`, { metadata: { name: 'default' } });
  await call('POST', '/apis/policy/v1/namespaces/default/poddisruptionbudgets', { metadata, spec: { selector: {} } });
  const pod = await call('POST', `${CORE}/pods`, { metadata, spec: { containers: [{ name: 'c', image: 'i' }] } });
  vi.spyOn(keyspace, 'propose').mockImplementationOnce(async (...proposal) => {
    await call('PATCH', `${CORE}/pods/p/status`, { status }, MERGE);
    return keyspace.propose(...proposal);
  });
  const deleteOptions = { preconditions: { uid: pod.body.metadata.uid } };
  expect((await call('POST', `${CORE}/pods/p/eviction`, { metadata, deleteOptions })).status).toBe(code);
  expect((await call('GET', `${CORE}/pods/p`)).status).toBe(code === 201 ? 404 : 200);
});
