/** What an owner cannot escape: the operator's suspension, the TTL, a deletion and the operator's writes. */
import { describe, expect, test, vi } from 'vitest';
import {
  CLUSTERS_PATH,
  OWNER_ANNOTATION,
  SUSPENDED_BY_ANNOTATION,
  TENANCY_GROUP,
} from '../../../../../src/apiserver/tenants/cluster-resource.ts';
import { callSystem } from '../../../../../src/management/lifecycle/objects.ts';
import { reconcileHere } from '../../../../../src/management/lifecycle/runs/reconcile.ts';
import { CLUSTERS } from '../support.ts';
import { ownedBy, SharedDeployment, skipPauses } from './shared-deployment.ts';
import { HOUR } from './support.ts';

const d = await SharedDeployment.start();
const { m, operator } = d;
const FROZEN = 'suspended by "ops"';
const OWNERS = 'a.test/owner';
const OPERATORS = 'a.test/operator';
const ownerReferences = [{ apiVersion: 'v1', kind: 'Node', name: 'a', uid: 'a' }];

const freeze = (): Promise<unknown> => d.allowed(d.patch('live', { suspended: true }, 'ops'));
const finalizersOf = async (name: string): Promise<unknown> => (await d.read(name)).metadata.finalizers;
const isDeleting = async (name: string): Promise<boolean> =>
  (await d.read(name)).metadata.deletionTimestamp !== undefined;
const collect = (name: string): Promise<unknown> => callSystem(m.deployment, 'DELETE', `${CLUSTERS_PATH}/${name}`, {});

describe("the operator's suspension", () => {
  test('is marked with a name that only the server writes', async () => {
    const markOf = async (): Promise<unknown> => (await d.read('live')).metadata.annotations![SUSPENDED_BY_ANNOTATION];
    await d.allowed(
      d.call('PATCH', 'live', {
        metadata: { annotations: { [SUSPENDED_BY_ANNOTATION]: 'ops' } },
        spec: { suspended: true },
      }),
    );
    expect(await markOf()).toBeUndefined();
    await freeze();
    expect(await markOf()).toBe('ops');
    await d.allowed(d.annotate('live', SUSPENDED_BY_ANNOTATION, null, 'ops'));
    await d.allowed(d.annotate('live', 'note', 'a', operator));
    expect(await markOf()).toBe('ops');
  });

  test('refuses a deletion', async () => {
    await freeze();
    await d.refused(d.remove('live'), 403, FROZEN);
    await d.allowed(d.remove('live', 'ops'));
  });

  test('refuses every write that would be stored', async () => {
    await freeze();
    await d.refused(d.annotate('live', 'kubectl.kubernetes.io/last-applied-configuration', '{}'), 403, FROZEN);
    await d.refused(d.patchMetadata('live', { managedFields: [{}] }), 403, FROZEN);
    await d.refused(d.call('PATCH', 'live/status', { status: { url: 'https://a.test' } }, 'editor'), 403, FROZEN);
    await d.allowed(d.call('PUT', 'live', await m.get('live')));
  });

  test('refuses a change of version before its check reads the cluster', async () => {
    await freeze();
    const called = new Set<string>();
    m.deployment.storage.intercept = (uid) => called.add(uid);
    await d.refused(d.patch('live?dryRun=All', { version: '1.37' }), 403, FROZEN);
    expect([...called]).toEqual(['system']);
  });

  test('refuses operations and downloads, but no other read', async () => {
    await freeze();
    await d.refused(d.call('POST', 'live/restore'), 403, FROZEN);
    expect((await m.fetch('GET', `${CLUSTERS}/live/snapshot`, undefined, 'ann')).status).toBe(403);
    await d.allowed(d.call('GET', 'live/credentials'));
  });

  test('refuses a deletion through ownerReferences', async () => {
    await d.allowed(d.patchMetadata('live', { ownerReferences }));
    await freeze();
    await expect(collect('live')).rejects.toThrow('outlasts its ownerReferences');
    await d.allowed(d.patch('live', { suspended: false }, 'ops'));
    await collect('live');
    expect(await isDeleting('live')).toBe(true);
  });
});

describe('a TTL', () => {
  test('sets the time of the next run, which deletes the cluster', async () => {
    await d.allowed(d.create('a', { ttl: '1h', suspended: true }));
    const { dueAt } = await d.run('a');
    expect(dueAt).toBe(Date.parse((await d.read('a')).metadata.creationTimestamp!) + HOUR);
    expect(await isDeleting('a')).toBe(false);
    m.elapsedMs = 2 * HOUR;
    await d.run('a');
    expect(await isDeleting('a')).toBe(true);
  });

  test('that has ended can be extended only with escalate', async () => {
    await d.allowed(d.create('a', { ttl: '1h' }));
    m.elapsedMs = 2 * HOUR;
    await d.refused(d.patch('a', { ttl: '3h' }), 403, 'its TTL of 1h has ended');
    await d.allowed(d.patch('a', { ttl: '3h' }, 'ops'));
  });

  test.each([
    ['an extension', { ttl: '3h' }, false],
    ['another write', { limits: { watches: 3 } }, true],
  ])('is checked again after %s that the run has missed', async (_, spec, isDeleted) => {
    await d.allowed(d.create('a', { ttl: '1h' }));
    const stale = await d.read('a');
    await d.allowed(d.patch('a', spec));
    m.elapsedMs = 2 * HOUR;
    await reconcileHere(m.deployment, stale, {});
    expect(await isDeleting('a')).toBe(isDeleted);
  });
});

