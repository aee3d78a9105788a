import { beforeEach, describe, expect, test } from 'vitest';
import { IndexSet } from '../../../../src/controllers/workloads/batch/index-set.ts';
import { createPod, NOW, NS, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import {
  activePods,
  BOUND,
  crashAtEveryWrite,
  exit,
  failOnLoopErrors,
  JOBS,
  jobSpec,
  TRACKING,
} from './batch-support.ts';
import { items, lookAgain, setReady, template, workloadCluster } from './support.ts';

const JOB = `${JOBS}/pi`;
const INDEX = 'batch.kubernetes.io/job-completion-index';
const INDEXED = { completionMode: 'Indexed' };
const onCode = (action: string, code: number) => ({ action, onExitCodes: { operator: 'In', values: [code] } });

let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster();
});
failOnLoopErrors();

const submit = (spec: object, name = 'pi') =>
  cluster.api.create(JOBS, { kind: 'Job', metadata: { name }, spec: jobSpec(spec) });
const settled = async (write: Promise<unknown>) => write.then(() => cluster.settle());
const create = (spec: object = {}) => settled(submit(spec));
const edit = (spec: object) => settled(cluster.api.mergePatch(JOB, { spec: { ...spec } }));
const status = async () => (await cluster.find(JOB)).status;
const active = async (): Promise<string[]> => (await activePods(cluster)).map((pod) => pod.metadata.name);
const activeIndexes = async () => (await activePods(cluster)).map((pod) => pod.metadata.labels[INDEX]);
const conditions = async () =>
  ((await status()).conditions ?? []).map((c: Record<string, string>) => `${c.type}=${c.status} ${c.reason}`);
const failedWith = (reason: string) => [`FailureTarget=True ${reason}`, `Failed=True ${reason}`];

/** Ends the first active pod whose name starts so. */
const end = async (code = 0, prefix = '') =>
  settled(exit(cluster, (await active()).find((name) => name.startsWith(prefix))!, code));

async function expectPodAfter(seconds: number) {
  const before = (await active()).length;
  cluster.evict();
  await cluster.pass(seconds * 1000 - 1);
  expect(await active()).toHaveLength(before);
  await cluster.pass(1);
  expect(await active()).toHaveLength(before + 1);
}

test('a Job runs its completions, no more than its parallelism at a time, and then rests', async () => {
  await create({ completions: 3, parallelism: 2 });
  await settled(setReady(cluster, (await active())[0]!));
  const base = { startTime: '2026-11-29T12:00:00Z', terminating: 0, uncountedTerminatedPods: {} };
  expect(await status()).toEqual({ ...base, active: 2, ready: 1 });
  expect((await activePods(cluster))[0].metadata.finalizers).toEqual([TRACKING]);
  await cluster.idle(5000);
  for (const left of [2, 1, 0]) {
    await end();
    expect(await active()).toHaveLength(left);
  }
  const time = '2026-11-29T12:00:05Z';
  const reached = { reason: 'CompletionsReached', message: 'Reached expected number of succeeded pods' };
  expect(await status()).toEqual({
    ...base,
    ready: 0,
    succeeded: 3,
    completionTime: time,
    conditions: ['SuccessCriteriaMet', 'Complete'].map((type) => ({
      type,
      status: 'True',
      lastProbeTime: time,
      lastTransitionTime: time,
      ...reached,
    })),
  });
  expect(await cluster.events()).toContain('Completed: Job completed');
  const before = [await cluster.find(JOB), await items(cluster, PODS)];
  expect(JSON.stringify(before)).not.toContain(TRACKING);
  await lookAgain(cluster);
  await cluster.idle();
  expect([await cluster.find(JOB), await items(cluster, PODS)]).toEqual(before);
});

