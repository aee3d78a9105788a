import { expect, test } from 'vitest';
import { builtinRow } from '../../../../src/apiserver/admission/lookup.ts';
import { keyOf } from '../../../../src/apiserver/resources/keys.ts';
import { recordMeta } from '../../../../src/apiserver/resources/meta.ts';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { encodeStored } from '../../../../src/machinery/codec/stored.ts';
import type { StoredRecord } from '../../../../src/protocol/storage/keyspace.ts';
import { createPod, createService, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { APPS, items, template, workloadCluster } from './support.ts';

const JOBS = '/apis/batch/v1/namespaces/default/jobs';
const SELECTED = { selector: { matchLabels: { app: 'web' } }, template: template() };

interface Workload {
  /** The smaller size. */
  pods: number;
  create: (cluster: Cluster, pods: number) => Promise<unknown>;
  /** Makes one change, and waits for its effect. */
  steps: Record<string, (cluster: Cluster, pods: number, round: number) => Promise<void>>;
}

async function replacePod(cluster: Cluster, pods: number): Promise<void> {
  const list = () => items(cluster, `${PODS}?labelSelector=app=web`);
  const [{ metadata }] = await list();
  await cluster.api.delete(`${PODS}/${metadata.name}`, {});
  await settle(cluster);
  const running = (await list()).filter(({ status }) => status.phase === 'Running');
  expect(running.filter((pod) => pod.metadata.uid !== metadata.uid)).toHaveLength(pods);
}

const scaled = (path: string, spec: JsonObject) => async (cluster: Cluster, replicas: number) => {
  await createService(cluster, 'web', { selector: { app: 'web' } });
  await cluster.api.create(path, { metadata: { name: 'web' }, spec: { replicas, ...SELECTED, ...spec } });
};

const WORKLOADS: Record<string, Workload> = {
  Deployment: {
    pods: 6,
    // Each wait for `minReadySeconds` ends a step of the rolling update.
    create: scaled(`${APPS}/deployments`, { strategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } } }),
    steps: {
      replacement: replacePod,
      async 'rolling update'(cluster, _, round) {
        const path = `${APPS}/deployments/web`;
        const next = template({ app: 'web' }, { containers: [{ name: 'c', image: 'next' }] });
        if (round === 0) await cluster.api.mergePatch(path, { spec: { minReadySeconds: 10, template: next } });
        const before = round === 0 ? 0 : (await cluster.find(path)).status.updatedReplicas;
        await settle(cluster);
        expect((await cluster.find(path)).status.updatedReplicas).toBeGreaterThan(before);
      },
    },
  },
  StatefulSet: {
    pods: 3,
    create: scaled(`${APPS}/statefulsets`, { serviceName: 'web', podManagementPolicy: 'Parallel' }),
    steps: { replacement: replacePod },
  },
  Job: {
    pods: 3,
    create(cluster, pods) {
      const { spec } = template({}, { restartPolicy: 'Never' });
      const slow = { metadata: { annotations: { 'gunwale.dev/simulate-duration': '1h' } }, spec };
      const job = { completions: pods + 10, parallelism: pods, template: slow };
      return cluster.api.create(JOBS, { metadata: { name: 'work' }, spec: job });
    },
    steps: {
      async completion(cluster, pods) {
        const running = `${PODS}?fieldSelector=status.phase=Running`;
        const [{ metadata }] = await items(cluster, running);
        await cluster.api.mergePatch(`${PODS}/${metadata.name}/status`, { status: { phase: 'Succeeded' } });
        await settle(cluster);
        expect(await items(cluster, running)).toHaveLength(pods);
      },
    },
  },
};

/** The keys that the loops and their API calls have read in the last {@link settle}. */
let read: string[] = [];

async function settle(cluster: Cluster): Promise<void> {
  const { keyspace } = cluster;
  const { list, get } = keyspace;
  const log = <T extends { records: (StoredRecord | undefined)[] }>(result: T): T => {
    read.push(...result.records.flatMap((record) => record?.key ?? []));
    return result;
  };
  read = [];
  keyspace.list = (request) => list.call(keyspace, request).then(log);
  keyspace.get = (keys, consistency) => get.call(keyspace, keys, consistency).then(log);
  await cluster.settle();
  await cluster.pass(10_000);
  Object.assign(keyspace, { list, get });
}

/** Records read by each step: of pods, and of all resources. */
async function costsOf({ create, steps }: Workload, pods: number): Promise<Map<string, number>> {
  const cluster = await workloadCluster({ simulatedNodes: 2 });
  await create(cluster, pods);
  await settle(cluster);
  const costs = new Map<string, number>();
  for (const [name, step] of Object.entries(steps)) {
    let round = 0;
    for (const isStuck of [false, true]) {
      if (isStuck) await createPod(cluster, 'stuck', { nodeSelector: { no: 'node' } });
      // The first round catches up with what came before.
      for (const _ of [1, 2]) await step(cluster, pods, round++);
      const label = `${name}${isStuck ? ' beside an unschedulable pod' : ''}`;
      costs.set(`${label}: pods`, read.filter((key) => key.startsWith('/registry/pods/')).length);
      costs.set(`${label}: all`, read.length);
    }
    await cluster.api.delete(`${PODS}/stuck`, {});
  }
  return costs;
}

test.each(Object.keys(WORKLOADS))(
  'a step of a %s reads at most 1.5 times the records at ten times the pods',
  async (kind) => {
    const workload = WORKLOADS[kind]!;
    const [small, large] = [await costsOf(workload, workload.pods), await costsOf(workload, 10 * workload.pods)];
    for (const [step, records] of small) {
      expect(records, step).toBeGreaterThan(0);
      expect.soft(large.get(step), step).toBeLessThanOrEqual(1.5 * records);
    }
  },
  120_000,
);

async function recordsToStartPod(pods: number): Promise<number[]> {
  const cluster = await workloadCluster({ simulatedNodes: 1 });
  const model = await createPod(cluster, 'model', { nodeName: 'other' });
  const resource = builtinRow('v1', 'pods');
  for (let i = 0; i < pods; i++) {
    const metadata = { namespace: 'default', name: `p${i}`, uid: crypto.randomUUID(), labels: { app: `a${i >> 5}` } };
    const pod = { ...model, metadata, spec: { ...(model.spec as object), nodeName: `other-${i % 1_000}` } };
    const { value, tag } = encodeStored(pod);
    const put = {
      type: 'put',
      key: keyOf(resource, 'default', metadata.name),
      value,
      meta: recordMeta(resource, pod, tag),
    } as const;
    await cluster.keyspace.propose({ conditions: [], operations: [put] });
  }
  await cluster.api.delete(`${PODS}/model`, { gracePeriodSeconds: 0 });
  const counts: number[] = [];
  for (const name of ['first', 'warm', 'after-eviction']) {
    if (name === 'after-eviction') cluster.evict();
    await createPod(cluster, name);
    await settle(cluster);
    expect((await cluster.find(`${PODS}/${name}`)).status.phase).toBe('Running');
    counts.push(read.length);
  }
  return counts.slice(1);
}

test('starting a pod reads as many records among 30,000 pods as among 3,000', async () => {
  const counts = await recordsToStartPod(3_000);
  expect(Math.max(...counts)).toBeLessThan(100);
  expect(await recordsToStartPod(30_000)).toEqual(counts);
}, 120_000);
