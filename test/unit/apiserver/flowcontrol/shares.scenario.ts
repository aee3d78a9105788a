import { afterEach, describe, expect, it, vi } from 'vitest';
import { Allowance } from '../../../../src/apiserver/audit/allowance.ts';
import type { Restrictions } from '../../../../src/apiserver/config/restrictions.ts';
import { ClassMemoryShare } from '../../../../src/apiserver/flowcontrol/limits/shares.ts';
import { Throttle, type Ticket } from '../../../../src/apiserver/flowcontrol/limits/throttle.ts';
import { leaseWatch } from '../../../../src/apiserver/flowcontrol/limits/watches.ts';
import { accountOf } from '../../../../src/apiserver/tenants/client-account.ts';
import { DEFAULTS } from '../../../../src/apiserver/tenants/limits.ts';
import type { TenantUid, UserInfo } from '../../../../src/machinery/api/identity.ts';
import { MemoryBudget } from '../../../../src/util/memory-budget.ts';
import { MemoryShare } from '../../../../src/util/memory-share.ts';
import { SharedSeats } from '../../../../src/util/shared-seats.ts';
import { type WatchLease, watchQuota } from '../../../../src/util/watch-quota.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';

const times = <T>(length: number, act: (i: number) => T): T[] => Array.from({ length }, (_, i) => act(i));
const named = (name: string, ...groups: string[]): UserInfo => ({ name, groups, extra: {} });
const node = (i: number): UserInfo => named(`system:node:n${i}`, 'system:nodes');
const robot = (namespace: string, i = 0): UserInfo => named(`system:serviceaccount:${namespace}:a${i}`);
const OTHERS = [node(1), named('admin', 'system:masters'), named('system:kube-scheduler'), named('bob')];

const leases: WatchLease[] = [];
afterEach(() => {
  for (const lease of leases.splice(0)) watchQuota.renew(lease, 0);
  vi.restoreAllMocks();
});

function watch(user: UserInfo, config: Restrictions, bytes: number): boolean {
  try {
    leases.push(leaseWatch({ tenant: 't' as TenantUid, user, config }, bytes));
    return true;
  } catch {
    return false;
  }
}

describe.each<[string, (i: number) => UserInfo, UserInfo[]]>([
  ['a user', () => named('eve'), [...OTHERS, robot('b')]],
  ['a node', () => node(0), [...OTHERS, robot('b')]],
  ['an administrator', () => named('root', 'system:masters'), [...OTHERS, robot('b')]],
  ['the service accounts of a namespace', (i) => robot('a', i % 300), [...OTHERS, robot('b')]],
  ['service accounts of many namespaces', (i) => robot(`a${i % 300}`), OTHERS],
])('a flood by %s leaves the others', (_, flooder, others) => {
  it.each([
    [1, 0],
    [10, 0],
    [200, 0],
    [200, 1e7],
  ])('requests, at a limit of %i and %i bytes each', (limit, bytes) => {
    const throttle = new Throttle(limit);
    const [flood, quiet]: [Ticket[], Ticket[]] = [[], []];
    const waiting = new Set<Ticket>();
    const periodMs = limit === 1 ? 4_000 : 400;
    for (let now = 0; now < 30_000; now += 4) {
      const ticket = throttle.reserve(accountOf(flooder(now / 4)), now);
      flood.push(ticket);
      if (bytes > 0) waiting.add(ticket);
      for (const one of waiting) {
        if ((one.startsAt ?? 0) > now) continue;
        waiting.delete(one);
        if (one.startsAt !== undefined) throttle.charge(one.account, bytes, now);
      }
      if (now > 2_000 && now % periodMs === 0)
        quiet.push(throttle.reserve(accountOf(others[quiet.length % others.length]!), now));
    }
    expect(quiet.filter(({ startsAt }) => startsAt === undefined)).toEqual([]);
    const started = [...flood, ...quiet].filter(({ startsAt = Infinity }) => startsAt < 30_000).length;
    // Debt is forgiven after 5 s, so large transfers get a window of 1.5 s that often.
    expect(started).toBeLessThanOrEqual(bytes > 0 ? (30 / 5) * 1.5 * limit : 30 * limit + 10);
    expect(started).toBeGreaterThanOrEqual(bytes > 0 ? 100 : 30 * limit);
  });

  it('seats', () => {
    const seats = new SharedSeats(800);
    const take = (user: UserInfo) => seats.takeFor(accountOf(user), 't', 't');
    const held = times(2_000, (i) => take(flooder(i < 400 ? 0 : i))).filter((release) => release !== undefined);
    expect(held.length).toBeLessThanOrEqual(432);
    const rest = others.map(take);
    expect(rest).not.toContain(undefined);
    for (const release of [...held, ...rest]) release!();
    expect(times(800, () => take(node(0))).filter(Boolean)).toHaveLength(400);
  });

  it.each<[string, Restrictions, number]>([
    ['watches', { limits: { ...DEFAULTS, watches: 50 } }, 50],
    ['memory for watches', { limits: DEFAULTS }, 192],
    ['memory for watches, without limits', {}, 288],
  ])('%s', (_, config, most) => {
    const flood = () => times(300, (i) => watch(flooder(i), config, 128 << 10));
    flood();
    expect(watchQuota.heldBy('t').count).toBe(most);
    expect(others.filter((user) => !watch(user, config, 128 << 10))).toEqual([]);
    const theirs = leases.slice(-others.length);
    flood();
    expect([theirs.filter(({ bytes }) => bytes === 0), watchQuota.heldBy('t').count]).toEqual([[], most]);
  });

  it('audit output', () => {
    let [now, written] = [0, 0];
    const allowance = new Allowance(crypto.randomUUID(), 1_000_000, () => now);
    const take = (user: UserInfo): boolean => allowance.takeFor(accountOf(user), 1_000) && ++written > 0;
    for (; now <= 3_600_000; now += 60_000) {
      times(200, (i) => take(flooder(i)));
      expect(others.filter((user) => !take(user))).toEqual([]);
    }
    expect(written).toBeGreaterThanOrEqual(2_000);
    expect(written).toBeLessThanOrEqual(2_100);
  });
});

