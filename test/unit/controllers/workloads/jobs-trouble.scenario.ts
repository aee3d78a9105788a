/** Jobs when writes are rejected, slow or lost. The right values follow from kube-controller-manager 1.36.3. */
import { beforeEach, describe, expect, test } from 'vitest';
import { NOW, NS, PODS } from '../objects.ts';
import type { Call, Cluster } from '../support.ts';
import { activePods, exit, failOnLoopErrors, JOBS, jobSpec, recordsListed, timeOut } from './batch-support.ts';
import { setReady, workloadCluster } from './support.ts';

const JOB = `${JOBS}/pi`;
const INDEXED = { completionMode: 'Indexed' };

let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster();
});
failOnLoopErrors();

const settled = (write: Promise<unknown>) => write.then(() => cluster.settle());
const create = (spec: object, name = 'pi') =>
  settled(cluster.api.create(JOBS, { metadata: { name }, spec: jobSpec(spec) }));
const edit = (spec: object) => settled(cluster.api.mergePatch(JOB, { spec: { ...spec } }));
const status = async () => (await cluster.find(JOB)).status;
const active = async (): Promise<string[]> => (await activePods(cluster)).map((pod) => pod.metadata.name);
const reasons = async () =>
  ((await status()).conditions ?? []).map((c: Record<string, string>) => `${c.type} ${c.reason}`);
const reject = (method: string, path: string) => {
  cluster.intercept = (call: Call) => (call.method === method && call.path === path ? 'protected' : undefined);
};
const recover = () => {
  cluster.intercept = undefined;
  return cluster.idle(120_000);
};

describe('past the deadline', () => {
  const FAILED = ['FailureTarget DeadlineExceeded', 'Failed DeadlineExceeded'];
  let first: string;
  beforeEach(async () => {
    await create({ parallelism: 3, activeDeadlineSeconds: 30, backoffLimit: 0 });
    first = (await active())[0]!;
  });

  test('a pod that cannot be updated is deleted, and an event says why it stays', async () => {
    reject('PATCH', `${PODS}/${first}`);
    await cluster.pass(30_000);
    expect([await active(), await cluster.names(PODS), await reasons()]).toEqual([[], [first], [FAILED[0]]]);
    expect(await cluster.events()).toContain(
      `FailedUpdate: Error removing the tracking finalizer of pod ${first}: protected`,
    );
    await recover();
    expect([await reasons(), (await status()).failed]).toEqual([FAILED, 3]);
  });

  test('a pod that cannot be deleted keeps no other alive, and delays the condition', async () => {
    reject('DELETE', `${PODS}/${first}`);
    await cluster.pass(31_000);
    expect([await active(), await reasons(), (await status()).active]).toEqual([[first], [], 1]);
    expect(await cluster.events()).toContain('FailedDelete: Error deleting: protected');
    await recover();
    expect([await reasons(), (await status()).failed, cluster.notes]).toEqual([FAILED, 3, []]);
  });

  test('a slow deletion keeps no other pod alive', async () => {
    const webhook = Promise.withResolvers<void>();
    cluster.intercept = ({ method, path }) =>
      method === 'DELETE' && path.endsWith(first) ? webhook.promise : undefined;
    await cluster.pass(30_000);
    await expect.poll(active).toEqual([first]);
    webhook.resolve();
    await expect.poll(() => cluster.pass(1_000).then(reasons), { timeout: 30_000 }).toEqual(FAILED);
  });

  test('pods are deleted although the status cannot be written, and are not taken for the cause', async () => {
    reject('PUT', `${JOB}/status`);
    await cluster.pass(30_000);
    expect(await active()).toEqual([]);
    expect(await cluster.events()).toContain('FailedUpdate: Error updating status: protected');
    cluster.evict();
    await recover();
    expect([await reasons(), (await status()).failed]).toEqual([FAILED, 3]);
  });
});

test.each([
  ['PATCH', 'Error removing the tracking finalizer'],
  ['DELETE', 'Error deleting'],
])('a rejected %s of one pod leaves only that one in a suspended Job', async (method, message) => {
  await create({ parallelism: 3 });
  const [first] = await active();
  reject(method, `${PODS}/${first}`);
  await edit({ suspend: true });
  expect([await cluster.names(PODS), await reasons()]).toEqual([[first], ['Suspended JobSuspended']]);
  expect((await cluster.events()).join()).toContain(message);
  await recover();
  expect([await cluster.names(PODS), (await status()).failed]).toEqual([[], undefined]);
});

test('a scale-down keeps the pod that has been ready longest, whatever its deletion cost', async () => {
  await create({ parallelism: 2 });
  const [older, younger] = await active();
  const annotations = { 'controller.kubernetes.io/pod-deletion-cost': '-1' };
  await cluster.api.mergePatch(`${PODS}/${older}`, { metadata: { annotations } });
  for (const name of [older!, younger!]) await settled(setReady(cluster, name)).then(() => cluster.pass(1_000));
  await edit({ parallelism: 1 });
  expect(await active()).toEqual([older]);
});

