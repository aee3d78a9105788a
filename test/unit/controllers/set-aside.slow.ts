import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Attempts } from '../../../durable-objects/control-loops/attempts.ts';
import { StoredState } from '../../../durable-objects/control-loops/stored-state.ts';
import { TrialQueue } from '../../../durable-objects/control-loops/trial-queue.ts';
import { phaseOf } from '../../../src/apiserver/tenants/conditions.ts';
import { updateStatus } from '../../../src/management/lifecycle/status.ts';
import { CLUSTERS } from '../management/lifecycle/support.ts';
import { Host, type HostedLoops } from './hosted.ts';
import { PODS } from './objects.ts';
import { APPS, template } from './workloads/support.ts';

const HOUR = 3_600_000;
const WORKLOADS = { settings: { workloadControllers: true } };
let host: Host;

beforeEach(async () => {
  vi.spyOn(console, 'error').mockImplementation(() => undefined);
  host = await Host.start();
});
afterEach(() => vi.useRealTimers());

const replicaSet = (loops: HostedLoops, name: string, replicas = 1): Promise<unknown> =>
  loops.api.create(`${APPS}/replicasets`, {
    metadata: { name },
    spec: { replicas, selector: { matchLabels: { name } }, template: template({ name }) },
  });

const createsBadPod = (action: string): boolean => action.startsWith(`POST ${PODS}`) && action.includes('"bad');

async function suspendAndResume(name: string, loops: HostedLoops): Promise<void> {
  await host.update(name, { suspended: true });
  await host.update(name, { suspended: false });
  await loops.run(HOUR);
}

test('an item that hangs three times is set aside, and comes back when it changes, on resume and on deletion', async () => {
  const loops = await host.create('one', WORKLOADS);
  loops.hangsAt = createsBadPod;
  for (const name of ['a', 'bad', 'c']) await replicaSet(loops, name);
  await loops.run(HOUR);
  expect([loops.counts.crashes, await loops.count(PODS), await loops.outbox(), loops.alarm]).toEqual([
    3,
    2,
    [],
    undefined,
  ]);
  expect(await host.condition('one', 'WorkSetAside')).toMatchObject({
    status: 'True',
    message: expect.stringContaining('never finished: replicaset "default/bad". To try again'),
  });
  expect(phaseOf(await host.management.get('one'))).toBe('Degraded');

  // A pod that it would adopt wakes it, but is no change of the object.
  await loops.api.create(PODS, { metadata: { name: 'orphan', labels: { name: 'bad' } }, spec: template().spec });
  await loops.run(48 * HOUR);
  expect([loops.counts.crashes, await loops.outbox()]).toEqual([3, []]);

  await loops.api.mergePatch(`${APPS}/replicasets/bad`, { spec: { replicas: 2 } });
  await loops.run(HOUR);
  expect(loops.counts.crashes).toBe(4);
  await suspendAndResume('one', loops);
  expect([loops.counts.crashes, (await host.condition('one', 'WorkSetAside'))?.status]).toEqual([5, 'True']);

  await loops.api.delete(`${APPS}/replicasets/bad`, {});
  expect(await loops.outbox()).not.toEqual([]);
  await loops.run(HOUR);
  expect([loops.counts.crashes, (await host.condition('one', 'WorkSetAside'))?.status]).toEqual([5, 'False']);
});

test("an item whose calls exceed the limits of the cluster's own isolate is set aside too", async () => {
  const loops = await host.create('isolated', WORKLOADS);
  let calls = 0;
  loops.exceedsLimitAt = (action) => createsBadPod(action) && ++calls > 0;
  for (const name of ['a', 'bad']) await replicaSet(loops, name);
  await loops.run(HOUR);
  expect([calls, await loops.count(PODS), await loops.outbox(), loops.alarm]).toEqual([3, 1, [], undefined]);
  expect((await host.condition('isolated', 'WorkSetAside'))?.message).toContain('replicaset "default/bad"');
});

test('many bad items stop all of the loops, until the cluster is resumed', async () => {
  const loops = await host.create('many', WORKLOADS);
  loops.hangsAt = createsBadPod;
  for (let i = 0; i < 6; i++) await replicaSet(loops, `bad-${i}`);
  await loops.run(HOUR);
  await loops.run(72 * HOUR);
  await loops.run();
  expect([loops.counts.crashes, loops.alarm]).toEqual([7, undefined]);
  expect(await host.condition('many', 'WorkSetAside')).toMatchObject({ status: 'True', reason: 'ControllersStopped' });
  loops.hangsAt = () => false;
  await suspendAndResume('many', loops);
  expect([await loops.count(PODS), (await host.condition('many', 'WorkSetAside'))?.status]).toEqual([6, 'False']);
});

test('work that hangs only at every other attempt cannot do so without end', async () => {
  const loops = await host.create('fickle', WORKLOADS);
  let attempts = 0;
  loops.hangsAt = (action) => createsBadPod(action) && attempts++ % 2 === 0;
  const jobTemplate = { spec: { template: template({}, { restartPolicy: 'Never' }) } };
  await loops.api.create('/apis/batch/v1/namespaces/default/cronjobs', {
    metadata: { name: 'bad' },
    spec: { schedule: '*/5 * * * *', jobTemplate },
  });
  await loops.run(72 * HOUR);
  expect([loops.counts.crashes, loops.alarm]).toEqual([11, undefined]);
});

