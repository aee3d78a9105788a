import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { OWNER_ANNOTATION, TENANCY_GROUP } from '../../../../../src/apiserver/tenants/cluster-resource.ts';
import { REQUEST_ANNOTATION } from '../../../../../src/management/lifecycle/clone/request.ts';
import { OPERATOR_LIMITS } from '../../../../../src/management/quotas/operator-limits.ts';
import { steps } from '../../../../../src/management/steps.ts';
import { adminToken, CLUSTERS, type Management, manifest } from '../support.ts';
import { HOUR, RBAC, rejected, storeUnchecked, withOwners } from './support.ts';

const SECRETS = '/api/v1/namespaces/default/secrets';
const CLONE = { from: 'prod', settings: adminToken('copy') };

let m: Management;
beforeEach(async () => {
  vi.spyOn(console, 'error').mockReturnValue();
  m = await withOwners();
});
afterEach(() => vi.restoreAllMocks());

async function createSource(owner: string): Promise<void> {
  await m.create('prod', { settings: adminToken('prod') }, owner);
  await m.change('POST', `/clusters/prod${SECRETS}`, { metadata: { name: 'key' } }, 'prod');
}

async function bobsSource(): Promise<void> {
  await createSource('bob');
  await m.grant('ann', 'get', 'clusters/snapshot');
}

const revoke = (binding = 'ann-get'): Promise<void> => m.change('DELETE', `${RBAC}/clusterrolebindings/${binding}`);
const giveTo = (owner: string): object => ({ annotations: { [OWNER_ANNOTATION]: owner } });
const resume = (user?: string): Promise<void> => m.update('copy', { suspended: false }, user);
const tryResume = (): Promise<object> => m.call('PATCH', `${CLUSTERS}/copy`, { spec: { suspended: false } }, 'ann');
const forgetRequest = (): Promise<void> =>
  storeUnchecked(m, 'copy', ({ metadata }) => delete metadata.annotations![REQUEST_ANNOTATION]);

async function expectCopied(): Promise<void> {
  expect((await m.call('GET', `/clusters/copy${SECRETS}/key`, undefined, 'copy')).status).toBe(200);
}

async function expectRefused(why: string): Promise<void> {
  expect(await m.condition('copy', 'Ready')).toMatchObject({ status: 'False', message: expect.stringContaining(why) });
  const keyspace = (await m.deployment.find('copy'))!.keyspace();
  expect((await keyspace.get(['/registry/secrets/default/key'], { type: 'linearizable' })).records).toEqual([
    undefined,
  ]);
}

/** Fails every storage call of the clone until the returned function is called. */
function breakClone(): () => void {
  const { storage } = m.deployment;
  const known = new Set(storage.shards.keys());
  storage.intercept = (uid) => {
    if (!known.has(uid)) throw new Error('unreachable');
  };
  return () => {
    storage.intercept = undefined;
  };
}

const ENDINGS = [
  { title: 'the permission is removed', prepare: bobsSource, end: () => revoke(), why: 'clusters/snapshot' },
  {
    title: 'the source is transferred',
    prepare: () => createSource('ann'),
    end: () => m.change('PATCH', `${CLUSTERS}/prod`, { metadata: giveTo('bob') }),
    why: 'clusters/snapshot',
  },
  {
    title: 'the operator suspends the source',
    prepare: () => createSource('ann'),
    end: () => m.update('prod', { suspended: true }),
    why: 'that the operator has suspended',
  },
];

describe.each(ENDINGS)('after $title', ({ prepare, end, why }) => {
  beforeEach(prepare);

  test('neither the requester nor the operator can start a suspended clone', async () => {
    await m.create('copy', { ...CLONE, suspended: true }, 'ann');
    await end();
    expect(await tryResume()).toMatchObject(rejected(403, why));
    await resume();
    await expectRefused(why);
  });

  test('a failed copy is not retried', async () => {
    const repair = breakClone();
    await m.create('copy', CLONE, 'ann');
    await end();
    repair();
    await m.settle(60_000);
    await expectRefused(why);
  });

  test('a clone that an earlier release left waiting is not copied', async () => {
    await m.create('copy', { ...CLONE, suspended: true }, 'ann');
    await forgetRequest();
    await end();
    await storeUnchecked(m, 'copy', ({ spec }) => delete spec.suspended);
    await m.settle();
    await expectRefused(why);
  });
});

test('a copy that did not fit does not start again after the permission has ended', async () => {
  await bobsSource();
  for (let i = 0; i < 6; i++) {
    const body = { metadata: { name: `large-${i}` }, stringData: { a: 'a'.repeat(900_000) } };
    await m.change('POST', `/clusters/prod${SECRETS}`, body, 'prod');
  }
  await m.create('copy', { ...CLONE, limits: { storage: '4Mi' } }, 'ann');
  await expectRefused('do not fit');
  await revoke();
  await m.update('copy', { limits: { storage: '1Gi' } });
  await expectRefused('clusters/snapshot');
  await m.change('DELETE', `${CLUSTERS}/copy`, undefined, 'ann');
  expect((await m.get('copy')).code).toBe(404);
});

test('a former owner of clusters gets no copy of their own cluster', async () => {
  await createSource('ann');
  await m.create('copy', { ...CLONE, suspended: true }, 'ann');
  await revoke('ann-create');
  await resume();
  await expectRefused('"create" on clusters');
});