test('without completions, the first success ends replacements and the last pod ends the Job', async () => {
  await create({ parallelism: 2 });
  await end();
  expect([(await active()).length, await conditions()]).toEqual([1, []]);
  await end(1);
  expect(await status()).toMatchObject({ succeeded: 1, failed: 1, completionTime: expect.any(String) });
});

test('a Job of no completions completes, also while suspended', async () => {
  await create({ completions: 0, suspend: true });
  expect(await conditions()).toContain('Complete=True CompletionsReached');
});

test('delays double from 10 s, a success resets them, and the backoff limit fails the Job', async () => {
  await create({ completions: 2, backoffLimit: 4 });
  for (const seconds of [10, 20, 40]) {
    await end(1);
    await expectPodAfter(seconds);
  }
  await end();
  await cluster.pass(1000);
  await end(1);
  await expectPodAfter(10);
  await end(1);
  expect(await status()).toMatchObject({ succeeded: 1, failed: 5 });
  expect(await conditions()).toEqual(failedWith('BackoffLimitExceeded'));
  expect(await cluster.events()).toContain('BackoffLimitExceeded: Job has reached the specified backoff limit');
  await cluster.idle();
});

test('with restartPolicy OnFailure, restarts count towards the limit', async () => {
  await create({ backoffLimit: 2, template: template({}, { restartPolicy: 'OnFailure' }) });
  const [name] = await active();
  for (const restartCount of [1, 2]) {
    expect(await conditions()).toEqual([]);
    const containerStatuses = [{ name: 'c', image: 'i', imageID: '', ready: false, restartCount }];
    await settled(
      cluster.api.mergePatch(`${PODS}/${name}/status`, { status: { phase: 'Running', containerStatuses } }),
    );
  }
  expect(await conditions()).toEqual(failedWith('BackoffLimitExceeded'));
  expect([(await status()).failed, await cluster.names(PODS)]).toEqual([1, []]);
});

test('past its deadline a Job stops its pods, and fails once they have terminated', async () => {
  await create({ activeDeadlineSeconds: 30, ...BOUND });
  const [name] = await active();
  await cluster.pass(29_999);
  expect(await conditions()).toEqual([]);
  await cluster.pass(1);
  expect(await conditions()).toEqual(['FailureTarget=True DeadlineExceeded']);
  expect(await status()).toMatchObject({ terminating: 1, failed: 1 });
  await settled(exit(cluster, name!));
  expect(await conditions()).toEqual(failedWith('DeadlineExceeded'));
  expect((await status()).succeeded).toBeUndefined();
});

test('suspending and scaling down are no failures, and resuming restarts the deadline', async () => {
  await create({ parallelism: 3, completions: 3, activeDeadlineSeconds: 30 });
  await edit({ parallelism: 2 });
  expect(await cluster.names(PODS)).toHaveLength(2);
  await edit({ suspend: true });
  await cluster.idle(60_000);
  expect(await cluster.names(PODS)).toEqual([]);
  expect([(await status()).startTime, await conditions()]).toEqual([undefined, ['Suspended=True JobSuspended']]);
  await edit({ suspend: false });
  expect(await conditions()).toEqual(['Suspended=False JobResumed']);
  expect(await status()).toMatchObject({ active: 2, startTime: '2026-11-29T12:01:00Z' });
  expect((await status()).failed).toBeUndefined();
  expect(await cluster.events()).toEqual(expect.arrayContaining(['Suspended: Job suspended', 'Resumed: Job resumed']));
});

test.each([
  ['TerminatingOrFailed', 1],
  ['Failed', 0],
])('podReplacementPolicy %s runs %i pods beside a terminating one', async (podReplacementPolicy, count) => {
  await create({ podReplacementPolicy, ...BOUND });
  const [name] = await active();
  await settled(cluster.api.delete(`${PODS}/${name}`, {}));
  await cluster.pass(10_000);
  expect([(await active()).length, (await status()).terminating]).toEqual([count, 1]);
  await settled(exit(cluster, name!, 137));
  await cluster.pass(10_000);
  expect(await status()).toMatchObject({ active: 1, failed: 1, terminating: 0 });
});

