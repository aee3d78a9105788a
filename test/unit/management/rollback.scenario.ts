import { beforeEach, expect, it } from 'vitest';
import { QUOTAS_PATH } from '../../../src/apiserver/tenants/owner-quota.ts';
import { ROLLBACK_PATH, type RollbackIssue } from '../../../src/apiserver/tenants/rollback.ts';
import { generateSettings } from '../../../src/apiserver/tenants/settings.ts';
import { EARLIER_RELEASES } from '../../../src/management/rollback/releases.ts';
import { callTenant } from '../../../src/management/tenant-api.ts';
import { UnavailableError } from '../../../src/protocol/storage/keyspace.ts';
import { httpRoute } from '../../support/bare-routes.ts';
import { MemoryDeployment } from '../../support/memory-deployment.ts';
import { CLUSTERS, Management, manifest } from './lifecycle/support.ts';

let management: Management;

async function issuesFor(release: string): Promise<string[]> {
  const issues: RollbackIssue[] = [];
  for (let next = ''; ;) {
    const { status, body } = await management.call('GET', `${ROLLBACK_PATH}?to=${release}${next}`);
    expect(status, body.message).toBe(200);
    issues.push(...body.issues);
    if (body.continue === undefined) return issues.map((one) => `${one.severity} ${one.subject} ${one.reason}`);
    next = `&continue=${body.continue}`;
  }
}

beforeEach(async () => {
  management = await Management.start();
});

it.each([
  [{ shards: ['events'] }, { suspended: true, shards: [] }, 'error cluster/a Shards'],
  [{ settings: { ingress: 'off' } }, { settings: { ingress: null } }, 'error cluster/a UnknownSettings'],
  [
    { kubeconfigSecret: { namespace: 'default', format: 'argocd' } },
    { kubeconfigSecret: null },
    'error cluster/a ArgoCDSecret',
  ],
])('%j prevents only a rollback to 0.2.0, until %j', async (spec, remedy, issue) => {
  await management.create('a', spec);
  expect(await issuesFor('0.3.0')).toEqual([]);
  expect(await issuesFor('0.2.0')).toEqual([issue]);
  await management.update('a', remedy);
  expect(await issuesFor('0.2.0')).toEqual([]);
});

it.each(['0.3.0', '0.2.0'])('a rollback to %s waits for operations, and warns of deletion protection', async (to) => {
  await management.create('a', { deletionProtection: true });
  await management.create('b');
  await management.create('c');
  await management.call('PATCH', `${CLUSTERS}/b`, { spec: { suspended: true } });
  await management.call('DELETE', `${CLUSTERS}/c`);
  await management.call('POST', CLUSTERS, manifest('d'));
  const warning = 'warning cluster/a DeletionProtection';
  const errors = ['b', 'c', 'd'].map((name) => `error cluster/${name} OperationInProgress`);
  expect(await issuesFor(to)).toEqual([warning, ...errors]);
  await management.settle();
  expect(await issuesFor(to)).toEqual([warning]);
});

it('a public Ingress that asks for a protection prevents a rollback', async () => {
  await management.create('a', { settings: { ingress: 'public' } });
  const tenant = (await management.deployment.find('a'))!;
  const ingresses = '/apis/networking.k8s.io/v1/namespaces/default/ingresses';
  const create = (name: string, annotations: object, ingressClassName = 'gunwale') =>
    callTenant(tenant, 'POST', ingresses, {
      metadata: { name, annotations },
      spec: { ingressClassName, defaultBackend: { service: { name, port: { number: 80 } } } },
    });
  const password = { 'nginx.ingress.kubernetes.io/auth-type': 'basic' };
  await create('open', {});
  await create('waived', { ...password, 'gunwale.dev/serve-unprotected': 'true' });
  await create('foreign', password, 'other');
  expect(await issuesFor('0.3.0')).toEqual([]);

  await create('admin', password);
  await create('by-service', {});
  await callTenant(tenant, 'POST', '/api/v1/namespaces/default/services', {
    metadata: { name: 'by-service', annotations: { 'konghq.com/plugins': 'sign-in' } },
    spec: { ports: [{ port: 80 }] },
  });
  await management.update('a', { suspended: true });
  expect((await management.call('GET', `${ROLLBACK_PATH}?to=0.3.0`)).body.issues).toMatchObject([
    {
      severity: 'error',
      subject: 'cluster/a',
      message: expect.stringMatching(/: default\/admin, default\/by-service\.$/),
    },
  ]);
  await management.update('a', { suspended: false, settings: { ingress: 'private' } });
  expect(await issuesFor('0.3.0')).toEqual([]);
});