describe('finalizers', () => {
  async function withFinalizers(spec: object = {}): Promise<void> {
    await d.allowed(d.create('a', spec, 'ann', { finalizers: [OWNERS] }));
    await d.allowed(d.patchMetadata('a', { finalizers: [OWNERS, OPERATORS] }, 'ops'));
  }

  test("delay the owner's own deletion, and their controller can write", async () => {
    await withFinalizers();
    await d.allowed(d.remove('a'));
    await d.run('a');
    expect(await finalizersOf('a')).toEqual([OWNERS, OPERATORS]);
    await d.allowed(d.annotate('a', 'note', 'a'));
  });

  test("of the owner end with the operator's deletion, whatever the owner marks", async () => {
    await withFinalizers();
    await d.allowed(d.annotate('a', `${TENANCY_GROUP}/operator-finalizers`, OWNERS));
    await d.allowed(d.remove('a', 'ops'));
    await d.run('a');
    expect(await finalizersOf('a')).toEqual([OPERATORS]);
  });

  test('cannot be marked before they are added', async () => {
    const { metadata } = await d.allowed(d.annotate('live', `${TENANCY_GROUP}/operator-finalizers`, OWNERS));
    expect(Object.keys(metadata.annotations)).toEqual([OWNER_ANNOTATION]);
  });

  test("of the owner outlast the operator's dry run", async () => {
    await withFinalizers();
    await d.allowed(d.remove('a?dryRun=All', 'ops'));
    await d.allowed(d.remove('a'));
    await d.run('a');
    expect(await finalizersOf('a')).toEqual([OWNERS, OPERATORS]);
  });

  test('of the owner end with the TTL', async () => {
    await withFinalizers({ ttl: '1h' });
    await d.allowed(d.remove('a'));
    const { dueAt } = await d.run('a');
    expect(dueAt).toBe(Date.parse((await d.read('a')).metadata.creationTimestamp!) + HOUR);
    m.elapsedMs = 2 * HOUR;
    await d.refused(d.annotate('a', 'note', 'a'), 403, 'can only be removed');
    await d.run('a');
    expect(await finalizersOf('a')).toEqual([OPERATORS]);
  });

  test('are not overruled by the deletion of an earlier cluster of that name', async () => {
    await d.allowed(d.create('a', {}, 'ann', { finalizers: [OWNERS] }));
    await d.allowed(d.remove('a', 'ops'));
    await d.allowed(d.patchMetadata('a', { finalizers: null }));
    await d.run('a');
    await withFinalizers();
    await d.allowed(d.remove('a'));
    await d.run('a');
    expect(await finalizersOf('a')).toEqual([OWNERS, OPERATORS]);
  });

  test('can only be removed while the cluster is being erased', async () => {
    await withFinalizers();
    await d.allowed(d.remove('a'));
    await d.refused(d.annotate('a', 'note', 'a'), 403, 'can only be removed');
    await d.allowed(d.patchMetadata('a', { finalizers: [OPERATORS] }));
  });

  test("cannot be replaced by repeated deletions after the operator's", async () => {
    await withFinalizers();
    await d.allowed(d.remove('a'));
    await d.run('a');
    await d.allowed(d.remove('a', 'ops'));
    await d.refused(d.remove('a', 'ann', { propagationPolicy: 'Orphan' }), 403, 'can only be removed');
  });
});

describe("an owner's writes", () => {
  async function meetConflicts(user: string): Promise<void> {
    skipPauses();
    const { metadata } = await d.allowed(d.create('a', {}, operator, ownedBy('ann')));
    await d.allowed(d.annotate('a', 'note', 'first'));
    const stale = { resourceVersion: metadata.resourceVersion, labels: { a: 'b' } };
    for (let i = 0; i < 2; i++) await d.refused(d.patchMetadata('a', stale, user), 409, 'has been modified');
  }

  test("wait while the operator's meet conflicts", async () => {
    vi.useFakeTimers({ toFake: ['Date'] });
    await meetConflicts('ops');
    await d.refused(d.annotate('a', 'note', 'second'), 429, 'the operator is changing this cluster');
    await d.refused(d.remove('a'), 429, 'the operator is changing this cluster');
    await d.refused(d.call('PATCH', 'a/status', { status: { url: 'a' } }, 'editor'), 429, 'the operator is changing');
    await d.allowed(d.annotate('a', 'note', 'operator', 'ops'));
    await d.allowed(d.annotate('a', 'note', 'second'));
  });

  test('wait for five seconds at most', async () => {
    await meetConflicts('ops');
    vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 5_000);
    await d.allowed(d.annotate('a', 'note', 'second'));
  });

  test('do not wait for a user without escalate', async () => {
    await meetConflicts('editor');
    await d.allowed(d.annotate('a', 'note', 'second'));
  });
});