test('a rejected pod is reported, and tried again', async () => {
  const spec = { restartPolicy: 'Never', serviceAccountName: 'late' };
  await create({ template: template({}, spec) });
  expect((await cluster.events()).join()).toMatch(/^FailedCreate: Error creating: .*"late" not found/);
  expect((await status()).active).toBeUndefined();
  await cluster.api.create(`${NS}/serviceaccounts`, { kind: 'ServiceAccount', metadata: { name: 'late' } });
  await cluster.idle(2000);
  expect((await status()).active).toBe(1);
});

test('a Job that is managed elsewhere is left alone', async () => {
  await create({ managedBy: 'example.com/other' });
  await cluster.idle();
  expect([await status(), await cluster.names(PODS)]).toEqual([{}, []]);
});

describe('podFailurePolicy', () => {
  const disrupted = { action: 'Ignore', onPodConditions: [{ type: 'DisruptionTarget' }] };
  const disruption = { conditions: [{ type: 'DisruptionTarget', status: 'True' }] };

  test('the first matching rule applies', async () => {
    const other = { action: 'FailJob', onExitCodes: { containerName: 'c', operator: 'NotIn', values: [1] } };
    await create({ podFailurePolicy: { rules: [disrupted, onCode('Count', 2), other] } });
    await settled(exit(cluster, (await active())[0]!, 3, disruption));
    await expectPodAfter(10);
    await end(2);
    await expectPodAfter(20);
    const [name] = await active();
    await end(3);
    expect(await conditions()).toEqual(failedWith('PodFailurePolicy'));
    const message = `Container c for pod default/${name} failed with exit code 3 matching FailJob rule at index 2`;
    expect(await status()).toMatchObject({ failed: 2, conditions: [{ message }, { message }] });
  });

  test('an ignored eviction still delays the next pod', async () => {
    await create({ backoffLimit: 0, podFailurePolicy: { rules: [disrupted] }, ...BOUND });
    const [name] = await active();
    await cluster.api.delete(`${PODS}/${name}`, NOW);
    await settled(exit(cluster, name!, 137, disruption));
    await expectPodAfter(10);
    expect(await cluster.names(PODS)).toEqual(await active());
  });
});

