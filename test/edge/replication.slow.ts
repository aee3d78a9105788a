import { execFileSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import { decodeResponse, encodeGet } from '../../src/protocol/wire/messages.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CONFIG_MAPS, WriteLoad } from './rig/support/write-load.ts';

const IDS = [1, 2, 3];
const REPLICAS = /^default\/main\//;
const READ = encodeGet({ consistency: { type: 'linearizable' }, keys: [] });
let rig: Rig;

const statuses = () => Promise.all(IDS.map((id) => rig.replicaStatus(id)));
const term = async () => Math.max(...(await statuses()).map((status) => status.term));
const firstLeads = () => expect.poll(async () => (await statuses()).map(({ leader }) => leader)).toEqual([1, 1, 1]);
const logged = (text: string) => rig.logs.filter(({ message }) => message.includes(text));
const createNamespace = (name: string) =>
  rig.json('/api/v1/namespaces', { method: 'POST', body: { metadata: { name } } });

/** Waits until the control loops have given a namespace its service account. */
function reconciled(name: string): Promise<void> {
  return expect
    .poll(() => rig.json(`/api/v1/namespaces/${name}/serviceaccounts/default`))
    .toHaveProperty('kind', 'ServiceAccount');
}

beforeAll(async () => {
  rig = await startRig();
  for (const isolate of [0, 1, 2]) await rig.json(CONFIG_MAPS, { isolate });
});
afterAll(() => rig?.stop());

beforeEach(async () => {
  await rig.configure({ rtt: 20, faults: [] });
  await rig.resetCounts();
});

afterEach(async () => {
  const { maxDepth } = await rig.usage();
  expect(maxDepth).toBeGreaterThan(1);
  expect(maxDepth).toBeLessThanOrEqual(8);
});

it.each([20, 110, 300])('restarts under load in at most two terms, %i ms apart', async (rtt) => {
  await rig.configure({ rtt });
  await using load = new WriteLoad(rig, `restart-${rtt}`);
  await load.progress(5);
  await firstLeads();
  const before = await term();
  await rig.restart();
  await load.progress(30);
  await firstLeads();
  expect([1, 2]).toContain((await term()) - before);
  const { roundTrips } = await rig.replicaStatus(1);
  expect(roundTrips.filter(({ ms }) => ms >= rtt * 0.9).map(({ id }) => id)).toEqual([2, 3]);
});

it('returns leadership to the first location after its replica was unreachable', async () => {
  await using load = new WriteLoad(rig, 'failover');
  await load.progress(5);
  const first = 'default/main/1';
  await rig.configure({
    faults: [
      { kind: 'retryable', to: first },
      { kind: 'retryable', from: first },
    ],
  });
  await expect.poll(async () => (await rig.replicaStatus(2)).leader).toBeGreaterThan(1);
  await load.progress(10);
  const before = await term();
  await rig.configure({ faults: [] });
  await firstLeads();
  await load.progress(30);
  expect((await term()) - before).toBe(1);
  expect(logged('to replica 1 failed (retryable)')).not.toEqual([]);
});

it('builds no chain of calls from watch starts and reads at followers', async () => {
  for (let n = 0; n < 60; n++) {
    const path = `${CONFIG_MAPS}?watch=1&labelSelector=n%3D${n}&resourceVersion=1`;
    const watch = await rig.fetch(path, { isolate: 1 + (n % 2) });
    expect(watch.status).toBe(200);
    await watch.body!.cancel();
  }
  // These reads do not count as requests, so nothing resets the depth between them.
  for (let n = 0; n < 30; n++) expect(decodeResponse(await rig.callReplica(2, 'get', READ)).status).toBe('ok');
  const between = { from: REPLICAS, to: REPLICAS };
  const [requests, messages] = [
    await rig.trace({ ...between, kind: /rpc|upgrade/ }),
    await rig.trace({ ...between, kind: 'call' }),
  ];
  expect(requests.length * 5).toBeLessThan(messages.length);
});

/** Leaves a quiescent group, and an isolate that remembers a failed call to its leader. Returns the term. */
async function rememberFailure(name: string): Promise<number> {
  await firstLeads();
  const before = await term();
  {
    await using load = new WriteLoad({ fetch: (path, init) => rig.fetch(path, { ...init, isolate: 0 }) }, name);
    await load.progress(20);
    await rig.configure({ faults: [{ kind: 'retryable', from: 'worker-1', to: 'default/main/1' }] });
    await createInSecond(`${name}-forwarded`);
    await rig.configure({ faults: [] });
  }
  await expect.poll(async () => (await statuses()).map(({ quiescent }) => quiescent)).toEqual([true, true, true]);
  await rig.resetCounts();
  return before;
}

async function createInSecond(name: string): Promise<void> {
  const created = await rig.json(CONFIG_MAPS, { method: 'POST', body: { metadata: { name } }, isolate: 1 });
  expect(created).toHaveProperty('kind', 'ConfigMap');
}

it('holds no election for a failure that an isolate only remembers', async () => {
  const before = await rememberFailure('healed');
  await createInSecond('direct');
  expect(await term()).toBe(before);
  const proposals = await rig.trace({ from: 'worker-1', operation: /^propose/ });
  expect(proposals.map(({ to }) => to)).toEqual(['default/main/2', 'default/main/1']);
});

it('notifies the control loops at depth 2, however often they dial the leader back', async () => {
  await using _load = new WriteLoad(rig, 'loops');
  for (let n = 0; n < 4; n++) {
    await createNamespace(`loops-${n}`);
    await reconciled(`loops-${n}`);
    await sleep(2_300); // until the loops have closed their idle connection
  }
  const depths = (await rig.trace({ to: 'default', kind: 'fetch' })).map(({ depth }) => depth);
  expect(new Set(depths)).toEqual(new Set([2]));
});

it('logs a failed notification of the control loops and repeats it', async () => {
  await rig.configure({ faults: [{ kind: 'retryable', to: 'default' }] });
  await createNamespace('retried');
  // The platform's own retries outlast the notification's timeout.
  await expect.poll(() => logged('notifying the control loops failed: Error: timed out')).not.toEqual([]);
  await rig.configure({ faults: [] });
  await reconciled('retried');
});

it('pauses calls to an overloaded follower and logs it without flooding', async () => {
  await using load = new WriteLoad(rig, 'overload');
  await load.progress(3);
  const overloaded = { kind: 'overloaded', to: 'default/main/3' } as const;
  await rig.configure({ faults: [overloaded] });
  await rig.resetCounts();
  await load.progress(40);
  const calls = async (id: number) =>
    (await rig.trace({ from: 'default/main/1', to: `default/main/${id}`, kind: /rpc|upgrade|call/ })).length;
  expect((await calls(3)) * 5).toBeLessThan(await calls(2));
  const lines = logged('call from default/main/1 to replica 3 failed (overloaded)').length;
  expect(lines).toBeGreaterThan(0);
  expect(lines).toBeLessThan(await calls(3));
  // Each pre-vote of the follower lists it again until the leader's next call fails, so its own calls are cut too.
  await rig.configure({ faults: [overloaded, { kind: 'overloaded', from: 'default/main/3' }] });
  const responding = async () => (await rig.replicaStatus(1)).roundTrips.map(({ id }) => id);
  await expect.poll(responding).toEqual([2]);
  await load.progress(20);
  expect(await responding()).toEqual([2]);
  expect([...logged(rig.adminToken), ...logged(rig.rootKey)]).toEqual([]);
});

it('holds no election after the runtime stalled for longer than the election timeout', async () => {
  await using load = new WriteLoad(rig, 'stall');
  await load.progress(10);
  await firstLeads();
  const before = await term();
  const runtime = Number(execFileSync('pgrep', ['-P', String(process.pid), 'workerd'], { encoding: 'utf8' }));
  process.kill(runtime, 'SIGSTOP');
  await sleep(2_500);
  process.kill(runtime, 'SIGCONT');
  await load.progress(40);
  expect(await term()).toBe(before);
});

it('hibernates when idle, and leads from the first location when woken from another', async () => {
  await expect
    .poll(async () => (await statuses()).map(({ pending }) => pending.calls + pending.timers))
    .toEqual([0, 0, 0]);
  const [before, idleSince] = [await term(), Date.now()];
  // workerd evicts an object after 10 s. The usage meter's reading of the sizes may come in between.
  const lastCall = async () => Math.max(idleSince, ...(await rig.trace({ to: REPLICAS })).map(({ at }) => at));
  await expect.poll(async () => Date.now() - (await lastCall()), { interval: 500 }).toBeGreaterThan(14_000);
  await rig.callReplica(3, 'get', READ);
  await firstLeads();
  expect((await statuses()).map(({ startedAt }) => startedAt > idleSince)).toEqual([true, true, true]);
  expect(await term()).toBe(before);
});

it('logs an alarm that finds no quorum', async () => {
  await rig.provision({ eventTTLSeconds: 9 });
  const body = { metadata: { name: 'expiring' }, involvedObject: { namespace: 'default' } };
  await rig.json('/api/v1/namespaces/default/events', { body });
  await expect.poll(async () => (await rig.replicaStatus(1)).pending.timers).toBe(0);
  await rig.configure({ faults: [{ kind: 'retryable', from: 'default/main/1' }] });
  await expect.poll(() => logged('alarm of default/main/1 failed')).not.toEqual([]);
});
