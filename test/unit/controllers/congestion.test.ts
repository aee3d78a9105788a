/** Controllers start more writes beside slow ones, unless it is storage that is slow. */
import { afterEach, describe, expect, test, vi } from 'vitest';
import { COUNTED_MS, Congestion, DOUBLING_MS, SLOW_COMMIT_MS } from '../../../src/controllers/runtime/congestion.ts';
import { STALL_MS, StepPool } from '../../../src/controllers/runtime/step-pool.ts';
import { Progress } from '../../../src/controllers/workloads/scheduler/progress.ts';
import { wrap } from '../../../src/keyspace/shared/view.ts';
import { createNode, NODES, PODS } from './objects.ts';
import { timedLoops } from './timed-loops.ts';
import { exit, JOBS, jobSpec } from './workloads/batch-support.ts';
import { addNode } from './workloads/scheduler-support.ts';
import { APPS, BATCH, items, template, workloadCluster } from './workloads/support.ts';

afterEach(() => {
  vi.useRealTimers();
});

describe('the limit', () => {
  function start() {
    const clock = { now: 0 };
    const congestion = new Congestion(() => clock.now);
    const commit = Promise.withResolvers<void>();
    const limitAfter = (ms: number): number => {
      clock.now += ms;
      return congestion.limit;
    };
    return { clock, congestion, commit, observed: congestion.observe(commit.promise), limitAfter };
  }

  test('does not exist while commits are quick', async () => {
    const { commit, observed, limitAfter } = start();
    expect(limitAfter(SLOW_COMMIT_MS - 1)).toBe(Infinity);
    commit.resolve();
    await observed;
    expect(limitAfter(SLOW_COMMIT_MS)).toBe(Infinity);
  });

  test('falls while a commit is pending, however often it is read, and then rises', async () => {
    const { congestion, commit, observed, limitAfter } = start();
    const falling = Array.from({ length: 7 }, () => [limitAfter(SLOW_COMMIT_MS), congestion.limit]);
    expect(falling).toEqual([16, 9, 6, 3, 2, 2, 2].map((limit) => [limit, limit]));
    commit.resolve();
    await observed;
    expect(Array.from({ length: 4 }, () => limitAfter(DOUBLING_MS))).toEqual([4, 8, 16, 32]);
  });

  test('spares the controllers that detect lost nodes and evict their pods', () => {
    const { congestion, limitAfter } = start();
    limitAfter(SLOW_COMMIT_MS);
    const queues = ['replicaset', 'node-lifecycle', 'pod-readiness', 'taint-eviction', 'pod-eviction'];
    expect(queues.map((queue) => congestion.stepLimitOf(queue))).toEqual([16, Infinity, Infinity, Infinity, Infinity]);
  });

  test('counts a slow commit that failed, and no longer waits for it', async () => {
    const { clock, commit, observed, limitAfter } = start();
    clock.now += SLOW_COMMIT_MS;
    commit.reject(new Error('timed out'));
    await expect(observed).rejects.toThrow('timed out');
    expect([limitAfter(0), limitAfter(DOUBLING_MS)]).toEqual([16, 32]);
  });
});

test.each([
  { limit: Infinity, ms: 2_000, steps: 48 },
  { limit: 4, ms: COUNTED_MS, steps: 4 },
  { limit: 4, ms: 2 * COUNTED_MS, steps: 8 },
])('with a limit of $limit, a controller has $steps waiting steps after $ms ms', ({ limit, ms, steps }) => {
  let now = 0;
  const pool = new StepPool({ now: () => now, mayStart: () => true, limitOf: () => limit, ended: () => undefined });
  const job = { queue: 'q', alone: false, run: () => new Promise<void>(() => undefined), blocked: () => undefined };
  for (; now < ms; now += STALL_MS) {
    pool.start(Array(100).fill(job));
    pool.close();
  }
  expect(pool.size).toBe(steps);
});