test('a rejected index does not stop the others', async () => {
  cluster.intercept = ({ method, path, body }) =>
    method === 'POST' && path === PODS && body.includes('"pi-0-"') ? 'not this one' : undefined;
  await create({ ...INDEXED, completions: 4, parallelism: 4 });
  expect((await active()).map((name) => name.slice(0, 4))).toEqual(['pi-1', 'pi-2', 'pi-3']);
});

test('a pod that keeps its finalizer does not keep those of a deleted Job', async () => {
  await create({ parallelism: 3 });
  const [first] = await active();
  reject('PATCH', `${PODS}/${first}`);
  await settled(cluster.api.delete(JOB, { propagationPolicy: 'Background' }));
  await cluster.pass(1_000);
  expect(await cluster.names(PODS)).toEqual([first]);
  await recover();
  expect(await cluster.names(PODS)).toEqual([]);
});

test('a Job grows within a minute after its quota does', async () => {
  const quotas = `${NS}/resourcequotas`;
  await settled(cluster.api.create(quotas, { metadata: { name: 'q' }, spec: { hard: { pods: '12' } } }));
  await create({ parallelism: 14 });
  for (const name of await active()) await settled(setReady(cluster, name)).then(() => cluster.pass(20_000));
  expect(await status()).toMatchObject({ active: 12, ready: 12 });
  await settled(cluster.api.mergePatch(`${quotas}/q`, { spec: { hard: { pods: '14' } } }));
  await cluster.pass(60_000);
  expect(await active()).toHaveLength(14);
});

describe('the delay after a failure', () => {
  async function expectPodAfter(seconds: number) {
    cluster.evict();
    await cluster.pass(seconds * 1000 - 1);
    expect(await active()).toEqual([]);
    await cluster.pass(1);
    expect(await active()).toHaveLength(1);
  }
  const evict = async () => settled(cluster.api.delete(`${PODS}/${(await active())[0]}`, NOW));

  test('grows with deleted pods, and ends with the Job', async () => {
    await create({ backoffLimit: 4 });
    for (const seconds of [10, 20, 40]) {
      await evict();
      expect(await cluster.names(PODS)).toEqual([]);
      await expectPodAfter(seconds);
    }
    await settled(exit(cluster, (await active())[0]!));
    expect([await status(), cluster.notes]).toMatchObject([{ succeeded: 1, failed: 3 }, []]);
  });

  test('counts a failure once while the status cannot be written', async () => {
    await create({});
    reject('PUT', `${JOB}/status`);
    await evict();
    await expectPodAfter(10);
    await settled(cluster.api.delete(JOB, { propagationPolicy: 'Background' }));
    await recover();
    expect(cluster.notes).toEqual([]);
  });

  test('follows from the existing pods when it is not remembered', async () => {
    await create({});
    await settled(exit(cluster, (await active())[0]!, 1));
    await expectPodAfter(10);
    await settled(exit(cluster, (await active())[0]!, 1));
    expect(cluster.notes.filter((key) => !key.startsWith('health '))).toEqual(['job default/pi']);
    cluster.loseNotes();
    await settled(cluster.api.mergePatch(JOB, { metadata: { labels: { a: 'b' } } }));
    await expectPodAfter(20);
  });
});

test.each([{}, INDEXED])('no pod runs or counts twice if every write takes effect and times out: %j', async (mode) => {
  timeOut(cluster, ({ url }) => !url.includes('/events'));
  await create({ ...mode, completions: 3, parallelism: 2 });
  for (const code of [0, 1, 0, 0]) {
    await cluster.pass(60_000);
    expect((await active()).length).toBeLessThanOrEqual(2);
    await settled(exit(cluster, (await active())[0]!, code));
    cluster.outage(1_000);
  }
  await cluster.idle(120_000);
  expect(await status()).toMatchObject({ succeeded: 3, failed: 1, completionTime: expect.any(String) });
  expect([await cluster.names(PODS), cluster.notes]).toMatchObject([{ length: 4 }, []]);
});

test('a step lists no more records after 40 completions than after 4', async () => {
  await create({ completions: 100, parallelism: 4 });
  const listed: number[] = [];
  for (const rounds of [1, 9]) {
    for (let i = 0; i < rounds; i++) {
      for (const name of await active()) await exit(cluster, name);
      await cluster.settle();
    }
    const [name] = await active();
    listed.push(await recordsListed(cluster, () => settled(exit(cluster, name!))));
  }
  expect((await status()).succeeded).toBe(42);
  expect(listed[1]).toBeLessThanOrEqual(1.5 * listed[0]!);
});
