import { describe, expect, it, vi } from 'vitest';
import { parseConfig } from '../../../../src/apiserver/config/index.ts';
import { GroupedMemoryShare } from '../../../../src/apiserver/flowcontrol/limits/shares.ts';
import { Throttle } from '../../../../src/apiserver/flowcontrol/limits/throttle.ts';
import { leaseWatch } from '../../../../src/apiserver/flowcontrol/limits/watches.ts';
import type { ClusterLimits } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { raisesLimits, restrict, restrictionErrors } from '../../../../src/apiserver/tenants/limits.ts';
import { makeServiceAccountKey } from '../../../../src/apiserver/tenants/pki.ts';
import type { TenantUid } from '../../../../src/machinery/api/identity.ts';
import { MemoryBudget } from '../../../../src/util/memory-budget.ts';
import { MemoryShare } from '../../../../src/util/memory-share.ts';
import { SharedSeats } from '../../../../src/util/shared-seats.ts';
import { WatchLease, WatchQuota, watchQuota } from '../../../../src/util/watch-quota.ts';
import { testApp } from '../../../support/app.ts';

const NAMESPACES = '/api/v1/namespaces';
const ROLES = '/apis/rbac.authorization.k8s.io/v1/clusterroles';
const configOf = (name: string, settings: object = {}) =>
  parseConfig(JSON.stringify({ tenant: { uid: crypto.randomUUID(), name, replicas: [1] }, ...settings }));
const times = <T>(length: number, act: (i: number) => T): T[] => Array.from({ length }, (_, i) => act(i));

/** A tenant whose clock stands still. */
async function limited(limits: ClusterLimits, settings: object = {}) {
  const config = restrict(configOf('t', { staticTokens: 'admin,admin,,system:masters', ...settings }), { limits });
  const [now, sleep] = [new Date(), vi.fn(async (_ms: number) => {})];
  const app = await testApp([], undefined, {}, { config, loopback: undefined, now: () => now, sleep });
  const call = (method: string, path: string, body?: object, token = 'admin') =>
    app.call(method, path, body, token ? { authorization: `Bearer ${token}` } : {});
  const watch = (signal: AbortSignal, headers: object = {}) =>
    app.fetch(
      new Request(`https://test${NAMESPACES}?watch=1`, {
        signal,
        headers: { authorization: 'Bearer admin', ...headers },
      }),
    );
  return { call, watch, sleep };
}

describe('spec', () => {
  it('settings lift nothing, and default has only what is set', () => {
    const settings = { limits: { watches: 1e6 }, egress: { allow: ['::/0'] }, storageQuotaBytes: 2 ** 33 };
    expect(restrict(configOf('t', settings), {})).toMatchObject({
      limits: { watches: 4_000 },
      egress: { allow: [] },
      storageQuotaBytes: 2 ** 30,
    });
    const own = configOf('default');
    expect(restrict(own, {})).toEqual(own);
    expect(restrict(own, { limits: { watches: 5 } }).limits).toMatchObject({ watches: 5, storage: Infinity });
  });

  it('removing a lowered limit raises it', () => {
    expect(raisesLimits({ storage: '10Mi' }, undefined)).toBe(true);
    expect(raisesLimits(undefined, { storage: '1025Mi' })).toBe(true);
    expect(raisesLimits({ storage: '4Gi' }, { storage: '2Gi', watches: 1 })).toBe(false);
  });

  it('names each invalid field', () => {
    const limits = { storage: 'lots', requestsPerSecond: 1.5, watches: 0, policySize: '1Gi' };
    const fields = restrictionErrors({ limits, egress: { allow: ['a.example', 'https://b'] } }).map(
      ({ field }) => field,
    );
    expect(fields).toEqual([...Object.keys(limits).map((name) => `spec.limits.${name}`), 'spec.egress.allow[1]']);
  });
});

