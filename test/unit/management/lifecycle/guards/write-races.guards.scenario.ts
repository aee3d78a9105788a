import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { OWNER_ANNOTATION } from '../../../../../src/apiserver/tenants/cluster-resource.ts';
import { clusterKey, readCluster } from '../../../../../src/management/lifecycle/objects.ts';
import { reconcileHere } from '../../../../../src/management/lifecycle/runs/reconcile.ts';
import type { Batch } from '../../../../../src/protocol/storage/keyspace.ts';
import type { Answer } from '../../../../support/app.ts';
import { MemoryDeployment } from '../../../../support/memory-deployment.ts';
import { CLUSTERS, type Management, manifest, reconcileCluster } from '../support.ts';
import { HOUR, rejected, withOwners } from './support.ts';

const PATH = `${CLUSTERS}/a`;
const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';
/** The owner gives up after this many writes, which no enforcement may need. */
const STORM = 30;

let m: Management;
let counter = 0;
beforeEach(async () => {
  vi.spyOn(console, 'error').mockReturnValue();
  m = await withOwners();
  await m.change('POST', CLUSTERS, manifest('a', { ttl: '1h' }, { finalizers: ['a.test/owner'] }), 'ann');
});
afterEach(() => vi.restoreAllMocks());

const own = (method: string, body?: object, path = ''): Promise<Answer> => m.call(method, PATH + path, body, 'ann');
const annotate = (key = 'note'): Promise<Answer> =>
  own('PATCH', { metadata: { annotations: { [key]: `${++counter}` } } });
const cascade = (): Promise<Answer> => own('DELETE', { propagationPolicy: ++counter % 2 ? 'Orphan' : 'Foreground' });

/**
 * Runs `action` while the owner gets a write in just before each other write of the object. Returns how many of the owner's
 * succeeded in time. One that finds a hold goes on waiting.
 */
async function against(write: () => Promise<Answer>, action: () => Promise<unknown>): Promise<number> {
  const { storage } = m.deployment;
  const requests: Promise<unknown>[] = [];
  let [won, isOwners] = [0, false];
  let onHold: (() => void) | undefined;
  storage.intercept = async (uid, method, [argument]) => {
    if (uid !== 'system') return;
    if (method === 'get' && (argument as string[])[0]?.includes('write-holds')) {
      const { records } = await storage.shards.get(uid)!.get(argument as string[], { type: 'linearizable' });
      if (records[0] !== undefined) onHold?.();
    }
    const writes =
      method === 'propose' && (argument as Batch).operations.some((op) => 'key' in op && op.key === clusterKey('a'));
    if (!writes || isOwners || requests.length >= STORM) return;
    isOwners = true;
    const [before] = (await storage.shards.get(uid)!.get([clusterKey('a')], { type: 'linearizable' })).records;
    const request = write();
    requests.push(request);
    const outcome = await Promise.race([request, new Promise<void>((resolve) => (onHold = resolve))]);
    // A repeated deletion can succeed without writing.
    if (outcome?.status === 200 && outcome.body.metadata.resourceVersion !== `${before?.modRevision}`) won++;
    isOwners = false;
  };
  try {
    await action();
  } finally {
    storage.intercept = undefined;
  }
  await Promise.all(requests);
  return won;
}

/** The owner writes from another isolate, so the two do not take turns. */
beforeEach(() => {
  const other = new MemoryDeployment(m.deployment.env, m.deployment.storage);
  other.now = m.deployment.now;
  const fetch = m.deployment.fetch.bind(m.deployment);
  m.deployment.fetch = (request) =>
    request.headers.get('authorization') === 'Bearer ann' ? other.fetch(request) : fetch(request);
});

