/** An owner's quota, and the restrictions of the operator that an owner cannot shed. */
import { describe, expect, test } from 'vitest';
import { OWNER_LABEL } from '../../../../../src/apiserver/tenants/cluster-resource.ts';
import type { OwnerQuota } from '../../../../../src/apiserver/tenants/owner-quota.ts';
import { ownerId } from '../../../../../src/management/lifecycle/guards/owners.ts';
import { clusterKey } from '../../../../../src/management/lifecycle/objects.ts';
import { NOTHING } from '../../../../../src/management/quotas/amounts.ts';
import { admitOperation } from '../../../../../src/management/quotas/operations.ts';
import { OPERATOR_LIMITS } from '../../../../../src/management/quotas/operator-limits.ts';
import { Reservation } from '../../../../../src/management/quotas/reservation.ts';
import { restrictRestore } from '../../../../../src/management/quotas/retained.ts';
import { violations } from '../../../../../src/management/quotas/violations.ts';
import { putJson } from '../../../../../src/protocol/storage/json-record.ts';
import type { Batch } from '../../../../../src/protocol/storage/keyspace.ts';
import { OPERATIONS } from '../../../../../src/protocol/wire/operations.ts';
import { CLUSTERS, manifest } from '../support.ts';
import { ownedBy, QUOTAS, SharedDeployment, skipPauses } from './shared-deployment.ts';
import { HOUR, RBAC, rejected } from './support.ts';

const d = await SharedDeployment.start();
const { m, operator } = d;
const ann = await ownerId('ann');

const quota = (spec: object): Promise<unknown> => d.allowed(d.createQuota('default', spec));
const annsQuota = (name: string, spec: object): Promise<unknown> =>
  d.allowed(d.createQuota(name, { owner: 'ann', ...spec }));
const limit = (limits: object, name = 'live'): Promise<unknown> => d.allowed(d.patch(name, { limits }, operator));
const quotas = async (): Promise<OwnerQuota[]> => (await d.allowed(m.call('GET', QUOTAS))).items;
const keyspace = m.deployment.system.keyspace();