describe('request rate', () => {
  function delayOf(throttle: Throttle, now: number): number | undefined {
    const { startsAt } = throttle.reserve(['a'], now);
    return startsAt === undefined ? undefined : startsAt - now;
  }

  it('allows a burst, then spaces requests, then rejects them', () => {
    const throttle = new Throttle(4);
    for (const now of [0, 60_000])
      expect(times(7, () => delayOf(throttle, now))).toEqual([0, 0, 0, 0, 250, 500, undefined]);
  });

  it.each([300, 1_500, 3_000, 5_000, 60_000])(
    'neither adds nor forgives debt if the clock steps back %i ms',
    (step) => {
      const throttle = new Throttle(4);
      times(3, () => delayOf(throttle, 100_000));
      expect(times(4, () => delayOf(throttle, 100_000 - step))).toEqual([0, 250, 500, undefined]);
    },
  );

  it('counts large transfers, and forgives them after a while', () => {
    const throttle = new Throttle(100);
    throttle.charge(['a'], 4 * 65_536, 0);
    const delays = times(200, () => delayOf(throttle, 0)).filter((delay) => delay !== undefined);
    expect([delays.length, ...delays.slice(5, 8)]).toEqual([146, 0, 10, 20]);
    times(1_000, () => throttle.charge(['a'], 1e9, 0));
    expect([delayOf(throttle, 0), delayOf(throttle, 5_000)]).toEqual([undefined, 0]);
  });

  it('binds administrators, but neither deletions nor another tenant', async () => {
    const [{ call, sleep }, other] = [await limited({ requestsPerSecond: 2 }), await limited({ requestsPerSecond: 2 })];
    for (const name of 'abc') expect((await call('POST', ROLES, { metadata: { name } })).status).toBe(201);
    expect(sleep.mock.calls).toEqual([[500]]);
    const { status, headers, body } = await call('GET', ROLES);
    expect([status, headers.get('retry-after')]).toEqual([429, '1']);
    expect(body.message).toContain('limit of 2 requests per second (spec.limits.requestsPerSecond)');
    expect([(await call('DELETE', `${ROLES}/a`)).status, (await other.call('GET', ROLES)).status]).toEqual([200, 200]);
  });

  it('is not used up by anonymous requests or by wrong and revoked tokens', async () => {
    const { call } = await limited({ requestsPerSecond: 5 }, { serviceAccountKeys: [await makeServiceAccountKey()] });
    const accounts = `${NAMESPACES}/n/serviceaccounts`;
    for (const path of [NAMESPACES, accounts]) await call('POST', path, { metadata: { name: 'n' } });
    const revoked = (await call('POST', `${accounts}/n/token`, { spec: {} })).body.status.token;
    await call('GET', ROLES, undefined, revoked);
    await call('DELETE', `${accounts}/n`);
    const statuses = new Set<number>();
    for (let i = 0; i < 20; i++)
      for (const token of [revoked, '', 'wrong']) statuses.add((await call('GET', ROLES, undefined, token)).status);
    expect([...statuses]).toEqual([401, 403, 429]);
    expect((await call('GET', ROLES)).status).toBe(200);
  });
});

it('counts open watches per tenant', async () => {
  vi.stubGlobal('IdentityTransformStream', TransformStream);
  const [tenant, other] = [await limited({ watches: 2 }), await limited({ watches: 2 })];
  const [first, rest] = [new AbortController(), new AbortController()];
  const responses = [
    await tenant.watch(first.signal),
    await tenant.watch(rest.signal),
    await tenant.watch(rest.signal),
    await other.watch(rest.signal),
  ];
  expect(responses.map(({ status }) => status)).toEqual([200, 200, 429, 200]);
  expect(await responses[2]!.text()).toContain('limit of 2 open watches (spec.limits.watches)');
  first.abort();
  expect((await tenant.watch(rest.signal)).status).toBe(200);
  rest.abort();
});