describe('an owner who keeps writing', () => {
  test('does not outlast the TTL', async () => {
    expect(await against(annotate, () => m.settle(2 * HOUR))).toBe(0);
    expect((await m.get('a')).code).toBe(404);
  });

  test.each([
    ['patches', () => annotate()],
    ['repeated deletions', cascade],
  ])(
    "does not outlast the operator's deletion with %s",
    async (_, write) => {
      await m.call('DELETE', PATH);
      const { uid } = (await m.get('a')).metadata;
      // The run has three conditional writes, and each may lose twice.
      expect(await against(write, () => m.settle())).toBeLessThanOrEqual(6);
      expect([...m.deployment.storage.shards.keys()].filter((key) => key.includes(uid))).toEqual([]);
      await m.call('DELETE', PATH);
      expect(await against(write, () => m.settle())).toBe(0);
      expect((await m.get('a')).code).toBe(404);
    },
    20_000,
  );

  test.each([
    ['limits', 'PATCH', { spec: { limits: { watches: 3 } } }],
    ['suspension', 'PATCH', { spec: { suspended: true } }],
    ['deletion', 'DELETE', undefined],
  ])(
    "loses to the operator's %s",
    async (_, method, body) => {
      const change = async (): Promise<void> => expect((await m.call(method, PATH, body)).status).toBe(200);
      expect(await against(annotate, change)).toBeLessThan(4);
    },
    20_000,
  );

  test("loses to the operator's retries of a write that names a resourceVersion", async () => {
    const statuses: number[] = [];
    await against(annotate, async () => {
      while (statuses.at(-1) !== 200) {
        const { resourceVersion } = (await m.get('a')).metadata;
        const patch = { metadata: { resourceVersion }, spec: { limits: { watches: 3 } } };
        statuses.push((await m.call('PATCH', PATH, patch)).status);
      }
    });
    expect(statuses).toEqual([409, 409, 200]);
  });

  test('does not keep the controller from reporting new limits, and loses no write of their own', async () => {
    await m.call('PATCH', PATH, { spec: { limits: { watches: 3 } } });
    await against(annotate, () => reconcileCluster(m.deployment, 'a', {}));
    const { metadata, status } = await m.get('a');
    expect([status.observedGeneration, metadata.annotations.note]).toEqual([2, `${counter}`]);
    expect((await m.inventory()).filter((key) => key.includes('write-holds'))).toEqual([]);
  });
});

test('an extension that was admitted in time wins against a run that has found the TTL ended', async () => {
  const stale = (await readCluster(m.deployment.system.keyspace(), 'a'))!;
  expect((await own('PATCH', { spec: { ttl: '3h' } })).status).toBe(200);
  m.elapsedMs += 2 * HOUR;
  await reconcileHere(m.deployment, stale, {});
  await m.settle();
  expect((await m.get('a')).metadata.deletionTimestamp).toBeUndefined();
  await m.settle(2 * HOUR);
  expect((await m.get('a')).code).toBe(404);
});

test('another write that was admitted in time delays the expiry by no run', async () => {
  const stale = (await readCluster(m.deployment.system.keyspace(), 'a'))!;
  await annotate();
  m.elapsedMs += 2 * HOUR;
  await reconcileHere(m.deployment, stale, {});
  expect((await m.get('a')).metadata.deletionTimestamp).toBeDefined();
});

test('only the operator can extend a TTL that has ended', async () => {
  m.elapsedMs += 2 * HOUR;
  expect(await own('PATCH', { spec: { ttl: '3h' } })).toMatchObject(rejected(403, 'its TTL of 1h has ended'));
  await m.update('a', { ttl: '3h' });
  expect((await annotate()).status).toBe(200);
});

test("the operator's suspension refuses every write that would be stored, and no other", async () => {
  await m.grant('ann', 'patch', 'clusters/status');
  await m.update('a', { suspended: true });
  const before = await m.get('a');
  for (const response of [
    await annotate(LAST_APPLIED),
    await own('PATCH', { metadata: { managedFields: [{}] } }),
    await own('PATCH', { metadata: { generateName: 'a' } }),
    await own('PATCH', { status: { url: 'https://other.test' } }, '/status'),
  ])
    expect(response).toMatchObject(rejected(403, 'suspended by "gunwale:operator"'));
  expect((await own('PUT', before)).status).toBe(200);
  expect((await m.get('a')).metadata.resourceVersion).toBe(before.metadata.resourceVersion);
});

test("an owner's controller can write while its finalizer delays the owner's own deletion", async () => {
  await m.change('DELETE', PATH, undefined, 'ann');
  expect((await annotate()).status).toBe(200);
  await own('PATCH', { metadata: { finalizers: null } });
  expect((await m.get('a')).code).toBe(404);
});

test("a transfer warns of the former owner's ownerReferences", async () => {
  await own('PATCH', { metadata: { ownerReferences: [{ apiVersion: 'v1', kind: 'Node', name: 'a', uid: 'a' }] } });
  const { headers } = await m.call('PATCH', PATH, { metadata: { annotations: { [OWNER_ANNOTATION]: 'bob' } } });
  expect(headers.get('warning')).toContain('keeps its ownerReferences');
});