test('loading that hangs stops the loops', async () => {
  const loops = await host.create('load', WORKLOADS);
  loops.hangsAt = (action) => action === 'load';
  await replicaSet(loops, 'web');
  for (let start = 0; start < 6; start++) await loops.run(HOUR);
  expect([loops.counts.crashes, loops.alarm]).toEqual([3, undefined]);
  expect((await host.condition('load', 'WorkSetAside'))?.message).toContain('loading the policy and settings');
  loops.hangsAt = () => false;
  await suspendAndResume('load', loops);
  expect(await loops.count(PODS)).toBe(1);
});

test('restarts in the middle of healthy work set nothing aside, and a healthy run writes three rows', async () => {
  const loops = await host.create('restarted', WORKLOADS);
  for (let day = 0; day < 8; day++) {
    let restarts = 2;
    loops.hangsAt = (action) => action.startsWith(`POST ${PODS}`) && restarts-- > 0;
    await replicaSet(loops, `web-${day}`);
    await loops.run(25 * HOUR);
  }
  expect([loops.counts.crashes, await loops.count(PODS)]).toEqual([16, 8]);
  expect(await host.condition('restarted', 'WorkSetAside')).toBeUndefined();
  for (let i = 0; i < 20; i++) await loops.api.create('/api/v1/namespaces', { metadata: { name: `n${i}` } });
  await loops.run();
  const { rows } = loops.counts;
  for (let i = 20; i < 40; i++) await loops.api.create('/api/v1/namespaces', { metadata: { name: `n${i}` } });
  await loops.run();
  expect(loops.counts.rows - rows).toBe(3);
});

test('a suspended cluster sets no alarm and writes nothing, and continues when it is resumed', async () => {
  const loops = await host.create('asleep', WORKLOADS);
  const jobs = '/apis/batch/v1/namespaces/default/jobs';
  await loops.api.create('/apis/batch/v1/namespaces/default/cronjobs', {
    metadata: { name: 'tick' },
    spec: { schedule: '* * * * *', jobTemplate: { spec: { template: template({}, { restartPolicy: 'Never' }) } } },
  });
  await loops.run(60_000);
  await host.update('asleep', { suspended: true });
  await loops.pass(120_000);
  const { writes, alarms } = loops.counts;
  await loops.run(HOUR);
  expect([loops.counts.writes, loops.counts.alarms, loops.alarm]).toEqual([writes, alarms, undefined]);
  await host.update('asleep', { suspended: false });
  const before = await loops.count(jobs);
  await loops.run(60_000);
  expect(await loops.count(jobs)).toBeGreaterThan(before);
});

test('a cluster whose reconciliation hangs is set aside, and can still be deleted', async () => {
  const stuck = await host.create('stuck', {});
  await host.create('neighbor', {});
  const { management, system } = host;
  const { uid } = (await management.deployment.find('stuck'))!.ref;
  management.deployment.storage.intercept = (of) => (of === uid ? stuck.crash() : undefined);
  await management.call('PATCH', `${CLUSTERS}/stuck`, { spec: { limits: { watches: 5 } } });
  await system.run(HOUR);
  await host.update('neighbor', { limits: { watches: 5 } });
  expect([stuck.counts.crashes, system.alarm]).toEqual([3, undefined]);
  expect(await host.condition('stuck', 'Reconciled')).toMatchObject({
    message: expect.stringContaining('never finished'),
  });
  expect(await host.condition('neighbor', 'Reconciled')).toMatchObject({ status: 'True', observedGeneration: 2 });
  management.deployment.storage.intercept = undefined;
  const stale = await management.get('neighbor');
  for (const type of ['A', 'B'])
    await updateStatus(management.deployment, stale, {}, [{ type, status: 'True', reason: 'Test', message: '' }]);
  expect((await host.condition('neighbor', 'A'))?.status).toBe('True');
  const purge = vi.spyOn(management.deployment, 'purge');
  await management.call('DELETE', `${CLUSTERS}/stuck`);
  await system.run(HOUR);
  expect([purge.mock.calls.length, (await management.get('stuck')).code]).toEqual([1, 404]);
});

test('a final trial has the isolate to itself', async () => {
  const queue = new TrialQueue();
  const log: string[] = [];
  const run = (name: string, owner: object, final: boolean): Promise<unknown> =>
    queue.run({ owner, final }, async () => {
      log.push(name);
      await new Promise((resolve) => setTimeout(resolve, 1));
      log.push(`/${name}`);
    });
  await Promise.all([run('a', {}, false), run('b', {}, false), run('c', {}, true), run('d', {}, false)]);
  expect(log).toEqual(['a', 'b', '/a', '/b', 'c', '/c', 'd', '/d']);
});

test('work that was waiting, not computing, survives more restarts', async () => {
  vi.useFakeTimers();
  const disk = new Map<string, string>();
  const storage = { get: async (key: string) => disk.get(key), put: disk.set.bind(disk), sync: async () => undefined };
  let starts = 0;
  for (; ; starts++) {
    const attempts = new Attempts(await StoredState.open(storage as never), new TrialQueue(), Date.now);
    if (attempts.isHopeless('slow')) break;
    void attempts.run('slow', () => new Promise(() => undefined));
    await vi.advanceTimersByTimeAsync(5_000);
  }
  expect(starts).toBe(7);
});