it("a node's small request does not wait for the memory that users hold", () => {
  const [budget, cluster] = [new MemoryBudget(48 << 20), new MemoryShare()];
  const [users, nodes] = times(2, () => {
    const { signal } = new AbortController();
    new ClassMemoryShare(cluster).include(signal);
    return (bytes: number): boolean => budget.tryReserve(bytes, 'request', signal) !== undefined;
  });
  expect([users!(20 << 20), users!(9_000), nodes!(9_000), nodes!(1 << 20)]).toEqual([true, false, true, false]);
});

describe('a cluster of 20 nodes and 500 pods stays within the defaults, even in one isolate', () => {
  /** A Secret, a ConfigMap and the root CA for each pod, ten for each kubelet and kube-proxy, and those of controllers. */
  const watchers = [
    ...times(3 * 500 + 10 * 20, (i) => node(i % 20)),
    ...times(400, (i) => robot('kube-system', i % 10)),
  ];
  /** Leases and status of nodes, leader elections, 30 autoscalers, five CronJobs, and 50 rollouts a day of 20 pods. */
  const REQUESTS_PER_HOUR = 20 * 400 + 4 * 1_800 + 30 * 240 * 3 + 5 * 60 * 30 + Math.ceil(50 / 24) * 20 * 40;
  const WATCHES_PER_HOUR = watchers.length * 8;

  it('of watches', () => {
    expect(watchers.filter((user) => !watch(user, { limits: DEFAULTS }, 10_600))).toEqual([]);
    expect(watchQuota.heldBy('t').count).toBe(watchers.length);
  });

  it('of requests', () => {
    const [throttle, intervalMs] = [
      new Throttle(DEFAULTS.requestsPerSecond),
      3_600_000 / (REQUESTS_PER_HOUR + WATCHES_PER_HOUR),
    ];
    // Ten seconds' requests arrive together.
    const tickets = watchers.map((user, i) =>
      throttle.reserve(accountOf(user), Math.floor((i * intervalMs) / 1e4) * 1e4),
    );
    expect(tickets.filter(({ startsAt }) => startsAt === undefined)).toEqual([]);
  });

  it('of audit output, with the metadata of every request', async () => {
    const log = vi.spyOn(console, 'log').mockImplementation(() => {});
    const deployment = await memoryDeployment();
    const auditPolicy = '{"apiVersion":"audit.k8s.io/v1","rules":[{"level":"Metadata"}]}';
    await deployment.create('a', { staticTokens: 'n,system:node:n,,system:nodes', auditPolicy });
    const path = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/n?timeout=10s';
    const headers = { authorization: 'Bearer n', 'user-agent': 'kubelet/v1.36.0 (linux/amd64) kubernetes/0123456' };
    await (await deployment.fetch(new Request(`https://test/clusters/a${path}`, { headers }))).text();
    const lines = () => log.mock.calls.flat().filter((line) => String(line).includes(path));
    await expect.poll(lines).toHaveLength(2);
    const bytesPerHour = lines().join().length * (REQUESTS_PER_HOUR + 1.5 * WATCHES_PER_HOUR);
    expect(1.5 * bytesPerHour).toBeLessThan(DEFAULTS.auditBytesPerHour);
  });
});
