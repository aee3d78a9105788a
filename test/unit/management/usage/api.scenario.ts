import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { OWNER_ANNOTATION } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { type ClusterUsage, USAGE_PATH } from '../../../../src/apiserver/tenants/usage.ts';
import { recordUsage } from '../../../../src/management/usage/accounts.ts';
import { LEDGER_NAME } from '../../../../src/protocol/services/usage.ts';
import type { Answer } from '../../../support/app.ts';
import { CLUSTERS, Management } from '../lifecycle/support.ts';
import { MemoryTelemetry } from './support.ts';

vi.mock('../../../../src/keyspace/admin/footprint.ts', () => ({
  readFootprint: async () => ({ writes: 1_000_000, replicas: 3, storedBytes: 0 }),
}));

const objects = new MemoryTelemetry();
let m: Management;
beforeAll(async () => {
  // Far from the end of a month.
  vi.setSystemTime(Date.parse('2026-03-15'));
  m = await Management.start();
  m.deployment.env.USAGE = objects.env.TELEMETRY;
  m.steps = { usage: recordUsage };
  await m.update('system', { settings: { staticTokens: 'ann,ann,\nbob,bob,\neve,eve,' } });
  for (const user of ['ann', 'bob']) await m.grant(user, 'create');
  await m.create('shop', {}, 'ann');
  await m.change('DELETE', `${CLUSTERS}/shop`, undefined, 'ann');
  await m.create('shop', {}, 'ann');
  await m.change('PATCH', `${CLUSTERS}/shop`, { metadata: { annotations: { [OWNER_ANNOTATION]: 'bob' } } });
});
afterAll(() => void vi.useRealTimers());

const get = (query = '', user?: string): Promise<Answer> =>
  m.call('GET', `/clusters/system${USAGE_PATH}${query}`, undefined, user);

async function rows(query: string, user?: string): Promise<string[]> {
  const items: ClusterUsage[] = (await get(query, user)).body.items;
  return items
    .map((one) => `${one.name} ${one.owner} $${one.dollars.toFixed(2)}${one.deletedAt ? ' deleted' : ''}`)
    .sort();
}

test('owners see their own clusters, deleted and transferred ones included', async () => {
  expect(await rows('', 'ann')).toEqual(['shop ann $4.37', 'shop ann $4.37 deleted']);
  expect(await rows('?owner=bob', 'bob')).toEqual(['shop bob $0.00']);
  expect(await rows('?continue=!', 'bob')).toEqual(['shop bob $0.00']);
  expect(await rows('?owner=bob')).toEqual(['shop bob $0.00']);
  expect(await rows('')).toHaveLength(4);
  expect([(await get('?owner=ann', 'bob')).status, (await get('', 'eve')).status]).toEqual([403, 403]);
});

test('it reads only the ledger and system', async () => {
  const shards = new Set<string>();
  m.deployment.storage.intercept = (uid) => shards.add(uid);
  objects.calls.length = 0;
  await get();
  expect([[...shards], objects.calls.filter((name) => name !== 'system/telemetry')]).toEqual([
    ['system'],
    [LEDGER_NAME],
  ]);
});

test.each(['month=2026-13', 'month=2020-01', 'month=9999-01', 'month=', 'owner='])('%s is refused', async (query) => {
  expect((await get(`?${query}`)).body).toMatchObject({
    code: 400,
    message: expect.stringMatching(/^(month|owner) must/),
  });
});

test('requests that fail authentication count too', async () => {
  const { usage } = m.deployment.systemRuntime.instruments!.metrics;
  usage.take();
  for (const token of ['', 'wrong']) expect((await get('', token)).status).toBeGreaterThanOrEqual(401);
  expect(usage.take()).toMatchObject({ requests: 2, writes: 0 });
});

test('a cluster is created and deleted while the ledger is unreachable, and is charged afterwards', async () => {
  const lost = vi.spyOn(objects.env.TELEMETRY, 'getByName').mockImplementation(() => {
    throw new Error('unreachable');
  });
  await m.create('brief', {}, 'ann');
  await m.change('DELETE', `${CLUSTERS}/brief`, undefined, 'ann');
  expect((await m.get('brief')).code).toBe(404);
  lost.mockRestore();
  expect((await rows('', 'ann')).join()).not.toContain('brief');
  vi.setSystemTime(Date.now() + 61_000);
  await m.settle(61_000);
  expect(await rows('', 'ann')).toContain('brief ann $4.37 deleted');
});
