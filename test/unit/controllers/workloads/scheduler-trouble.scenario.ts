/** The scheduler when its writes are refused or slow. */
import { beforeEach, expect, test, vi } from 'vitest';
import { createPod, NODES, NOW, PODS } from '../objects.ts';
import type { Call, Cluster } from '../support.ts';
import { addNode, cpu, fateOf, schedule } from './scheduler-support.ts';
import { workloadCluster } from './support.ts';

const HIGH = { priorityClassName: 'system-cluster-critical' };
const WAIT = { timeout: 30_000 };

let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster({ nodeMonitorGracePeriodSeconds: 100_000 });
  await addNode(cluster, 'a');
});

const pod = (name: string) => cluster.find(`${PODS}/${name}`);
const isEvicted = async (name: string) => (await pod(name)).metadata.deletionTimestamp !== undefined;
const count = (path: string) => cluster.calls.splice(0).filter((call) => call.path === `${PODS}/${path}`).length;

const schedulerRests = () =>
  expect
    .poll(() => cluster.settle().then(() => cluster.work()), WAIT)
    .not.toContainEqual(expect.stringContaining('scheduler'));
/** Beside a stalled write, `settle` may return before the scheduler has run. */
const eventualFate = (name: string) => expect.poll(() => fateOf(cluster, name), WAIT);

function refuse(test: (call: Call) => boolean): void {
  cluster.intercept = (call) => (test(call) ? 'refused' : undefined);
}

/** Returns the function that ends the stall. */
function stall(path: string): () => void {
  const { promise, resolve } = Promise.withResolvers<void>();
  cluster.intercept = (call) => (call.path === `${PODS}/${path}` ? promise : undefined);
  return () => {
    cluster.intercept = undefined;
    resolve();
  };
}

test.each([
  ['its binding', /refused\/binding/],
  ['all its writes', /refused\//],
])('a pod releases its room at once if the API refuses %s', async (_, path) => {
  refuse((call) => path.test(call.path));
  await createPod(cluster, 'refused', cpu('3'));
  expect(await schedule(cluster, 'second', cpu('3'))).toBe('a');
  await cluster.api.delete(`${PODS}/refused`, NOW);
  await schedulerRests();
  expect(cluster.notes.filter((key) => key.startsWith('scheduler'))).toEqual([]);
});

test('a refused pod has its own backoff of 1 to 10 s, which survives hibernation and ends in rare retries', async () => {
  refuse(({ path }) => path.endsWith('refused/binding'));
  await schedule(cluster, 'refused');
  const attempts: number[] = [];
  for (let second = 0; second < 26; second++) {
    cluster.evict();
    if (second % 10 === 2) expect(await schedule(cluster, `other-${second}`)).toBe('a');
    if (count('refused/binding') > 0) attempts.push(second);
    await cluster.pass(1_000);
  }
  expect(attempts).toEqual([0, 1, 3, 7, 15, 25]);
  await cluster.pass(1_200_000);
  count('refused/binding');
  await cluster.pass(3_000_000);
  expect(count('refused/binding')).toBe(3);
});

test('a slow binding keeps its room and delays no later pod', async () => {
  const release = stall('slow/binding');
  await schedule(cluster, 'slow', cpu('3'));
  await createPod(cluster, 'small', cpu('1'));
  await eventualFate('small').toBe('a');
  await createPod(cluster, 'large', cpu('3'));
  await eventualFate('large').toContain('1 Insufficient cpu');
  await cluster.pass(25_000);
  expect(count('slow/binding')).toBe(1);
  release();
  await schedulerRests();
  expect(await fateOf(cluster, 'slow')).toBe('a');
});

test('a binding that is lost in a restart is made again', async () => {
  stall('slow/binding');
  await schedule(cluster, 'slow');
  await createPod(cluster, 'other');
  await eventualFate('other').toBe('a');
  cluster.intercept = undefined;
  cluster.evict();
  await cluster.pass(30_000);
  expect((await pod('slow')).spec.nodeName).toBe('a');
});

test("a slow status write delays neither other pods nor the pod's own binding", async () => {
  stall('slow/status');
  await schedule(cluster, 'slow', { nodeSelector: { disk: 'ssd' } });
  await createPod(cluster, 'other');
  await eventualFate('other').toBe('a');
  expect(count('slow/status')).toBe(1);
  await cluster.api.mergePatch(`${NODES}/a`, { metadata: { labels: { disk: 'ssd' } } });
  await eventualFate('slow').toBe('a');
});

test.each([
  ['is deleted', 'high/status', () => cluster.api.delete(`${PODS}/high`, NOW)],
  ['is deleted', 'victim/status', () => cluster.api.delete(`${PODS}/high`, NOW)],
  ['gets another node', 'victim/status', () => addNode(cluster, 'b')],
  ['gets room', 'victim/status', () => cluster.api.delete(`${PODS}/peer`, NOW)],
])('a victim stays if the preemptor %s during the write of %s', async (_, path, change) => {
  await createPod(cluster, 'victim', { nodeName: 'a', ...cpu('2') });
  await createPod(cluster, 'peer', { nodeName: 'a', ...HIGH, ...cpu('2') });
  const release = stall(path);
  await schedule(cluster, 'high', { ...HIGH, ...cpu('2') });
  await change();
  release();
  await schedulerRests();
  expect(await isEvicted('victim')).toBe(false);
});

test('a protected victim stops no other eviction and no other pod', async () => {
  for (const name of ['guarded', 'plain']) await createPod(cluster, name, { nodeName: 'a', ...cpu('2') });
  refuse(({ method, path }) => method === 'DELETE' && path.endsWith('/guarded'));
  await schedule(cluster, 'high', { ...HIGH, ...cpu('4') });
  expect([await isEvicted('guarded'), await isEvicted('plain')]).toEqual([false, true]);
  await cluster.api.delete(`${PODS}/plain`, NOW);
  expect(await schedule(cluster, 'other')).toBe('a');
  expect(count('guarded')).toBe(1);
  cluster.intercept = undefined;
  await cluster.pass(1_000);
  expect(await isEvicted('guarded')).toBe(true);
});

test('a step reads only the pods that changed, also beside an unschedulable pod', async () => {
  for (let i = 0; i < 30; i++) await createPod(cluster, `old-${i}`, { nodeName: 'a' });
  await schedule(cluster, 'unschedulable', cpu('9'));
  await schedule(cluster, 'first');
  const list = vi.spyOn(cluster.keyspace, 'list');
  expect(await schedule(cluster, 'second')).toBe('a');
  await cluster.api.delete(`${PODS}/first`, NOW);
  await cluster.settle();
  const pages = await Promise.all(list.mock.results.map(({ value }) => value));
  const keys: string[] = pages.flatMap(({ records }) => records.map(({ key }: { key: string }) => key));
  expect(keys).toContain('/registry/pods/default/second');
  expect(keys.filter((key) => /old-|unschedulable|minions/.test(key))).toEqual([]);
});