it('ends a watch of the user who holds them all, whoever they impersonate', async () => {
  vi.stubGlobal('IdentityTransformStream', TransformStream);
  const { watch } = await limited({ watches: 3 }, { staticTokens: 'admin,admin,,system:masters\nb,b,,system:masters' });
  const client = new AbortController();
  const responses: Response[] = [];
  for (const name of 'wxyz')
    responses.push(await watch(client.signal, { 'impersonate-user': name, 'impersonate-group': 'system:masters' }));
  responses.push(await watch(client.signal, { authorization: 'Bearer b' }));
  expect(responses.map(({ status }) => status)).toEqual([200, 200, 200, 429, 200]);
  expect(await responses[0]!.text()).not.toContain('ERROR');
  client.abort();
});

it('a namespace that fills the policy size leaves room for others, and can still delete', async () => {
  const { call } = await limited({ policySize: '1Mi' });
  const rolesOf = (name: string) => `/apis/rbac.authorization.k8s.io/v1/namespaces/${name}/roles`;
  let count = 0;
  const create = async (path: string, bytes: number): Promise<number> => {
    const rules = [{ verbs: ['get'], apiGroups: [''], resources: ['pods'], resourceNames: ['x'.repeat(bytes)] }];
    return (await call('POST', path, { metadata: { name: `r${count++}`, finalizers: ['a.b/c', 'a.b/d'] }, rules }))
      .status;
  };
  for (const name of 'ab') await call('POST', NAMESPACES, { metadata: { name } });
  for (const bytes of [300_000, 20_000]) while ((await create(rolesOf('a'), bytes)) === 201);
  const statuses = [];
  for (const path of [rolesOf('a'), rolesOf('b'), ROLES]) statuses.push(await create(path, 20_000));
  expect([...statuses, await create(ROLES, 200_000)]).toEqual([403, 201, 201, 403]);
  const { body } = await call('DELETE', `${rolesOf('a')}/r0`);
  body.metadata.finalizers.pop();
  expect((await call('PUT', `${rolesOf('a')}/r0`, body)).status).toBe(200);
});

it('concurrent writes stay within the policy size, and a deletion makes room', async () => {
  const { call } = await limited({ policySize: '1Mi' });
  const rules = [{ verbs: ['get'], apiGroups: [''], resources: ['pods'], resourceNames: ['x'.repeat(300_000)] }];
  const create = (i: number) => call('POST', ROLES, { metadata: { name: `r${i}` }, rules });
  const results = await Promise.all(times(5, create));
  expect(results.map(({ status }) => status)).toEqual([201, 201, 201, 403, 403]);
  expect(results[4]!.body.message).toContain('limit of 1Mi (spec.limits.policySize)');
  await call('DELETE', `${ROLES}/r0`);
  expect((await create(5)).status).toBe(201);
});