describe('Indexed', () => {
  test('each pod knows its index, and the status lists the completed ones', async () => {
    await create({ ...INDEXED, completions: 5, parallelism: 2 });
    expect((await activePods(cluster))[1]).toMatchObject({
      metadata: { generateName: 'pi-1-', labels: { [INDEX]: '1' }, annotations: { [INDEX]: '1' } },
      spec: {
        hostname: 'pi-1',
        containers: [
          {
            env: [
              { name: 'JOB_COMPLETION_INDEX', valueFrom: { fieldRef: { fieldPath: `metadata.labels['${INDEX}']` } } },
            ],
          },
        ],
      },
    });
    for (const index of [1, 2, 3]) await end(0, `pi-${index}`);
    expect(await status()).toMatchObject({ completedIndexes: '1-3', succeeded: 3 });
    expect(await activeIndexes()).toEqual(['0', '4']);
  });

  test('pods of a duplicate, missing or removed index are deleted', async () => {
    await create({ ...INDEXED, completions: 3, parallelism: 3 });
    await end(0, 'pi-2');
    const { name, labels, annotations } = (await activePods(cluster))[0].metadata;
    await setReady(cluster, name);
    await createPod(cluster, 'twin', {}, { labels, annotations });
    await createPod(cluster, 'none', {}, { labels });
    await edit({ completions: 1, parallelism: 1 });
    expect(await active()).toEqual([name]);
    const { succeeded, failed, completedIndexes } = await status();
    expect([succeeded, failed, completedIndexes]).toEqual([undefined, undefined, undefined]);
  });

  test('each index has its own limit and delay', async () => {
    const podFailurePolicy = { rules: [onCode('FailIndex', 42), onCode('Ignore', 3)] };
    await create({ ...INDEXED, completions: 3, parallelism: 3, backoffLimitPerIndex: 1, podFailurePolicy });
    expect((await status()).failedIndexes).toBe('');
    await end(42, 'pi-2');
    await end(3, 'pi-0');
    await expectPodAfter(10);
    await end(1, 'pi-0');
    await expectPodAfter(20);
    expect((await activePods(cluster))[0].metadata.annotations).toMatchObject({
      'batch.kubernetes.io/job-index-failure-count': '1',
      'batch.kubernetes.io/job-index-ignored-failure-count': '1',
    });
    await end(1, 'pi-0');
    expect(await conditions()).toEqual([]);
    await end(0, 'pi-1');
    expect(await status()).toMatchObject({ failedIndexes: '0,2', completedIndexes: '1', failed: 3 });
    expect(await conditions()).toEqual(failedWith('FailedIndexes'));
  });

  test('too many failed indexes fail the Job', async () => {
    await create({ ...INDEXED, completions: 4, parallelism: 2, backoffLimitPerIndex: 0, maxFailedIndexes: 1 });
    await end(1);
    await end(1);
    expect(await conditions()).toEqual(failedWith('MaxFailedIndexesExceeded'));
    expect(await status()).toMatchObject({ failedIndexes: '0,1', failed: 3 });
  });

  test.each([
    [{ succeededCount: 2 }, [3, 1]],
    [{ succeededIndexes: '0,2' }, [1, 2, 0]],
    [{ succeededIndexes: '1-3', succeededCount: 2 }, [0, 1, 3]],
  ])('successPolicy %j is met by %j', async (rule, indexes) => {
    await create({
      ...INDEXED,
      completions: 5,
      parallelism: 5,
      successPolicy: { rules: [{ succeededIndexes: '4' }, rule] },
    });
    for (const index of indexes) {
      expect(await conditions()).toEqual([]);
      await end(0, `pi-${index}`);
    }
    expect((await status()).conditions[1]).toMatchObject({ type: 'Complete', message: 'Matched rules at index 1' });
    expect([(await status()).failed, await active()]).toEqual([undefined, []]);
  });

  test('a pod that exits with 0 as soon as a successPolicy stops it does not count', async () => {
    await create({
      ...INDEXED,
      ...BOUND,
      completions: 5,
      parallelism: 2,
      successPolicy: { rules: [{ succeededCount: 1 }] },
    });
    const stopped = (await active())[1]!;
    cluster.intercept = ({ path, body }) => {
      if (!path.endsWith('/status') || !body.includes('SuccessCriteriaMet')) return undefined;
      cluster.intercept = undefined;
      return exit(cluster, stopped, 0);
    };
    await end(0, 'pi-0');
    await expect.poll(conditions).toContain('Complete=True SuccessPolicy');
    expect(cluster.intercept).toBeUndefined();
    expect(await status()).toMatchObject({ succeeded: 1, completedIndexes: '0' });
  });

  test('a pod that a successPolicy stops does not fail its index', async () => {
    const successPolicy = { rules: [{ succeededCount: 1 }] };
    await create({ ...INDEXED, ...BOUND, completions: 2, parallelism: 2, backoffLimitPerIndex: 0, successPolicy });
    const stopped = (await active())[1]!;
    await end(0, 'pi-0');
    await settled(exit(cluster, stopped, 143));
    expect(await conditions()).toContain('Complete=True SuccessPolicy');
    expect(await status()).toMatchObject({ completedIndexes: '0', failedIndexes: '' });
  });

  test('two billion indexes are not enumerated', () => {
    const set = IndexSet.parse('0-1999999999,2000000001', 2 ** 31).with([2000000003, 2000000004]);
    expect(String(set)).toBe('0-1999999999,2000000001,2000000003,2000000004');
    expect(set.firstMissing(5, 2000000006)).toEqual([2000000000, 2000000002, 2000000005]);
  });
});

