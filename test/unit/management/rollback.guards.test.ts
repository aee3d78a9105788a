import { expect, it } from 'vitest';
import { checkRollback } from '../../../src/management/rollback/check.ts';
import { EARLIER_RELEASES, type StoredCluster } from '../../../src/management/rollback/releases.ts';
import { UnavailableError } from '../../../src/protocol/storage/keyspace.ts';
import { memoryDeployment } from '../../support/memory-deployment.ts';
import { TestCluster } from '../../support/snapshots.ts';
import { bareCluster, entry, store, storeObject } from './bare-cluster.ts';

const RECONCILED = { conditions: [{ type: 'Reconciled', status: 'True', observedGeneration: 1 }] };

function reasonsFor(
  version: string,
  { spec = {}, metadata = {}, settings = {}, ...rest }: Record<string, unknown>,
): string[] {
  const cluster = {
    name: 'a',
    object: { metadata: { generation: 1, ...(metadata as object) }, spec, status: RECONCILED },
    settings: { settings: {}, ...(settings as object) },
    format: 1,
    configured: { place: 'a file', shards: [] },
    refusedIngresses: [],
    ...rest,
  } as unknown as StoredCluster;
  const checks = EARLIER_RELEASES.find((row) => row.version === version)!.cluster;
  return checks.flatMap((check) => check(cluster)?.reason ?? []);
}

it('each release names what it cannot read or does not honor', () => {
  const cases: [string, string, Record<string, unknown>][] = [
    ['0.4.0', 'UnapprovedNodes', { metadata: { annotations: { 'tenancy.gunwale.dev/nodes-asked-by': 'ann' } } }],
    ['0.4.0', 'HostedNodes', { object: { metadata: {}, spec: {}, status: { nodeHost: { name: 'build-1' } } } }],
    ['0.4.0', 'NodeFeatures', { spec: { nodes: 1 } }],
    ['0.4.0', 'UnexpiringEvents', { hasEvents: true }],
    ['0.4.0', 'HTTPRoutes', { hasRoutes: true }],
    ['0.4.0', 'UnknownSettings', { settings: { settings: { gatewayApi: false } } }],
    ['0.3.0', 'OperationInProgress', { metadata: { deletionTimestamp: 'now' } }],
    ['0.3.0', 'OperationInProgress', { metadata: { generation: 2 } }],
    ['0.3.0', 'OperationInProgress', { settings: { state: 'restoring' } }],
    ['0.3.0', 'OperationInProgress', { settings: { resharding: {} } }],
    ['0.3.0', 'SettingsFormat', { format: 5 }],
    ['0.3.0', 'RestoredAfterDeletion', { settings: { originalUid: 'a' } }],
    ['0.3.0', 'DeletionProtection', { spec: { deletionProtection: true } }],
    ['0.3.0', 'ContainerNodes', { spec: { nodes: 1 } }],
    ['0.3.0', 'ProtectedIngresses', { refusedIngresses: ['a/b'] }],
    ['0.3.0', 'UnknownSettings', { settings: { settings: { simulatedMetrics: true } } }],
    ['0.2.0', 'Shards', { settings: { shards: [{ name: 'events' }] } }],
    ['0.2.0', 'SettingsFormat', { format: 4 }],
    ['0.2.0', 'RemovedShard', { settings: { shards: [] }, configured: { shards: [{ name: 'events' }] } }],
    ['0.2.0', 'UnknownSettings', { settings: { settings: { ingress: 'off' } } }],
    ['0.2.0', 'ArgoCDSecret', { spec: { kubeconfigSecret: { namespace: 'a', format: 'argocd' } } }],
    ['0.2.0', 'CopyOfLiveCluster', { settings: { protections: ['offline'] } }],
  ];
  for (const [version, reason, fields] of cases)
    expect([reasonsFor(version, fields), reasonsFor(version, {})], JSON.stringify(fields)).toEqual([[reason], []]);
  const quota = { spec: { nodes: 1, names: ['a'] } } as never;
  expect(EARLIER_RELEASES.flatMap((row) => row.quota.map((check) => check(quota)?.message))).toEqual([
    'The release ignores spec.nodes.',
    'The release ignores spec.names.',
  ]);
});

it("a check reads every cluster, applies the later releases' rows too, and fails for what it cannot read", async () => {
  const deployment = await memoryDeployment();
  const [open, down] = [await bareCluster(deployment, { ingress: 'public' }), await bareCluster(deployment)];
  const spec = { ingressClassName: 'gunwale', defaultBackend: { service: { name: 'a', port: { number: 80 } } } };
  const annotations = { 'nginx.ingress.kubernetes.io/auth-type': 'basic' };
  await store(open, entry('networking.k8s.io/v1/ingresses/admin', { spec }, { annotations }));
  await store(open, entry('v1/events/a', {}));
  for (const each of [open, down]) await storeObject(each);
  for (let index = 0; index < 16; index++)
    await storeObject(new TestCluster(deployment, deployment.open({ ...open.tenant.ref, name: `a${index}` })));
  deployment.storage.intercept = (uid) =>
    uid === down.tenant.ref.uid && Promise.reject(new UnavailableError('no quorum'));
  const check = (version: string, after?: string) =>
    checkRollback(deployment, { ingressDomain: 'a.test' }, version, after);
  await expect(check('0.1.0')).rejects.toMatchObject({ status: { code: 400 } });
  const first = await check('0.2.0');
  expect([first.issues[0]?.reason, first.continue]).toEqual(['IngressDomain', 'a9']);
  expect((await check('0.2.0', first.continue)).issues).toEqual(
    expect.arrayContaining([
      expect.objectContaining({ subject: `cluster/${open.tenant.ref.name}`, reason: 'ProtectedIngresses' }),
      expect.objectContaining({ subject: `cluster/${open.tenant.ref.name}`, reason: 'UnexpiringEvents' }),
      expect.objectContaining({ subject: `cluster/${down.tenant.ref.name}`, reason: 'Unreadable' }),
    ]),
  );
});