describe('while commits take 3 s', () => {
  const COMMIT_MS = 3_000;
  const COUNT = 40;

  /** Real loops on a fake clock. Their API calls that match `counted` take `callMs`. */
  async function slowCluster(counted: RegExp, callMs = COMMIT_MS) {
    const cluster = await workloadCluster();
    await addNode(cluster, 'n');
    await cluster.settle();
    vi.useFakeTimers({
      now: cluster.connection.now(),
      toFake: ['Date', 'setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'],
    });
    const state = { isSlow: true, rejectsNewWork: false, pending: 0, peak: 0 };
    const delay = (ms: number) => state.isSlow && new Promise((resolve) => setTimeout(resolve, ms));
    const api = async (request: Request): Promise<Response> => {
      if (!counted.test(`${request.method} ${request.url}`)) return cluster.connection.api(request);
      state.peak = Math.max(state.peak, ++state.pending);
      await delay(callMs);
      return cluster.connection.api(request).finally(() => state.pending--);
    };
    const keyspace = wrap(cluster.keyspace, {
      async propose(batch, policyRevision) {
        if (batch.operations.every(({ type }) => type === 'done')) await delay(COMMIT_MS);
        else if (state.rejectsNewWork) throw new Error('timed out');
        return cluster.keyspace.propose(batch, policyRevision);
      },
    });
    const loops = timedLoops(cluster, { api, keyspace });
    let others = 0;
    /** Other work keeps arriving, as in any busy cluster. */
    const pass = async (ms: number): Promise<void> => {
      for (let elapsed = 0; elapsed < ms; elapsed += 50) {
        if (elapsed % 1_000 === 0) {
          const spec = {
            replicas: 0,
            selector: { matchLabels: { app: 'other' } },
            template: template({ app: 'other' }),
          };
          await cluster.api.create(`${APPS}/replicasets`, { metadata: { name: `other-${others++}` }, spec });
          await loops.fetch(new Request('http://loops/t/poke', { method: 'POST' }));
        }
        await vi.advanceTimersByTimeAsync(50);
        await new Promise((resolve) => setImmediate(resolve));
      }
    };
    return { cluster, state, pass };
  }

  const names = Array.from({ length: COUNT }, (_, i) => `p-${i}`);
  const podSpec = { containers: [{ name: 'c', image: 'i' }] };

  test('the scheduler and its events have few writes in flight, and all pods are bound once it is over', async () => {
    const { cluster, state, pass } = await slowCluster(/POST .*\/(binding|events)$/);
    await pass(15_000);
    for (const name of names) await cluster.api.create(PODS, { metadata: { name }, spec: podSpec });
    await pass(12_000);
    expect(state.peak).toBeGreaterThan(1);
    expect(state.peak).toBeLessThanOrEqual(8);
    state.isSlow = false;
    await pass(6_000);
    expect((await items(cluster, PODS)).map(({ spec }) => spec.nodeName)).toEqual(names.map(() => 'n'));
  });

  test('bindings that hang do not keep another pod from being bound', async () => {
    const { cluster, pass } = await slowCluster(/POST .*\/p-\d+\/binding$/, 60_000);
    await pass(15_000);
    for (const name of names) await cluster.api.create(PODS, { metadata: { name }, spec: podSpec });
    await pass(2_000);
    const spec = { ...podSpec, priorityClassName: 'system-cluster-critical' };
    await cluster.api.create(PODS, { metadata: { name: 'urgent' }, spec });
    // The pass that runs the scheduler again may first wait for a commit.
    await pass(COUNTED_MS + COMMIT_MS + 1_000);
    expect((await cluster.find(`${PODS}/urgent`)).spec.nodeName).toBe('n');
  });

  test('pods that were left for later are bound although the request for that run fails', async () => {
    const { cluster, state, pass } = await slowCluster(/POST .*\/binding$/, 600);
    await pass(15_000);
    // The bindings end before the run does.
    using _ = vi
      .spyOn(Progress.prototype, 'save')
      .mockImplementationOnce(() => new Promise((end) => setTimeout(end, 300)));
    state.rejectsNewWork = true;
    for (const name of names) await cluster.api.create(PODS, { metadata: { name }, spec: podSpec });
    await pass(2_000);
    Object.assign(state, { rejectsNewWork: false, isSlow: false });
    await pass(COUNTED_MS + 2_000);
    expect((await items(cluster, PODS)).map(({ spec }) => spec.nodeName)).toEqual(names.map(() => 'n'));
  });

  test('CronJobs that are due together meet their starting deadlines', async () => {
    const { cluster, pass } = await slowCluster(/POST .*\/jobs$/);
    const dueAt = new Date(Math.ceil((Date.now() + 15_000) / 60_000) * 60_000);
    const spec = {
      schedule: `${dueAt.getUTCMinutes()} * * * *`,
      startingDeadlineSeconds: 15,
      jobTemplate: { spec: { suspend: true, template: { spec: { ...podSpec, restartPolicy: 'Never' } } } },
    };
    for (const name of names) await cluster.api.create(`${BATCH}/cronjobs`, { metadata: { name }, spec });
    await pass(dueAt.getTime() - Date.now() + 20_000);
    expect(await items(cluster, `${BATCH}/jobs`)).toHaveLength(COUNT);
  });

  test('Jobs whose pods succeed in time complete, although they are seen after their deadlines', async () => {
    const { cluster, state, pass } = await slowCluster(/(PUT|PATCH) .*\/jobs\/.*\/status$/);
    const spec = jobSpec({ activeDeadlineSeconds: 15 });
    state.isSlow = false;
    for (const name of names) await cluster.api.create(JOBS, { metadata: { name }, spec });
    await pass(2_000);
    state.isSlow = true;
    await pass(7_000);
    for (const { metadata } of await items(cluster, PODS)) await exit(cluster, metadata.name);
    await pass(7_000);
    const count = async (type: string) =>
      (await items(cluster, JOBS)).filter(({ status }) => status.conditions?.at(-1).type === type).length;
    expect(await count('SuccessCriteriaMet')).toBeLessThan(COUNT / 2);
    state.isSlow = false;
    await pass(5_000);
    expect(await count('Complete')).toBe(COUNT);
  });

  test('the pods of lost nodes are collected a few at a time, and all once it is over', async () => {
    const { cluster, state, pass } = await slowCluster(/PATCH .*\/pods\/.*\/status$/);
    const lost = ['a', 'b', 'c', 'd', 'e'];
    for (const node of lost) await createNode(cluster, node);
    for (const [i, name] of names.entries())
      await cluster.api.create(PODS, { metadata: { name }, spec: { ...podSpec, nodeName: lost[i % lost.length]! } });
    for (const node of lost) await cluster.api.delete(`${NODES}/${node}`, {});
    await pass(44_000);
    expect(state.peak).toBeGreaterThan(1);
    expect(state.peak).toBeLessThanOrEqual(9);
    state.isSlow = false;
    await pass(6_000);
    expect(await items(cluster, PODS)).toEqual([]);
  });
});