test.each([
  ['its requester', 'ann', false],
  ['the operator', undefined, false],
  ['the operator, without a stored request', undefined, true],
])("a clone that is resumed by %s gets the operator's later limits", async (_, user, isEarlier) => {
  await createSource('ann');
  await m.create('copy', { ...CLONE, suspended: true }, 'ann');
  if (isEarlier) await forgetRequest();
  await m.update('prod', { limits: { watches: 3 } });
  await resume(user);
  await m.settle(1_000);
  await expectCopied();
  expect((await (await m.deployment.find('copy'))!.config()).limits?.watches).toBe(3);
  expect((await m.get('copy')).metadata.annotations[OPERATOR_LIMITS]).toBe('watches');
});

test('a clone does not inherit a privileged setting that its source got later', async () => {
  await createSource('ann');
  await m.create('copy', { ...CLONE, suspended: true }, 'ann');
  await m.update('prod', { limits: { simulatedNodes: 200 }, settings: { simulatedNodes: 200 } });
  await resume();
  await expectRefused('more than 100 simulated nodes');
});

test('a permission that lasts, or is granted again, lets the copy finish', async () => {
  await bobsSource();
  await m.create('copy', { ...CLONE, suspended: true }, 'ann');
  const binding = (await m.call('GET', `${RBAC}/clusterrolebindings/ann-get`)).body;
  await revoke();
  await resume();
  await m.change('POST', `${RBAC}/clusterrolebindings`, { ...binding, metadata: { name: 'again' } });
  await m.update('copy', { suspended: true }, 'ann');
  await m.settle(48 * HOUR);
  await resume();
  await expectCopied();
});

describe("a group's permission", () => {
  beforeEach(async () => {
    await createSource('bob');
    const metadata = { name: 'team' };
    const rules = [{ apiGroups: [TENANCY_GROUP], resources: ['clusters/snapshot'], verbs: ['get'] }];
    await m.change('POST', `${RBAC}/clusterroles`, { metadata, rules });
    const subjects = [{ kind: 'Group', name: 'team' }];
    await m.change('POST', `${RBAC}/clusterrolebindings`, {
      metadata,
      subjects,
      roleRef: { kind: 'ClusterRole', ...metadata },
    });
  });

  test("counts for the member's own request, but not when the operator resumes the clone", async () => {
    await m.create('copy', { ...CLONE, suspended: true }, 'ann');
    await resume();
    await expectRefused("a group's permission counts only after a new request");
    await m.update('copy', { suspended: true }, 'ann');
    await resume('ann');
    await expectCopied();
  });

  test.each([
    [HOUR, expectCopied],
    [7 * HOUR, () => expectRefused('new request')],
  ])('counts for a retry only within six hours (%i ms)', async (delay, check) => {
    const repair = breakClone();
    await m.create('copy', CLONE, 'ann');
    repair();
    await m.settle(delay);
    await check();
  });

  test('counts for a copy that an earlier release has just admitted', async () => {
    await m.call('POST', CLUSTERS, manifest('copy', CLONE), 'ann');
    await forgetRequest();
    await m.settle();
    await expectCopied();
  });
});

test('the owner of a clone that the operator made cannot choose the time of its copy', async () => {
  await createSource('bob');
  await m.call('POST', CLUSTERS, manifest('copy', CLONE, giveTo('ann')));
  await m.update('copy', { suspended: true }, 'ann');
  expect(await tryResume()).toMatchObject(rejected(403, 'clusters/snapshot'));
  await resume();
  await expectCopied();
});

test('a stored request cannot be forged, removed or taken from another clone', async () => {
  await bobsSource();
  await m.change('POST', CLUSTERS, manifest('gift', { ...CLONE, suspended: true }, giveTo('ann')));
  const operators = (await m.get('gift')).metadata.annotations[REQUEST_ANNOTATION];
  const annotations = { [REQUEST_ANNOTATION]: operators };
  await m.change('POST', CLUSTERS, manifest('copy', { ...CLONE, suspended: true }, { annotations }), 'ann');
  for (const value of [operators, null]) {
    const patch = { metadata: { annotations: { [REQUEST_ANNOTATION]: value } } };
    const { body } = await m.call('PATCH', `${CLUSTERS}/copy`, patch, 'ann');
    expect(body.metadata.annotations[REQUEST_ANNOTATION]).toContain('"name":"ann"');
  }
  await revoke();
  await storeUnchecked(m, 'copy', ({ metadata }) => Object.assign(metadata.annotations!, annotations));
  await resume();
  await expectRefused('clusters/snapshot');
});

test('a clone with a generated name keeps its request', async () => {
  await createSource('bob');
  const { body } = await m.call('POST', CLUSTERS, manifest('', CLONE, { generateName: 'pr-', ...giveTo('ann') }));
  await m.settle(HOUR);
  expect(await m.condition(body.metadata.name, 'Ready')).toMatchObject({ status: 'True' });
});

test('the groups and claims of the requester leave the Cluster once the copy is complete', async () => {
  await createSource('ann');
  m.steps = { cloneRequest: steps.cloneRequest! };
  await m.create('copy', { ...CLONE, suspended: true }, 'ann');
  expect((await m.get('copy')).metadata.annotations[REQUEST_ANNOTATION]).toContain('"groups"');
  await resume('ann');
  await expectCopied();
  expect((await m.get('copy')).metadata.annotations[REQUEST_ANNOTATION]).toBeUndefined();
});