describe('a quota', () => {
  test('counts the clusters of each owner, also in a dry run and a transfer', async () => {
    await quota({ clusters: 1 });
    const exceeded = 'used: clusters=1, limited: clusters=1';
    await d.refused(d.create('a'), 403, exceeded);
    await d.refused(m.call('POST', `${CLUSTERS}?dryRun=All`, manifest('a'), 'ann'), 403, exceeded);
    await d.allowed(d.create('a', {}, 'bob'));
    await d.refused(d.patchMetadata('a', ownedBy('ann'), operator), 403, exceeded);
  });

  test.each<[string, object, object, object]>([
    ['replicas', { replicas: 4 }, { replicas: 3 }, { replicas: 1 }],
    ['replicas of shards', { replicas: 4 }, { replicas: 1, shards: ['events'] }, { replicas: 1 }],
    ['storage', { storage: '1536Mi' }, {}, { limits: { storage: '512Mi' } }],
    ['nodes', { nodes: 1 }, { nodes: 2 }, { nodes: 1 }],
    ['the TTL', { maxTTL: '2h' }, {}, { ttl: '2h' }],
  ])('limits %s', async (_, spec, excessive, fitting) => {
    await quota(spec);
    await d.refused(d.create('a', excessive, operator, ownedBy('ann')), 403, `limited: ${Object.keys(spec)}=`);
    await d.allowed(d.create('a', fitting, operator, ownedBy('ann')));
  });

  test('limits the growth of a cluster', async () => {
    await quota({ replicas: 4 });
    await d.refused(d.patch('live', { replicas: 5 }), 403, 'limited: replicas=4');
  });

  test("counts a cluster's size if that is above its limit", async () => {
    await quota({ storage: '1536Mi' });
    await d.allowed(d.call('PATCH', 'live/status', { status: { sizeBytes: 900 << 20 } }, operator));
    await d.allowed(d.patch('live', { limits: { storage: '4Mi' } }));
    await d.refused(d.create('a'), 403, 'used: storage=900Mi');
  });

  test('of the owner overrides the default, and the strictest binds', async () => {
    await quota({ clusters: 0 });
    await annsQuota('a-generous', { clusters: 9 });
    await d.allowed(d.create('a'));
    await annsQuota('b-strict', { clusters: 2 });
    await d.refused(d.create('b'), 403, 'exceeded quota: b-strict');
  });

  test('applies to its owner, whatever its label says', async () => {
    await d.allowed(d.createQuota('a', { owner: 'ann', clusters: 0 }, { labels: { [OWNER_LABEL]: 'other' } }));
    await d.refused(d.create('a'), 403, 'exceeded quota: a');
  });

  test('counts the creations of a day, also of deleted clusters', async () => {
    await quota({ creationsPerDay: 1 });
    await d.allowed(d.create('a', {}, 'bob'));
    await d.allowed(d.remove('a', 'bob'));
    await d.run('a');
    await d.refused(d.create('b', {}, 'bob'), 403, 'limited: creationsPerDay=1');
    m.elapsedMs = 25 * HOUR;
    await d.allowed(d.create('b', {}, 'bob'));
  });

  test('of 2,000 creations a day is built in', () => {
    const growth = { cluster: { spec: {} }, before: NOTHING, after: { ...NOTHING, creationsPerDay: 1 } } as never;
    const beyond = (creationsPerDay: number): string[] => violations(growth, { ...NOTHING, creationsPerDay }, []);
    expect([beyond(1_999), beyond(2_000)]).toEqual([[], [expect.stringContaining('exceeded quota: built-in')]]);
  });

  test('restricts names', async () => {
    await quota({ names: ['pr-{word}', '{uid}-*'] });
    for (const name of ['pr-1', 'a1-x']) await d.allowed(d.create(name));
    for (const name of ['other', 'pr-1-2', 'x-pr-1']) await d.refused(d.create(name), 403, 'may not use the name');
    await d.refused(d.create('b-1-x', {}, 'bob'), 403, 'may not use the name');
    await annsQuota('anns', { names: ['ann-*'] });
    await d.allowed(d.create('ann-1'));
    await d.refused(d.create('pr-2'), 403, 'quota anns allows ann-*');
  });

  test("matches {uid} only with the owner's own uid", async () => {
    await quota({ names: ['{uid}-*'] });
    const asAnn = { 'impersonate-user': 'ops', 'impersonate-uid': 'a1' };
    await d.refused(
      m.call('POST', CLUSTERS, manifest('a1-x', {}, ownedBy('bob')), operator, asAnn),
      403,
      'may not use the name',
    );
  });

  test('lowers the limits of new clusters', async () => {
    await annsQuota('anns', { limits: { watches: 3 } });
    expect((await d.allowed(d.create('a'))).spec.limits).toEqual({ watches: 3 });
    await d.refused(d.create('b', { limits: { watches: 4 } }), 403, 'exceeding watches=3 from quota anns');
  });

  test.each<[string, object]>([
    ['count', { clusters: 1 }],
    ['limits', { limits: { watches: 3 } }],
  ])('binds a create that is under way with its %s', async (_, spec) => {
    d.beforeWriteOf(clusterKey('a'), () => annsQuota('anns', spec));
    expect(await d.create('a')).toMatchObject(rejected(403, 'exceeded quota: anns'));
  });

  test("binds the operator's create that is under way", async () => {
    d.beforeWriteOf(clusterKey('a'), () => annsQuota('anns', { clusters: 1 }));
    expect(await d.create('a', {}, operator, ownedBy('ann'))).toMatchObject(rejected(403, 'exceeded quota: anns'));
  });
});