it('an HTTPRoute that the edge has accepted gives a warning', async () => {
  await management.create('a', { settings: { gatewayApi: true } });
  const tenant = (await management.deployment.find('a'))!;
  await management.update('a', { settings: { gatewayApi: null } });
  const [path, route] = httpRoute('web', {});
  const created = (await callTenant(tenant, 'POST', path, route)) as object;
  expect(await issuesFor('0.4.0')).toEqual([]);
  const [controllerName, lastTransitionTime] = ['gunwale.dev/gateway', '2026-01-01T00:00:00Z'];
  const conditions = [{ type: 'Accepted', status: 'True', reason: 'Accepted', message: '', lastTransitionTime }];
  const status = { parents: [{ controllerName, parentRef: { name: 'gunwale' }, conditions }] };
  await callTenant(tenant, 'PUT', `${path}/web/status`, { ...created, status });
  expect(await issuesFor('0.4.0')).toEqual(['warning cluster/a HTTPRoutes']);
});

it('finds a restore that only the settings show', async () => {
  await management.create('a');
  await (await management.deployment.find('a'))!.updateSettings((stored) => ({ ...stored, state: 'restoring' }));
  expect(await issuesFor('0.3.0')).toEqual(['error cluster/a OperationInProgress']);
});

it('a cluster that was restored after its deletion prevents a rollback, and its clone does not', async () => {
  await management.create('a');
  const originalUid = crypto.randomUUID();
  await (await management.deployment.find('a'))!.updateSettings((stored) => ({ ...stored, originalUid }));
  await management.create('b', { from: 'a' });
  expect(await issuesFor('0.3.0')).toEqual(['error cluster/a RestoredAfterDeletion']);
});

it('reports a cluster that it cannot read, and goes on', async () => {
  await management.create('a');
  await management.create('b', { shards: ['leases'] });
  const { uid } = (await management.deployment.find('a'))!.ref;
  management.deployment.storage.intercept = (name) => {
    if (name === uid) throw new UnavailableError('no quorum');
  };
  expect(await issuesFor('0.2.0')).toEqual(['error cluster/a Unreadable', 'error cluster/b Shards']);
});

it('checks every cluster once, over several pages', async () => {
  const names = Array.from({ length: 20 }, (_, i) => `c${10 + i}`);
  for (const name of names) await management.call('POST', CLUSTERS, manifest(name));
  expect(await issuesFor('0.3.0')).toEqual(names.map((name) => `error cluster/${name} OperationInProgress`));
});

it('warns of what 0.2.0 ignores in quotas and copies', async () => {
  await management.create('a', { settings: { offline: true } });
  const quota = { ...manifest('default', { names: ['ci-*'] }), kind: 'OwnerQuota' };
  await management.change('POST', `/clusters/system${QUOTAS_PATH}`, quota);
  expect(await issuesFor('0.3.0')).toEqual([]);
  expect(await issuesFor('0.2.0')).toEqual([
    'warning quota/default QuotaFields',
    'warning cluster/a CopyOfLiveCluster',
  ]);
});

it('an ingress domain prevents a rollback to 0.2.0', async () => {
  const { env, storage, operatorToken } = management.deployment;
  const deployment = new MemoryDeployment({ ...env, GUNWALE_INGRESS_DOMAIN: 'example.net' }, storage);
  const headers = { authorization: `Bearer ${operatorToken}` };
  const response = await deployment.fetch(new Request(`https://test${ROLLBACK_PATH}?to=0.2.0`, { headers }));
  expect(await response.json()).toMatchObject({ issues: [{ severity: 'error', reason: 'IngressDomain' }] });
});

it('a removed shard that the configuration still names prevents a rollback to 0.2.0', async () => {
  const settings = { ...(await generateSettings(management.deployment.placement)), shards: [] };
  const configured = { place: 'GUNWALE_CONFIG', shards: [{ name: 'volatile' }] };
  const found = { refusedIngresses: [], hasEvents: false, hasRoutes: false };
  const cluster = { name: 'default', object: undefined, settings, ...found, format: 1, configured };
  expect(EARLIER_RELEASES.flatMap((row) => row.cluster).flatMap((check) => check(cluster) ?? [])).toMatchObject([
    { reason: 'RemovedShard', remedy: expect.stringContaining('GUNWALE_CONFIG') },
  ]);
});

it('refuses an unknown release, and anyone but the operator', async () => {
  expect(await management.call('GET', `${ROLLBACK_PATH}?to=0.1.0`)).toMatchObject({
    status: 400,
    body: { message: expect.stringContaining('0.3.0, 0.2.0') },
  });
  expect((await management.call('GET', `${ROLLBACK_PATH}?to=0.3.0`, undefined, 'other')).status).toBe(401);
});
