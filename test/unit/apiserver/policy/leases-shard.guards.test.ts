/** A change of policy commits in `main`, and its request fails before the shard of leases has heard of it. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { OutcomeUnknownError, POLICY_FLOOR_KEY, UnavailableError } from '../../../../src/protocol/storage/keyspace.ts';
import { MemoryDeployment } from '../../../support/memory-deployment.ts';
import { Management } from '../../management/lifecycle/support.ts';

const BOUND_MS = 5_000;
const LEASES = '/apis/coordination.k8s.io/v1/namespaces/default/leases';
const BINDINGS = '/apis/rbac.authorization.k8s.io/v1/clusterrolebindings';

let management: Management;
let shard: string;

const call = async (method: string, path: string, body?: object, token = 'admin'): Promise<number> =>
  (await management.call(method, `/clusters/a${path}`, body, token)).status;

beforeAll(async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  management = await Management.start();
  const staticTokens = 'admin,admin,,system:masters\njane,jane,,';
  await management.create('a', { shards: ['leases'], settings: { staticTokens } });
  shard = `${(await management.deployment.find('a'))!.ref.uid}/leases`;
  expect(await call('POST', LEASES, { metadata: { name: 'x' } })).toBe(201);
});

afterAll(() => vi.useRealTimers());

async function bind(name: string): Promise<void> {
  const roleRef = { kind: 'ClusterRole', name: 'cluster-admin' };
  expect(await call('POST', BINDINGS, { metadata: { name }, roleRef, subjects: [{ kind: 'User', name }] })).toBe(201);
}

function withoutShard<T>(act: () => Promise<T>): Promise<T> {
  const { storage } = management.deployment;
  storage.intercept = (name) => {
    if (name === shard) throw new UnavailableError('cut off');
  };
  return act().finally(() => {
    storage.intercept = undefined;
  });
}

test.each([
  ['renewal', () => call('PATCH', `${LEASES}/x`, { spec: { holderIdentity: crypto.randomUUID() } }, 'jane')],
  ['read', () => call('GET', `${LEASES}/x`, undefined, 'jane')],
])("a revoked user's %s of a lease is denied within 5 s", async (_, request) => {
  await bind('jane');
  expect(await request()).toBe(200);
  const { env, storage } = management.deployment;
  const elsewhere = (await new MemoryDeployment(env, storage).find('a'))!.keyspace();
  const operations = [{ type: 'delete', key: '/registry/clusterrolebindings/jane' } as const];
  const revocation = withoutShard(() => elsewhere.propose({ conditions: [], operations }));
  await expect(revocation).rejects.toThrow(OutcomeUnknownError);
  vi.setSystemTime(Date.now() + BOUND_MS);
  expect(await request()).toBe(403);
});

test.each([
  ['404', 'DELETE', undefined, 404],
  ['nothing to change', 'PATCH', { subjects: [] }, 200],
])('a repeated change that finds %s puts the first in force in the shard', async (_, method, body, status) => {
  const floor = async (): Promise<number> => {
    const store = management.deployment.storage.shards.get(shard)!;
    return Number((await store.get([POLICY_FLOOR_KEY], { type: 'linearizable' })).records[0]!.meta.fields.policy);
  };
  await bind('joe');
  const before = await floor();
  expect(await withoutShard(() => call(method, `${BINDINGS}/joe`, body))).toBe(504);
  expect(await floor()).toBe(before);
  expect(await call(method, `${BINDINGS}/joe`, body)).toBe(status);
  expect(await floor()).toBeGreaterThan(before);
});