describe('a reservation', () => {
  const reserve = async (): Promise<[Reservation, Batch]> => {
    const reservation = new Reservation(keyspace, ann);
    return [reservation, await reservation.reserve({ ...NOTHING, clusters: 1 })];
  };

  test('of a stalled create counts, until it is revoked and cannot commit', async () => {
    skipPauses();
    await quota({ clusters: 2 });
    const [, stalled] = await reserve();
    await d.allowed(d.create('a'));
    expect((await keyspace.propose(stalled)).ok).toBe(false);
  });

  test('is a condition of its create', async () => {
    await quota({ clusters: 2 });
    d.beforeWriteOf(clusterKey('a'), async () => {
      const [key] = (await d.records('/gunwale/quotas/reserved/')).keys();
      await keyspace.propose({ conditions: [], operations: [{ type: 'delete', key: key! }] });
      await d.allowed(d.create('b'));
    });
    expect((await d.create('a')).body.message).toContain('limited: clusters=2');
  });

  test('ends with a refused create', async () => {
    await quota({ clusters: 1 });
    await d.refused(d.create('a'), 403, 'limited: clusters=1');
    expect((await d.records('/gunwale/quotas/reserved/')).size).toBe(0);
  });

  test("cannot commit after an earlier release's write", async () => {
    const [, batch] = await reserve();
    await keyspace.propose({ conditions: [], operations: [putJson(`/gunwale/quotas/growth/${ann.slice(0, 2)}`, {})] });
    expect((await keyspace.propose(batch)).ok).toBe(false);
    expect((await keyspace.propose((await reserve())[1])).ok).toBe(true);
  });
});

describe("the operator's limits", () => {
  const marks = async (name = 'live'): Promise<unknown> => (await d.read(name)).metadata.annotations![OPERATOR_LIMITS];

  test('are marked, and only by the server', async () => {
    await d.allowed(d.annotate('live', OPERATOR_LIMITS, 'storage'));
    await d.allowed(d.patch('live', { limits: { requestsPerSecond: 9 } }, 'editor'));
    expect(await marks()).toBeUndefined();
    await limit({ watches: 3 });
    await d.allowed(d.annotate('live', OPERATOR_LIMITS, null));
    expect(await marks()).toBe('watches');
  });

  test('pass to a clone', async () => {
    await limit({ watches: 3 });
    await d.refused(d.create('copy', { from: 'live', limits: { watches: 4 } }), 403, 'exceeding watches=3');
    expect((await d.allowed(d.create('copy', { from: 'live' }))).spec.limits).toEqual({ watches: 3 });
    expect(await marks('copy')).toBe('watches');
  });

  test("outlast the owner's deletions, in one quota", async () => {
    await d.allowed(d.create('a'));
    await limit({ watches: 3 });
    await limit({ requestsPerSecond: 5 }, 'a');
    await d.allowed(d.remove('live?dryRun=All'));
    expect(await quotas()).toEqual([]);
    for (const name of ['live', 'a']) await d.allowed(d.remove(name));
    const limits = { watches: 3, requestsPerSecond: 5 };
    expect(await quotas()).toMatchObject([{ spec: { owner: 'ann', limits, retainedFrom: ['live', 'a'] } }]);
  });

  test("end with the operator's deletion", async () => {
    await limit({ watches: 3 });
    await d.allowed(d.remove('live', 'ops'));
    expect(await quotas()).toEqual([]);
  });
});

test("the operator's suspension outlasts the TTL, except for a user with escalate", async () => {
  await d.allowed(d.create('a', { ttl: '1h' }));
  await d.allowed(d.patch('a', { suspended: true }, operator));
  m.elapsedMs = 2 * HOUR;
  await d.run('a');
  await d.refused(d.create('b'), 403, 'suspended or limited the deleted cluster a');
  await d.allowed(d.create('b', {}, 'ops', ownedBy('ann')));
});

describe("the restore of another cluster's snapshot", () => {
  const restoreFrom = async (source: string): Promise<string | undefined> =>
    restrictRestore(
      { deployment: m.deployment, cluster: await d.read('live'), mayEscalate: async () => false } as never,
      source,
    );

  test("brings the operator's limits, also from a deleted cluster", async () => {
    await d.allowed(d.create('a'));
    await limit({ watches: 3 }, 'a');
    expect(await restoreFrom('a')).toContain('watches=3');
    await annsQuota(`retained-${ann.slice(0, 16)}`, { retainedFrom: ['gone'], limits: { requestsPerSecond: 5 } });
    await restoreFrom('gone');
    expect((await d.read('live')).spec.limits).toEqual({ watches: 3, requestsPerSecond: 5 });
  });

  test('is refused after its suspension by the operator', async () => {
    await d.allowed(d.create('a'));
    expect(await restoreFrom('a')).toBeUndefined();
    await d.allowed(d.patch('a', { suspended: true }, operator));
    await expect(restoreFrom('a')).rejects.toThrow('the operator suspended cluster a');
    await annsQuota(`retained-${ann.slice(0, 16)}`, { retainedFrom: ['gone'], clusters: 0 });
    await expect(restoreFrom('gone')).rejects.toThrow('the operator suspended cluster gone');
  });
});

