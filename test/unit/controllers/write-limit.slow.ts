import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { ControllerClient } from '../../../src/controllers/runtime/client.ts';
import { burstOf, tooManyPods } from '../../../src/controllers/workloads/pods.ts';
import { planStatefulSet } from '../../../src/controllers/workloads/sets/stateful-plan.ts';
import type { JsonObject } from '../../../src/machinery/api/object.ts';
import { finished } from '../../support/sliced.ts';
import { Host, type HostedLoops } from './hosted.ts';
import { PODS } from './objects.ts';
import { APPS, BATCH, template } from './workloads/support.ts';

const HOUR = 3_600_000;
const HUGE = 2_000_000_000;
const TASK = template({}, { restartPolicy: 'Never' });
/** At this rate the burst is 240 writes, and a batch of 50 comes every two and a half hours. */
const RATE = 20;
let host: Host;

beforeAll(async () => {
  vi.spyOn(console, 'error').mockImplementation(() => undefined);
  host = await Host.start();
});
afterAll(() => vi.useRealTimers());

const limited = (name: string, simulatedNodes = 1): Promise<HostedLoops> =>
  host.create(name, {
    settings: { workloadControllers: true, simulatedNodes },
    limits: { controllerWritesPerHour: RATE },
  });

const workload = (name: string, replicas: number, more: JsonObject = {}): JsonObject => ({
  metadata: { name },
  spec: { replicas, selector: { matchLabels: { name } }, template: template({ name }), ...more },
});

const cronJob = (loops: HostedLoops, name: string): Promise<unknown> =>
  loops.api.create(`${BATCH}/cronjobs`, {
    metadata: { name },
    spec: { schedule: '@every 1s', successfulJobsHistoryLimit: 0, jobTemplate: { spec: { template: TASK } } },
  });

const throttled = async (name: string): Promise<string | undefined> =>
  (await host.condition(name, 'ControllersThrottled'))?.status;

test.each([
  ['cronjobs', (loops: HostedLoops) => Promise.all(Array.from({ length: 10 }, (_, i) => cronJob(loops, `c${i}`)))],
  ['deployment', (loops: HostedLoops) => loops.api.create(`${APPS}/deployments`, workload('web', HUGE))],
  [
    'statefulset',
    (loops: HostedLoops) =>
      loops.api.create(`${APPS}/statefulsets`, workload('db', HUGE, { podManagementPolicy: 'Parallel' })),
  ],
  [
    'job',
    (loops: HostedLoops) =>
      loops.api.create(`${BATCH}/jobs`, {
        metadata: { name: 'all' },
        spec: { completions: HUGE, parallelism: HUGE, template: TASK },
      }),
  ],
])('%s without end: the writes stay within the limit, and the loops sleep between batches', async (name, create) => {
  const loops = await limited(name, name === 'cronjobs' ? 1 : 0);
  await create(loops);
  await loops.run(HOUR);
  expect(loops.counts.writes).toBeLessThan(400);
  expect(await host.condition(name, 'ControllersThrottled')).toMatchObject({
    status: 'True',
    message: expect.stringContaining('spec.limits.controllerWritesPerHour (20)'),
  });
  const before = { ...loops.counts };
  // Neither a restart nor a change of settings refills the budget.
  loops.evict();
  await host.update(name, { settings: { skipSimulatedWebhooks: true } });
  await loops.run(10 * HOUR);
  const writes = loops.counts.writes - before.writes;
  expect(writes).toBeGreaterThan(0);
  expect(writes).toBeLessThan(10 * RATE * 1.25 + 50);
  expect(loops.counts.alarms - before.alarms).toBeLessThan(name === 'cronjobs' ? 60 : 20);
  expect(await throttled(name)).toBe('True');
});

test('a loop that only reads is bounded too', async () => {
  const loops = await limited('reader', 0);
  await loops.api.create('/api/v1/namespaces', { metadata: { name: 'stuck' } });
  await loops.api.create('/api/v1/namespaces/stuck/configmaps', { metadata: { name: 'c', finalizers: ['a.b/c'] } });
  await loops.api.delete('/api/v1/namespaces/stuck', {});
  // Each edit has the namespace's content read again.
  for (let edits = 0; edits < 120; edits++) {
    await loops.api.mergePatch('/api/v1/namespaces/stuck', { metadata: { labels: { edits: `${edits}` } } });
    await loops.run(2_000);
  }
  const { passes } = loops.counts;
  await loops.run(HOUR);
  // The notification may be for a failover, so the outbox is read.
  expect([loops.counts.passes, await throttled('reader')]).toEqual([passes + 1, 'True']);
});

