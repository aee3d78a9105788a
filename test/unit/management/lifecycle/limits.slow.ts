import { afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { currentPolicy } from '../../../../src/apiserver/policy/bundle.ts';
import {
  CLUSTERS_PATH,
  OWNER_ANNOTATION,
  SUSPENDED_BY_ANNOTATION,
} from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { shardSize } from '../../../../src/keyspace/admin/size.ts';
import { clusterDefinition, DEFINITION_NAME } from '../../../../src/management/lifecycle/definition.ts';
import { callSystem } from '../../../../src/management/lifecycle/objects.ts';
import { PLAIN_META } from '../../../../src/protocol/storage/keyspace.ts';
import { MemoryDeployment } from '../../../support/memory-deployment.ts';
import { CLUSTERS, Management, manifest } from './support.ts';

vi.mock('../../../../src/keyspace/admin/size.ts', () => ({ shardSize: vi.fn(async () => 0) }));

const ANNS = { annotations: { [OWNER_ANNOTATION]: 'ann' } };
const AUDIT_ALL = '{"apiVersion":"audit.k8s.io/v1","kind":"Policy","rules":[{"level":"RequestResponse"}]}';

let m: Management;
beforeAll(async () => {
  vi.stubGlobal('IdentityTransformStream', TransformStream);
  m = await Management.start();
  await m.update('system', { settings: { staticTokens: 'ann,ann,\nbob,bob,\nops,ops,' } });
  for (const user of ['ann', 'bob', 'ops']) await m.grant(user, 'create');
  for (const verb of ['patch', 'escalate']) await m.grant('ops', verb);
});

/** `allowed`, or the message of the refusal. */
async function outcome(...request: Parameters<Management['call']>): Promise<string> {
  const { status, body } = await m.call(...request);
  return status < 300 ? 'allowed' : body.message;
}
const tryCreate = (spec: object, user = 'ann', metadata?: object): Promise<string> =>
  outcome('POST', `${CLUSTERS}?dryRun=All`, manifest('x', spec, metadata), user);
const tryUpdate = (name: string, spec: object, user = 'ann'): Promise<string> =>
  outcome('PATCH', `${CLUSTERS}/${name}?dryRun=All`, { spec }, user);
const give = (name: string, spec: object): Promise<void> => m.change('POST', CLUSTERS, manifest(name, spec, ANNS));
const configOf = async (name: string) => (await m.deployment.find(name))!.config();

test.each([
  { limits: { controllerWritesPerHour: 1_000_000 } },
  { limits: { simulatedNodes: 101 } },
  { limits: { snapshotStorage: '11Gi' } },
  { limits: { snapshotsPerDay: 289 } },
  { limits: { auditBytesPerHour: '257Mi' } },
  { limits: { ingressRequestsPerSecond: 501 } },
  { snapshots: { interval: '1s', retain: 1000 } },
  { settings: { simulatedNodes: 101 } },
  { settings: { ingress: 'public' } },
  { settings: { auditLogOptions: { format: 'legacy' } } },
  { settings: { hstsDirectives: Array(17).fill('preload') } },
  { settings: { admission: { EventRateLimit: { limits: [{ type: 'User', qps: 1, burst: 1, cacheSize: 1e6 }] } } } },
  { settings: { flags: { large: 'x'.repeat(300_000) } } },
])('spec %# needs escalate', async (spec) => {
  expect(await tryCreate(spec)).toContain('"escalate"');
  expect(await tryCreate(spec, 'ops')).toBe('allowed');
});

test('ordinary settings need no escalate', async () => {
  const settings = { simulatedNodes: 100, auditPolicy: AUDIT_ALL };
  expect(await tryCreate({ snapshots: { interval: '5m', retain: 100 }, settings })).toBe('allowed');
});

test('settings have a bounded number of values', async () => {
  expect(await tryCreate({ settings: { apiAudiences: Array(10_000).fill('a') } })).toContain('at most 10000 values');
  const auditPolicy = `{apiVersion: audit.k8s.io/v1, rules: [{level: None, resources: [${'{},'.repeat(80_000)}]}]}`;
  expect(await tryCreate({ settings: { auditPolicy } })).toContain('auditPolicy: Forbidden: may have at most 150000');
});

test('an ABAC policy has a bounded number of lines', async () => {
  const withLines = (lines: number) => {
    const authorization = { authorizers: [{ type: 'ABAC', name: 'abac' }], abacPolicy: '{}\n'.repeat(lines) };
    return tryCreate({ settings: { authorization } });
  };
  expect(await withLines(5_000)).toBe('allowed');
  expect(await withLines(5_001)).toContain('abacPolicy: Forbidden: may have at most 5000 lines');
});

test('metadata counts toward the size of a Cluster', async () => {
  const labels = Object.fromEntries(Array.from({ length: 2_500 }, (_, i) => [`label-${i}`.padEnd(60, 'x'), '']));
  expect(await tryCreate({}, 'ann', { labels })).toContain('more than 256Ki');
});

test('no kind of write lifts a lowered limit', async () => {
  await give('low', { limits: { simulatedNodes: 2 }, settings: { simulatedNodes: 5 } });
  expect(await configOf('low')).toMatchObject({ simulatedNodes: 2 });
  const { resourceVersion } = (await m.get('low')).metadata;
  const path = `${CLUSTERS}/low?fieldManager=ann`;
  const patch = (type: string, body: object, query = '') =>
    outcome('PATCH', path + query, body, 'ann', { 'content-type': `application/${type}` });
  const outcomes = [
    await outcome('PUT', path, manifest('low', {}, { resourceVersion }), 'ann'),
    await patch('merge-patch+json', { spec: { limits: null } }),
    await patch('merge-patch+json', { spec: { settings: { simulatedNodes: 6 } } }),
    await patch('json-patch+json', [{ op: 'remove', path: '/spec/limits/simulatedNodes' }]),
    await patch('apply-patch+yaml', manifest('low', { limits: { simulatedNodes: 3 } }), '&force=true'),
  ];
  expect(outcomes).toEqual(Array(5).fill(expect.stringContaining('"escalate"')));
});

test('removing a limit or the egress list of default lifts it', async () => {
  await m.update('default', { limits: { storage: '2Gi' }, egress: { allow: [] } });
  await m.grant('bob', 'patch');
  for (const spec of [{ limits: null }, { egress: null }])
    expect(await tryUpdate('default', spec, 'bob')).toContain('"escalate"');
});

describe('a cluster stored with settings above the defaults', () => {
  const settings = {
    simulatedNodes: 500,
    auditPolicy: AUDIT_ALL,
    auditLogOptions: { format: 'legacy' },
    auditLog: false,
  };
  beforeAll(async () => {
    const spec = {
      snapshots: { interval: '1s' },
      settings: { ...settings, apiAudiences: Array(12_000).fill('x'.repeat(25)) },
    };
    await callSystem(m.deployment, 'POST', CLUSTERS_PATH, manifest('old', spec, ANNS));
    await m.settle();
  });

  test('keeps them, and its owner may change anything but raise them', async () => {
    await m.update('old', { ttl: '9h', settings: { eventTTLSeconds: 60 }, snapshots: { retain: 9 } }, 'ann');
    expect(await configOf('old')).toMatchObject(settings);
    expect((await m.get('old')).spec.limits).toBeUndefined();
    expect(await tryUpdate('old', { settings: { simulatedNodes: 400 } })).toBe('allowed');
    expect(await tryUpdate('old', { settings: { simulatedNodes: 501 } })).toContain('more than 500 simulated nodes');
  });

  test('does not pass them to a clone, even behind an override', async () => {
    expect(await tryCreate({ from: 'old' })).toContain('more than 100 simulated nodes');
    const spec = { from: 'old', settings: { simulatedNodes: 1, auditLogOptions: { format: 'json' } } };
    expect(await tryCreate({ ...spec, settings: { simulatedNodes: 1, auditLogOptions: {} } })).toContain('format');
    expect(await outcome('POST', CLUSTERS, manifest('copy', spec), 'ann')).toBe('allowed');
    for (const _ of ['before the copy', 'after it']) {
      expect(await tryUpdate('copy', { settings: { simulatedNodes: null } })).toContain('more than 100 simulated');
      expect(await tryUpdate('copy', { settings: { auditLogOptions: null } })).toContain('format');
      expect(await tryUpdate('copy', { settings: { simulatedNodes: 2 } })).toBe('allowed');
      await m.settle();
    }
  });
});

test('a clone may not bring more policy than the default limit', async () => {
  await give('roomy', { limits: { policySize: '48Mi' } });
  expect(await tryCreate({ from: 'roomy' })).toBe('allowed');
  const source = (await m.deployment.find('roomy'))!;
  const { compiled } = await currentPolicy(source.ref.uid, source.view());
  const [key, role] = [...compiled].find(([name]) => name.startsWith('/registry/clusterroles/'))!;
  (compiled as Map<string, unknown>).set(key, { ...role, bytes: 47 << 20 });
  expect(await tryCreate({ from: 'roomy' })).toContain('spec.limits.policySize');
});

test('only escalate lifts a suspension by escalate', async () => {
  await m.create('paused', { suspended: true }, 'ann');
  await m.change('PATCH', `${CLUSTERS}/paused`, { metadata: { labels: { seen: 'yes' } } }, 'ops');
  expect(await tryUpdate('paused', { suspended: false })).toBe('allowed');
  await m.update('paused', { suspended: true }, 'ops');
  const unmarked = { metadata: { annotations: { [SUSPENDED_BY_ANNOTATION]: null } } };
  await m.change('PATCH', `${CLUSTERS}/paused`, unmarked, 'ann');
  for (const suspended of [false, null])
    expect(await tryUpdate('paused', { suspended })).toContain('suspension by "ops"');
  await m.update('paused', { suspended: false }, 'ops');
  await m.update('paused', { suspended: true }, 'ann');
  await m.update('paused', { suspended: false }, 'ann');
  await m.update('paused', { suspended: true });
  expect(await tryUpdate('paused', { suspended: false })).toContain('"escalate"');
  expect(await tryCreate({ from: 'paused' })).toContain('suspended');
  expect(await tryUpdate('system', { suspended: true }, 'ops')).toContain('spec.suspended: Forbidden');
});

describe('limits of system', () => {
  afterEach(async () => {
    vi.mocked(shardSize).mockReset();
    await m.update('system', { limits: null });
  });

  test('count the watches of each user, and not those of the operator', async () => {
    await m.update('system', { limits: { watches: 1 } });
    const watches: Response[] = [];
    for (const user of ['ann', 'ann', 'bob', undefined, undefined])
      watches.push(await m.fetch('GET', `${CLUSTERS}?watch=1`, undefined, user));
    expect(watches.map(({ status }) => status)).toEqual([200, 429, 200, 200, 200]);
    await Promise.all(watches.map(({ body }) => body!.cancel()));
  });

  test('on storage stop only growth by owners', async () => {
    await m.create('small', {}, 'ann');
    await m.update('system', { limits: { storage: '4Mi' } });
    vi.mocked(shardSize).mockResolvedValue(4 << 20);
    expect((await configOf('system')).storageQuotaBytes).toBe(8 * 2 ** 30);
    expect(await tryCreate({})).toContain('spec.limits.storage');
    expect([await tryCreate({}, 'ops'), await tryUpdate('small', { suspended: true })]).toEqual(['allowed', 'allowed']);
  });

  test('on storage bind all objects, and leave each owner a share of a reserve', async () => {
    const roleRef = { kind: 'ClusterRole', name: 'cluster-admin' };
    const binding = { metadata: { name: 'ops' }, roleRef, subjects: [{ kind: 'User', name: 'ops' }] };
    await m.change(
      'POST',
      '/clusters/system/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings',
      binding,
    );
    await m.update('system', { limits: { storage: '4Mi' } });
    const secret = { metadata: { generateName: 's' }, stringData: { a: 'x'.repeat(30_000) } };
    const store = async (size: number, length: number): Promise<number[]> => {
      vi.mocked(shardSize).mockResolvedValue(size);
      const create = () => m.call('POST', '/clusters/system/api/v1/namespaces/default/secrets', secret, 'ops');
      return (await Promise.all(Array.from({ length }, create))).map(({ status }) => status).sort();
    };
    expect(await store(4 << 20, 4)).toEqual([201, 201, 403, 403]);
    expect(await outcome('POST', CLUSTERS, manifest('bobs'), 'bob')).toBe('allowed');
    expect(await store(0, 1)).toEqual([201]);
    expect(await store(4 << 20, 3)).toEqual([201, 201, 403]);
  });

  test('count the requests of each user, and not those of the operator', async () => {
    await m.update('system', { limits: { requestsPerSecond: 1 } });
    const flood = (user?: string): Promise<number[]> =>
      Promise.all(Array.from({ length: 4 }, async () => (await m.call('GET', CLUSTERS, undefined, user)).status));
    expect(await flood('ann')).toContain(429);
    expect((await m.call('GET', CLUSTERS, undefined, 'bob')).status).toBe(200);
    expect(await flood()).toEqual([200, 200, 200, 200]);
  });
});

test('a deployment with the first definition gets the current one', async () => {
  const { env, storage, system, operatorToken } = m.deployment;
  const path = `/apis/apiextensions.k8s.io/v1/customresourcedefinitions/${DEFINITION_NAME}`;
  const first = JSON.stringify(clusterDefinition, (name, value) => (name === 'suspended' ? undefined : value));
  const query = '?fieldManager=gunwale&force=true';
  await callSystem(m.deployment, 'PATCH', path + query, JSON.parse(first), 'application/apply-patch+yaml');
  const marker = { key: '/gunwale/management', value: new TextEncoder().encode('1'), meta: PLAIN_META };
  const digest = { type: 'delete', key: '/gunwale/management-digest' } as const;
  await system.keyspace().propose({ conditions: [], operations: [{ type: 'put', ...marker }, digest] });
  const read = async (deployment: MemoryDeployment): Promise<string> => {
    const headers = { authorization: `Bearer ${operatorToken}` };
    return (await deployment.fetch(new Request(`https://test/clusters/system${path}`, { headers }))).text();
  };
  expect(await read(m.deployment)).not.toContain('"suspended"');
  expect(await read(new MemoryDeployment(env, storage))).toContain('"suspended"');
});