describe('snapshotsPerDay', () => {
  async function count(name: string, kind: 'download' | 'change'): Promise<string> {
    const caller = { deployment: m.deployment, cluster: await d.read('live'), mayEscalate: async () => false };
    const user = { name, groups: [], extra: {} };
    return admitOperation({ ...caller, user }, kind).then(
      () => 'allowed',
      (error: Error) => error.message,
    );
  }

  test("bounds each user's downloads, also concurrent ones", async () => {
    await limit({ snapshotsPerDay: 1 });
    d.beforeWriteOf('/gunwale/quotas/operations/', async () => expect(await count('ann', 'download')).toBe('allowed'));
    expect(await count('ann', 'download')).toContain('allows 1 snapshot downloads a day');
    expect(await count('cleo', 'download')).toBe('allowed');
    const response = await m.fetch('GET', `${CLUSTERS}/live/snapshot`, undefined, 'ann');
    await response.body?.cancel();
    expect(response.status).toBe(403);
  });

  test('bounds moves, re-encryptions, changes of shards and version checks', async () => {
    await limit({ snapshotsPerDay: 1 });
    for (let i = 0; i < 4; i++) expect(await count('ann', 'change')).toBe('allowed');
    const changes = [
      { replicas: 1 },
      { locations: ['oc'] },
      { encryption: { keyVersion: 2 } },
      { suspended: true, shards: ['events'] },
    ];
    for (const spec of changes) await d.refused(d.patch('live', spec), 403, 'allows 4 restores');
    await d.refused(d.patch('live?dryRun=All', { version: '1.37' }), 403, 'allows 4 restores');
    await d.refused(d.create('copy', { from: 'live', version: '1.37' }), 403, 'allows 4 restores');
    await d.allowed(d.patch('live', { replicas: 1 }, 'ops'));
  });
});

describe('the storage limit of system', () => {
  const SECRETS = '/clusters/system/api/v1/namespaces/default/secrets';
  const EXCEEDED = 'spec.limits.storage';
  const padding = (bytes: number): object => ({ annotations: { padding: 'x'.repeat(bytes) } });

  /** Its reserve is then 1 MiB, of which one user's share is an eighth. */
  async function fill(): Promise<void> {
    await limit({ storage: '4Mi' }, 'system');
    await d.run('system');
    const call = async (): Promise<Uint8Array> => OPERATIONS.size.response.encode(0, 4 << 20);
    Object.assign(m.deployment.env, { REPLICA: { getByName: () => ({ call }) } });
  }

  test('leaves each client a share of a reserve, for all kinds of objects', async () => {
    const roleRef = { kind: 'ClusterRole', name: 'cluster-admin' };
    const binding = { metadata: { name: 'eve' }, roleRef, subjects: [{ kind: 'User', name: 'eve' }] };
    await d.allowed(m.call('POST', `${RBAC}/namespaces/default/rolebindings`, binding));
    await fill();
    const store = (user: string) =>
      m.call('POST', SECRETS, { metadata: { generateName: 's', ...padding(30_000) } }, user);
    const responses = await Promise.all(Array.from({ length: 6 }, () => store('eve')));
    expect(responses.map(({ status }) => status).sort()).toEqual([201, 201, 201, 403, 403, 403]);
    await d.allowed(d.create('a', {}, 'bob'));
    await d.allowed(store(operator));
  });

  test('refuses the growth of an owner who has more than a share', async () => {
    await d.allowed(d.create('a', {}, 'ann', padding(200_000)));
    await fill();
    await d.refused(d.create('b'), 403, EXCEEDED);
    await d.refused(d.patchMetadata('live', padding(2_000)), 403, EXCEEDED);
    await d.allowed(d.patch('live', { suspended: true }));
  });
});
