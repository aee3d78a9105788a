import { describe, expect, test } from 'vitest';
import { ActivityLog } from '../../../../src/apiserver/metrics/activity.ts';
import { estimateCost } from '../../../../src/apiserver/metrics/cost.ts';
import { groupOf } from '../../../../src/apiserver/routes/overview.ts';
import type { Overview } from '../../../../src/apiserver/tenants/overview.ts';
import type { ReplicaReport } from '../../../../src/keyspace/admin/replica-stats.ts';
import { emptyInterval, mergeIntervals } from '../../../../src/protocol/services/activity.ts';
import type { ReplicaStats } from '../../../../src/protocol/services/stats.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';
import { Caller } from '../../management/credential-support.ts';

const HOUR_MS = 3_600_000;
const NOW = 1_000 * HOUR_MS;

describe('the state of a Raft group', () => {
  const up = (id: number, stats: Partial<ReplicaStats>): ReplicaReport => ({
    id,
    up: true,
    stats: { leader: 1, term: 2, commit: 9, applied: 9, idle: false, learners: [], ...stats } as ReplicaStats,
  });
  const down = (id: number): ReplicaReport => ({ id, up: false });
  const asleep = { leader: 0, idle: true };

  test.each<[string, ReplicaReport[], string, string]>([
    ['working', [up(1, {}), up(2, {}), up(3, {})], 'active', 'leader follower follower'],
    ['hibernated', [up(1, asleep), up(2, asleep), up(3, asleep)], 'idle', 'idle idle idle'],
    ['followers name a lost leader', [down(1), up(2, {}), up(3, {})], 'electing', 'unreachable electing electing'],
    [
      'an old leader has not heard of the new one',
      [up(1, {}), up(2, { leader: 2, term: 3 }), up(3, { leader: 2, term: 3 })],
      'active',
      'follower leader follower',
    ],
    [
      'a learner is no majority',
      [up(1, { learners: [4] }), down(2), down(3), up(4, { applied: 1 })],
      'unavailable',
      'leader unreachable unreachable learner',
    ],
    ['all are lost', [down(1)], 'unavailable', 'unreachable'],
  ])('%s', (_, reports, state, roles) => {
    const group = groupOf('main', reports, () => undefined);
    expect([group.state, group.replicas.map(({ role }) => role).join(' ')]).toEqual([state, roles]);
  });

  test('lag counts from the highest commit index', () => {
    const { replicas } = groupOf('main', [up(2, { commit: 5, applied: 4 }), up(1, {})], () => 'weur');
    expect(replicas).toMatchObject([{ id: 1, lag: 0, location: 'weur' }, { lag: 5 }]);
  });
});

test('intervals of several isolates add up, and last an hour', () => {
  const at = (time: number, latency: number[]) => ({ ...emptyInterval(time), requests: 1, latency });
  const merged = mergeIntervals([at(NOW, [1]), at(NOW - HOUR_MS, []), at(NOW - 1, []), at(NOW + 14_000, [0, 1])], NOW);
  expect(merged).toMatchObject([{ requests: 1 }, { requests: 2, latency: [1, 1] }]);
});

test("the overview counts clients' requests, errors and writes, and not itself", async () => {
  const api = new Caller(await memoryDeployment());
  const tenant = await api.deployment.create('default');
  const [{ token }, guest] = [await api.issue(), await api.issue({ user: 'guest' })];
  const maps = '/api/v1/namespaces/default/configmaps';
  await api.send(token, maps, { metadata: { name: 'a' } });
  await api.send(token, maps, { metadata: { name: 'a' } });
  await api.send(token, `${maps}?dryRun=All`, { metadata: { name: 'b' } });
  await api.send(token, '/apis/authentication.k8s.io/v1/selfsubjectreviews', {});
  await (await tenant.api(new Request(`https://loopback${maps}/a`, { method: 'DELETE' }))).text();
  await (await tenant.api(new Request(`https://loopback${maps}/a`))).text();
  expect(await api.status(guest.token, '/gunwale/overview')).toBe(403);
  for (const read of [() => api.operate('overview'), () => api.send(token, '/gunwale/overview')]) {
    const { activity, cost }: Overview = (await read()).body;
    expect(cost!.usage).toMatchObject({ requests: 5, writes: 2 });
    expect(activity!.intervals.reduce((sum, one) => sum + one.clientErrors, 0)).toBe(2);
  }
});

describe('the cost estimate', () => {
  const steady = (perMinute: number) => ({
    since: 0,
    intervals: Array.from({ length: 240 }, () => ({
      ...emptyInterval(NOW),
      requests: perMinute / 4,
      writes: perMinute / 4,
    })),
  });

  // Replicas of older releases report no counts. The dollars are what `npm run bench:cost` counted for such replicas.
  test.each([
    [78, 1, 11],
    [78, 3, 27],
    [220, 1, 21],
    [220, 3, 53],
    [840, 1, 67],
    [840, 3, 166],
  ])('of %i writes a minute on %i replicas is within a quarter of $%i', (writes, replicas, counted) => {
    const { dollars } = estimateCost(steady(writes), { replicas, storedBytes: 0 }, NOW);
    expect(Math.abs(dollars / counted - 1)).toBeLessThan(0.25);
  });

  test("of an account's only cluster has the plan's fee and allowances", () => {
    const first = (writes: number) => estimateCost(steady(writes), { replicas: 3, storedBytes: 0 }, NOW).firstDollars;
    expect(Math.abs(first(78) / 19 - 1)).toBeLessThan(0.25);
    expect(Math.abs(first(840) / 117 - 1)).toBeLessThan(0.25);
  });

  test("counts audit events in the Worker's log, and the time of the controllers", () => {
    const log = new ActivityLog();
    log.recordLog(2_000, NOW);
    const intervals = mergeIntervals(
      [...log.take(), { ...emptyInterval(NOW), controllerWrites: 1, logBytes: 600 }],
      NOW,
    );
    const { items } = estimateCost({ since: 0, intervals }, { replicas: 1, storedBytes: 0 }, NOW);
    const amounts = Object.fromEntries(items.map(({ item, amount }) => [item, amount]));
    expect(amounts.logGigabytes).toBeCloseTo((720 * 3_600) / 1e9, 9);
    expect(amounts.gigabyteSeconds).toBeCloseTo(720 * (15 + 5) * 0.128);
  });

  test('of an idle cluster is its storage', () => {
    expect(estimateCost({ since: NOW, intervals: [] }, { replicas: 3, storedBytes: 5e9 }, NOW).dollars).toBe(1);
  });
});
