import { expect, test, vi } from 'vitest';
import { testApp } from '../../../support/app.ts';

test('without a store, only the aliases of ping pass', async () => {
  const { call, keyspace } = await testApp();
  expect((await call('GET', '/readyz')).body).toBe('ok');
  for (const read of ['get', 'list', 'policyRevision', 'policyChanges'] as const) {
    vi.spyOn(keyspace, read).mockRejectedValue(new Error('no quorum'));
  }
  const { status, body } = await call('GET', '/readyz');
  expect(status).toBe(500);
  expect(body.match(/(?<=^\[\+\])\S+/gm)).toEqual([
    'ping',
    'log',
    'poststarthook/peer-endpoint-reconciler-controller',
    'poststarthook/start-kube-apiserver-identity-lease-garbage-collector',
    'shutdown',
  ]);
});

test('informer-sync fails when the policy cannot be loaded', async () => {
  const { call, keyspace } = await testApp();
  vi.spyOn(keyspace, 'policyChanges').mockRejectedValue(new Error('unreadable'));
  expect((await call('GET', '/readyz/informer-sync')).body).toBe('internal server error: unreadable\n');
});

test('the bootstrap checks fail before the bootstrap objects exist', async () => {
  const { body } = await (await testApp([])).call('GET', '/readyz');
  expect(body).toContain('[-]poststarthook/bootstrap-controller failed');
  expect(body).toContain('[+]etcd ok');
});
