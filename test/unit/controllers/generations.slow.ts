import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { loopConnection } from '../../../src/deployment/objects.ts';
import { enqueue, WAKE_LOOPS } from '../../../src/protocol/services/controller-work.ts';
import { ReplacedError } from '../../../src/protocol/services/loops-generation.ts';
import { Host, type HostedLoops } from './hosted.ts';
import { NS, PODS } from './objects.ts';
import { APPS, template } from './workloads/support.ts';

const settings = { workloadControllers: true };

let host: Host;
beforeEach(async () => {
  host = await Host.start();
  vi.spyOn(console, 'error').mockReturnValue();
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

const replicate = ({ api }: HostedLoops, replicas: number) =>
  api.create(`${APPS}/replicasets`, {
    metadata: { name: 'web' },
    spec: { replicas, selector: { matchLabels: { app: 'web' } }, template: template() },
  });

test('a replaced object writes neither through the API nor to the keyspace', async () => {
  const first = await host.create('a', {});
  const { deployment } = host.management;
  const connection = loopConnection(deployment, (await deployment.find('a'))!.ref.uid);
  await connection.outbox.work(1);
  await host.replaceLoops('a', 1);
  await expect(first.api.create(`${NS}/secrets`, { metadata: { name: 'late' } })).rejects.toThrow('generation 1');
  await expect(connection.keyspace.propose({ conditions: [], operations: [enqueue(WAKE_LOOPS)] })).rejects.toThrow(
    ReplacedError,
  );
});

test('a replaced object erases itself, and passes a notification on', async () => {
  const first = await host.create('a', { settings });
  await replicate(first, 2);
  const second = await host.replaceLoops('a', 1);
  const { writes } = first.counts;
  await first.run();
  expect([first.counts.writes, first.storedKeys, first.alarm]).toEqual([writes, [], undefined]);
  await expect.poll(() => second.count(PODS)).toBe(2);
});

test('a replaced object of system starts no run', async () => {
  await host.create('a', {});
  const second = await host.replaceLoops('system', 1);
  const notified = vi.spyOn(second, 'fetch').mockResolvedValue(new Response());
  await host.update('a', { limits: { watches: 5 } });
  expect(await host.condition('a', 'Reconciled')).toMatchObject({ observedGeneration: 1 });
  notified.mockRestore();
  await second.run();
  expect(await host.condition('a', 'Reconciled')).toMatchObject({ observedGeneration: 2 });
});

test('an object with damaged storage asks for its replacement once, and fails the next notification', async () => {
  const loops = await host.create('a', { settings });
  const reminded = vi.spyOn(loops.succession, 'remindLeader').mockResolvedValue();
  await replicate(loops, 2);
  loops.isCorrupt = true;
  await loops.run(2_000);
  expect(reminded).toHaveBeenCalledOnce();
  expect((await loops.fetch('http://loops/poke')).ok).toBe(false);
});

test('failovers refill no allowance, and a successor clears the condition', async () => {
  let loops = await host.create('a', { settings, limits: { controllerWritesPerHour: 30 } });
  await replicate(loops, 2_000);
  await loops.run(60_000);
  const pods = await loops.count(PODS);
  expect(pods).toBeGreaterThan(50);
  for (const number of [1, 2, 3]) {
    loops = await host.replaceLoops('a', number);
    await loops.run(60_000);
  }
  expect(await loops.count(PODS)).toBe(pods);
  expect(await host.condition('a', 'ControllersThrottled')).toMatchObject({ status: 'True' });
  await loops.api.mergePatch(`${APPS}/replicasets/web`, { spec: { replicas: pods } });
  await host.update('a', { limits: { controllerWritesPerHour: 30_000 } });
  await loops.run(60_000);
  expect(await host.condition('a', 'ControllersThrottled')).toMatchObject({ status: 'False' });
});

const DAY_MS = 86_400_000;

test('after a step back of the clock, the allowance refills at its rate', async () => {
  const loops = await host.create('a', { settings, limits: { controllerWritesPerHour: 300 } });
  await replicate(loops, 2_000);
  await loops.run(60_000);
  const pods = await loops.count(PODS);
  host.now -= DAY_MS;
  loops.evict();
  await loops.run(DAY_MS / 24);
  expect((await loops.count(PODS)) - pods).toSatisfy((more: number) => more > 10 && more <= 300);
});

test('after a step back of the clock, a namespace that was in its grace period is deleted', async () => {
  const loops = await host.create('a', {});
  const path = '/api/v1/namespaces/doomed';
  await loops.api.create('/api/v1/namespaces', { metadata: { name: 'doomed' } });
  await loops.api.delete(path, {});
  await loops.run();
  expect(await loops.find(path)).toBeDefined();
  host.now -= DAY_MS;
  loops.evict();
  await loops.run(60_000);
  expect(await loops.find(path)).toBeUndefined();
});