test('a spent budget still deletes and issues tokens, and a higher limit applies at once', async () => {
  const loops = await limited('spent');
  await loops.api.create('/api/v1/namespaces', { metadata: { name: 'old' } });
  await loops.run();
  await loops.api.create('/apis/apps/v1/namespaces/old/deployments', workload('web', 2));
  await loops.api.create('/apis/batch/v1/namespaces/old/jobs', {
    metadata: { name: 'long' },
    spec: { template: { ...TASK, metadata: { annotations: { 'gunwale.dev/simulate': 'run' } } } },
  });
  await loops.run();
  await cronJob(loops, 'busy');
  await loops.run(HOUR / 2);
  expect(await throttled('spent')).toBe('True');

  await loops.api.create(`${APPS}/deployments`, workload('waits', 60));
  await loops.api.delete('/api/v1/namespaces/old', {});
  await loops.api.create('/api/v1/namespaces/default/secrets', {
    metadata: { name: 'token', annotations: { 'kubernetes.io/service-account.name': 'default' } },
    type: 'kubernetes.io/service-account-token',
  });
  await loops.run(60_000);
  expect(await loops.find('/api/v1/namespaces/old')).toBeUndefined();
  expect((await loops.find('/api/v1/namespaces/default/secrets/token')).data).toHaveProperty('token');
  expect(await loops.count(`${PODS}?labelSelector=name=waits`)).toBeLessThan(60);

  await loops.api.delete(`${BATCH}/cronjobs/busy`, {});
  await host.update('spent', { limits: { controllerWritesPerHour: 5_000 } });
  await loops.pass(1_000);
  expect([await loops.count(`${PODS}?labelSelector=name=waits`), await throttled('spent')]).toEqual([60, 'False']);
});

test('an item that waits for a distant time wakes nothing before', async () => {
  const loops = await host.create('yearly', { settings: { workloadControllers: true } });
  await loops.api.create(`${BATCH}/cronjobs`, {
    metadata: { name: 'rare' },
    spec: { schedule: '@every 8760h', jobTemplate: { spec: { template: TASK } } },
  });
  await loops.run();
  const { passes } = loops.counts;
  await loops.pass(HOUR);
  expect(loops.counts.passes).toBe(passes);
});

test('a lease that nobody renews causes no heartbeats, and a distant deadline sets a valid alarm', async () => {
  const loops = await host.create('lease', { settings: { simulatedNodes: 2 } });
  await loops.api.create(`${BATCH}/jobs`, {
    metadata: { name: 'patient' },
    spec: { activeDeadlineSeconds: 9e15, parallelism: 0, template: TASK },
  });
  await loops.run(60_000);
  await loops.api.create('/apis/coordination.k8s.io/v1/namespaces/kube-system/leases', {
    metadata: { name: 'kube-controller-manager' },
    spec: { holderIdentity: 'x', leaseDurationSeconds: HUGE, renewTime: new Date().toISOString().replace('Z', '000Z') },
  });
  await loops.run(180_000);
  const { writes } = loops.counts;
  await loops.pass(HOUR);
  expect(loops.counts.writes).toBe(writes);
});

test('the simulated nodes follow their limit', async () => {
  const loops = await host.create('nodes', { settings: { simulatedNodes: 3 } });
  await host.update('nodes', { limits: { simulatedNodes: 1 } });
  await loops.run();
  expect(await loops.count('/api/v1/nodes')).toBe(1);
});

test('a workload that a quota rejects is retried rarely', async () => {
  const loops = await host.create('quota', { settings: { workloadControllers: true } });
  await loops.api.create('/api/v1/namespaces/default/resourcequotas', {
    metadata: { name: 'few' },
    spec: { hard: { pods: '2' } },
  });
  await loops.run();
  await loops.api.create(`${APPS}/deployments`, workload('web', HUGE));
  await loops.run(HOUR / 2);
  const { writes } = loops.counts;
  await loops.pass(HOUR);
  expect(await loops.count(PODS)).toBe(2);
  expect(loops.counts.writes - writes).toBeLessThan(20);
});

test('the Cluster controller works on when system has used up its limit', async () => {
  await host.update('system', { limits: { controllerWritesPerHour: 1 } });
  for (let i = 0; i < 230; i++) await host.system.api.create('/api/v1/namespaces', { metadata: { name: `n${i}` } });
  await host.system.run(60_000);
  await host.create('late', {});
  expect([await throttled('system'), (await host.condition('late', 'Ready'))?.status]).toEqual(['True', 'True']);
});

test('one run plans a bounded amount, whatever the workload asks for', () => {
  const volumeClaimTemplates = Array.from({ length: 500 }, (_, i) => ({ metadata: { name: `v${i}` } }));
  const set = workload('db', HUGE, { podManagementPolicy: 'Parallel', volumeClaimTemplates }) as never;
  const observed = { set, members: [], claims: new Map(), current: 'r', update: 'r', now: 0, features: {} };
  expect(finished(planStatefulSet(observed)).flatMap(({ required, pod }) => [...required, pod])).toHaveLength(2 * 501);
  expect(burstOf(workload('big', HUGE, { padding: 'x'.repeat(1 << 20) }) as never)).toBe(8);
  const refusal = (limits: object | undefined, pods: number): string | undefined =>
    tooManyPods(
      new ControllerClient({ config: { limits }, now: () => new Date() } as never, async () => undefined),
      'c',
      pods,
    )?.reason;
  const limits = { controllerWritesPerHour: 5_000 };
  expect([refusal(limits, 9_999), refusal(limits, 10_000), refusal(undefined, 10_000)]).toEqual([
    undefined,
    'FailedCreate',
    undefined,
  ]);
});