describe('one tenant leaves the others', () => {
  it('seats', () => {
    const seats = new SharedSeats(32);
    const fill = (owner: string): number => times(32, () => seats.take(owner)).filter(Boolean).length;
    expect([...'abcde'].map(fill)).toEqual([16, 8, 4, 4, 4]);
    times(16, () => seats.release('a'));
    expect(fill('a')).toBe(6);
  });

  it.each([1, 10, 200])('seats, when one owner has %i clusters', (clusters) => {
    const seats = new SharedSeats(800);
    const fill = (holder: string, group: string): number =>
      times(800, () => seats.take(holder, group)).filter(Boolean).length;
    const held = times(3 * clusters, (i) => fill(`a${i}`, 'a'));
    expect(held.reduce((sum, count) => sum + count)).toBeLessThanOrEqual(800);
    expect(fill('b', 'b')).toBe(100);
    held.forEach((count, i) => void times(count, () => seats.release(`a${i}`, 'a')));
    expect(fill('c', 'c')).toBe(350);
  });

  it('health checks, while its anonymous requests hang', async () => {
    const [busy, quiet] = [await limited({ requestsPerSecond: 1_000 }), await limited({})];
    for (let i = 0; i < 10; i++) await busy.call('GET', '/version', undefined, '');
    const resume = Promise.withResolvers<void>();
    busy.sleep.mockReturnValue(resume.promise);
    const requests = times(450, () => busy.call('GET', '/version', undefined, ''));
    await expect.poll(() => busy.sleep.mock.calls.length, { timeout: 60_000 }).toBe(450);
    const { status } = await quiet.call('GET', '/livez/ping', undefined, '');
    resume.resolve();
    await Promise.all(requests);
    expect(status).not.toBe(429);
  });

  it('memory for watches, however many clusters its owner has', () => {
    const leases: WatchLease[] = [];
    const user = { name: 'u', groups: [], extra: {} };
    const fill = (tenant: string, owner: string): number => {
      const config = restrict(configOf(tenant), { owner });
      const ctx = { tenant: tenant as TenantUid, user, config };
      const before = leases.length;
      expect(() => times(100, () => leases.push(leaseWatch(ctx, 1 << 20)))).toThrow('memory for watches');
      return leases.length - before;
    };
    const held = [...times(4, (i) => fill(`a${i}`, 'a')), fill('b', 'b')];
    const sibling = restrict(configOf('a4'), { owner: 'a' });
    leases.push(leaseWatch({ tenant: 'a4' as TenantUid, user, config: sibling }, 20_000));
    for (const lease of leases) watchQuota.renew(lease, 0);
    expect(held).toEqual([24, 5, 0, 0, 5]);
  });

  it('memory, however many clusters its owner has', () => {
    const budget = new MemoryBudget(12_000);
    const fill = (group: string): number => {
      const { signal } = new AbortController();
      new GroupedMemoryShare(group).include(signal);
      return times(50, () => budget.tryReserve(100, 'upload', signal)).filter(Boolean).length;
    };
    expect([...'aaaab'].map(fill)).toEqual([12, 12, 1, 1, 12]);
  });

  it('seats, while its requests hang', async () => {
    const [busy, quiet] = [await limited({ requestsPerSecond: 1_000 }), await limited({})];
    for (let i = 0; i < 10; i++) await busy.call('GET', '/version');
    const resume = Promise.withResolvers<void>();
    busy.sleep.mockReturnValue(resume.promise);
    const requests = times(401, () => busy.call('GET', '/version'));
    await expect.poll(() => busy.sleep.mock.calls.length, { timeout: 60_000 }).toBe(401);
    expect((await quiet.call('GET', '/version')).status).toBe(200);
    resume.resolve();
    const rejected = (await Promise.all(requests)).filter(({ status }) => status === 429);
    expect(rejected.map(({ body }) => body.message)).toEqual([expect.stringContaining('concurrent requests')]);
  });

  it('memory, however many queues its priority levels ask for', async () => {
    const { call } = await limited({});
    const limitResponse = { type: 'Queue', queuing: { queues: 100_000, handSize: 1 } };
    const level = { metadata: { name: 'wide' }, spec: { type: 'Limited', limited: { limitResponse } } };
    await call('POST', '/apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations', level);
    const { body } = await call('GET', '/debug/api_priority_and_fairness/dump_queues');
    expect(body.match(/^wide,/gm).length).toBeLessThanOrEqual(16_384);
  });

  it('watch quota', () => {
    const quota = new WatchQuota(new MemoryBudget(1_200));
    for (const owner of 'ab')
      while (quota.admits(10, quota.heldBy(owner).bytes)) quota.renew(new WatchLease(owner), 10);
    expect([quota.heldBy('a').count, quota.heldBy('b').count]).toEqual([60, 20]);
  });

  it('memory, without a wait behind its queue', async () => {
    const [budget, { signal }] = [new MemoryBudget(1_200), new AbortController()];
    new MemoryShare().include(signal);
    const flood = times(20, () => budget.reserve(100, { signal }));
    expect(budget.usage).toMatchObject({ reserved: 200, queued: 18 });
    (await budget.reserve(400)).release();
    for (const reservation of flood) (await reservation).release();
    expect(budget.usage).toMatchObject({ reserved: 0, queued: 0 });
  });
});