describe('the tracking finalizer', () => {
  test.each(['Background', 'Foreground', 'Orphan'])('does not outlive a %s deletion', async (propagationPolicy) => {
    await create({ parallelism: 2, activeDeadlineSeconds: 999 });
    await cluster.api.delete(JOB, { propagationPolicy });
    await cluster.idle(5000);
    const left = (await items(cluster, PODS)).map((pod) => pod.metadata.finalizers);
    expect([await cluster.find(JOB), left]).toEqual([
      undefined,
      propagationPolicy === 'Orphan' ? [undefined, undefined] : [],
    ]);
  });

  test('is removed for a Job that was deleted while the controllers were off', async () => {
    await create();
    await cluster.restart({ workloadControllers: false });
    await settled(cluster.api.delete(JOB, { propagationPolicy: 'Background' }));
    expect(await cluster.names(PODS)).toHaveLength(1);
    await cluster.restart({ workloadControllers: true });
    expect(await cluster.names(PODS)).toEqual([]);
  });

  test('comes with adoption, and goes with release', async () => {
    await create();
    const [name] = await active();
    const path = `${PODS}/${name}`;
    await settled(cluster.api.mergePatch(path, { metadata: { ownerReferences: null, finalizers: null } }));
    expect((await cluster.find(path)).metadata).toMatchObject({
      ownerReferences: [{ name: 'pi' }],
      finalizers: [TRACKING],
    });
    await settled(cluster.api.mergePatch(path, { metadata: { labels: null } }));
    const { ownerReferences, finalizers } = (await cluster.find(path)).metadata;
    expect([ownerReferences, finalizers, (await active()).length]).toEqual([undefined, undefined, 2]);
  });
});

test('a finished Job goes with its pods after its TTL, which can change', async () => {
  await create({ ttlSecondsAfterFinished: 100 });
  await cluster.idle(500_000);
  await end();
  await edit({ ttlSecondsAfterFinished: null });
  await cluster.idle();
  await edit({ ttlSecondsAfterFinished: 60 });
  await cluster.pass(59_999);
  expect((await cluster.find(JOB)).metadata.deletionTimestamp).toBeUndefined();
  await cluster.idle(5000);
  expect([await cluster.names(JOBS), await cluster.names(PODS)]).toEqual([[], []]);
});

test.each([
  ['plain', { completions: 2, parallelism: 2 }, [1, 0, 0], { succeeded: 2, failed: 1 }, 'Complete'],
  ['failing', { completions: 2, parallelism: 2, backoffLimit: 0 }, [1], { failed: 2 }, 'Failed'],
  [
    'indexed',
    { ...INDEXED, completions: 2, parallelism: 2, backoffLimitPerIndex: 1 },
    [1, 1, 0],
    { succeeded: 1, failed: 2, completedIndexes: '1', failedIndexes: '0' },
    'Failed',
  ],
])(
  'after a crash at any write, no pod of a %s Job runs or counts twice',
  async (_, spec, codes, counts, type) => {
    const writes = await crashAtEveryWrite(cluster, async (settle) => {
      await submit(spec);
      const seen = new Set<string>();
      for (const code of codes) {
        await settle();
        await cluster.pass(10_000);
        await settle();
        const names = await active();
        for (const name of names) seen.add(name);
        await exit(cluster, names[0]!, code);
      }
      await settle();
      for (const name of await cluster.names(PODS)) seen.add(name);
      expect(await status()).toMatchObject({ ...counts, conditions: [{}, { type }] });
      expect(seen.size).toBe(Math.max(2, codes.length));
      await cluster.api.delete(JOB, { propagationPolicy: 'Background' });
      await settle();
      await cluster.idle();
    });
    expect(writes).toBeGreaterThan(10);
  },
  60_000,
);
