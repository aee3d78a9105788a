import { afterEach, expect, test, vi } from 'vitest';
import { currentPolicy, forgetPolicy } from '../../../../src/apiserver/policy/bundle.ts';
import { TenantCache } from '../../../../src/apiserver/policy/tenant-cache.ts';
import { RecentRecords } from '../../../../src/keyspace/layers/recent-records.ts';
import type { TenantUid } from '../../../../src/machinery/api/identity.ts';
import { PLAIN_META, type StoredRecord } from '../../../../src/protocol/storage/keyspace.ts';
import { ExpiringCache } from '../../../../src/util/cache.ts';
import { heapSize } from '../../../../src/util/heap-size.ts';
import { isolateMemory, MemoryBudget } from '../../../../src/util/memory-budget.ts';
import { memoryKeyspace } from '../../../support/memory-keyspace.ts';
import { viewOf } from '../../../support/view.ts';

afterEach(() => vi.useRealTimers());

const keys = Array.from({ length: 100 }, (_, i) => `/key/${i}`);
const recordOf = (key: string, value: Uint8Array, labels = {}, modRevision = 1): StoredRecord => ({
  key,
  value,
  meta: { ...PLAIN_META, labels },
  createRevision: 1,
  modRevision,
});

test('a cached record does not keep the frame that it came in', () => {
  const recent = new RecentRecords();
  recent.note(recordOf('/a', new Uint8Array(1 << 20).fill(7).subarray(5, 8), { a: 'b' }), 0);
  expect(new Uint8Array(recent.get('/a')!.value.buffer)).toEqual(Uint8Array.of(7, 7, 7));
  expect(recent.get('/a')!.meta.labels).toEqual({ a: 'b' });
});

test('cached records count in the budget with their labels', () => {
  const [recent, before] = [new RecentRecords(), isolateMemory.usage.cached];
  for (const key of keys) recent.note(recordOf(key, new Uint8Array(100_000), { a: 'x'.repeat(100_000) }), 0);
  expect(keys.filter((key) => recent.get(key))).toEqual(keys.slice(-10));
  expect(isolateMemory.usage.cached - before).toBeGreaterThan(2_000_000);
});

test('a record that outgrows the cache takes its older version with it', () => {
  const recent = new RecentRecords();
  recent.note(recordOf('/a', new Uint8Array(1)), 0);
  recent.note(recordOf('/a', new Uint8Array(3 << 20), {}, 2), 0);
  expect(recent.get('/a')).toBeUndefined();
});

test.each([
  [1, 50],
  [10_000, 5],
])('an expiring cache for 50 entries, given values of %i bytes, keeps %i', (bytes, kept) => {
  const [cache, before] = [new ExpiringCache<object>(50, 1), isolateMemory.usage.cached];
  for (const key of keys) cache.set(key, { groups: ['x'.repeat(bytes)] }, 0);
  expect(keys.filter((key) => cache.get(key, 0))).toEqual(keys.slice(-kept));
  expect(isolateMemory.usage.cached - before).toBeGreaterThan(50_000);
});

test('a deeply nested document can be measured', () => {
  expect(heapSize(JSON.parse('['.repeat(100_000) + ']'.repeat(100_000)))).toBeGreaterThan(1_000_000);
});

test('compiled policy counts in the budget until it is dropped', async () => {
  const [keyspace, tenant] = [memoryKeyspace(), 'large' as TenantUid];
  const role = { kind: 'ClusterRole', metadata: { name: 'a' }, rules: [{ verbs: ['x'.repeat(100_000)] }] };
  const record = recordOf('/registry/clusterroles/a', new TextEncoder().encode(JSON.stringify(role)));
  await keyspace.propose({ conditions: [], operations: [{ type: 'put', ...record }] });
  await currentPolicy(tenant, viewOf(keyspace));
  const loaded = isolateMemory.usage.cached;
  forgetPolicy(tenant);
  expect(loaded - isolateMemory.usage.cached).toBeGreaterThan(100_000);
});

test('memory pressure evicts the policy of idle tenants only', () => {
  vi.useFakeTimers();
  const budget = new MemoryBudget(1_000);
  const cache = new TenantCache<string>(budget);
  const [active, idle] = ['active', 'idle'] as [TenantUid, TenantUid];
  for (const tenant of [active, active, idle]) cache.set(tenant, tenant, 200);
  vi.advanceTimersByTime(61_000);
  cache.get(active);
  expect(budget.usage.cached).toBe(400);
  budget.charge(1_000);
  expect([cache.get(active), cache.get(idle), budget.usage.cached]).toEqual(['active', undefined, 200]);
});

test('active tenants are evicted and released beyond half of the budget, except the last one used', () => {
  const released: string[] = [];
  const cache = new TenantCache<string>(new MemoryBudget(1_000), (value) => released.push(value));
  for (const tenant of ['a', 'b', 'c'] as TenantUid[]) cache.set(tenant, tenant, 200);
  expect(released).toEqual(['a']);
  cache.resize('a' as TenantUid, 'a', 900);
  cache.resize('b' as TenantUid, 'b', 900);
  expect(released).toEqual(['a', 'c']);
});
