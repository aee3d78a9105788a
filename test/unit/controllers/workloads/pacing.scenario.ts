import { beforeEach, describe, expect, test } from 'vitest';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { createNode, createPod, createService, NS, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { APPS, items, setReady, template, workloadCluster } from './support.ts';

const SLICES = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices';
const [ENDPOINTS, WEB] = [`${NS}/endpoints/web`, `${APPS}/deployments/web`];
const labels = { app: 'web' };

let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster();
});

const writesTo = (start: string) =>
  cluster.calls.filter(({ method, path }) => method === 'PUT' && path.startsWith(start)).length;

async function report(pods: readonly string[], ready = true) {
  for (const name of pods) await setReady(cluster, name, ready);
  await cluster.settle();
}

describe('Endpoints', () => {
  async function serve(count: number) {
    await createNode(cluster, 'n');
    for (let i = 0; i < count; i++) {
      await createPod(cluster, `p${i}`, { nodeName: 'n' }, { labels });
      await cluster.api.mergePatch(`${PODS}/p${i}/status`, { status: { podIPs: [{ ip: `10.1.0.${i + 1}` }] } });
    }
    await createService(cluster, 'web', { selector: labels });
    await cluster.settle();
    await cluster.pass(2_000);
    cluster.calls.length = 0;
  }
  const ready = async () => (await cluster.find(ENDPOINTS)).subsets[0].addresses?.length ?? 0;

  test('of 100 pods are written for each change', async () => {
    await serve(100);
    for (let i = 0; i < 3; i++) await report([`p${i}`]);
    expect([await ready(), writesTo(ENDPOINTS)]).toEqual([3, 3]);
  });

  test('of more are written once a second, and their slices for each change', async () => {
    await serve(101);
    for (let i = 0; i < 25; i++) {
      await report([`p${i}`]);
      await cluster.pass(100);
    }
    expect([await ready(), writesTo(ENDPOINTS), writesTo(SLICES)]).toEqual([20, 3, 25]);
    await cluster.pass(500);
    expect([await ready(), writesTo(ENDPOINTS)]).toEqual([25, 4]);
    expect((await cluster.work()).filter((item) => item.includes(' endpoint'))).toEqual([]);
  });

  test('that are postponed get no further row, and are written after a restart', async () => {
    await serve(101);
    const rows = async () =>
      (await cluster.keyspace.work(1_000)).filter(({ item }) => item === 'endpoints@0:default/web');
    await report(['p0']);
    await report(['p1']);
    const waiting = await rows();
    await report(['p2']);
    expect([waiting.length, await rows(), await ready()]).toEqual([1, waiting, 1]);
    cluster.evict();
    await cluster.pass(1_000);
    expect(await ready()).toBe(3);
  });

  test('that are rejected back off', async () => {
    await serve(101);
    cluster.intercept = ({ path }) => (path === ENDPOINTS ? 'no' : undefined);
    await report(['p0']);
    await cluster.pass(30_000);
    expect(writesTo(ENDPOINTS)).toBeLessThan(10);
  });
});

describe("a Deployment's counts", () => {
  /** Returns the names of its pods. */
  async function deploy(replicas: number, spec: JsonObject = {}): Promise<string[]> {
    await cluster.api.create(`${APPS}/deployments`, {
      metadata: { name: 'web' },
      spec: {
        replicas,
        selector: { matchLabels: labels },
        template: template(labels, { schedulerName: 'none' }),
        ...spec,
      },
    });
    await cluster.settle();
    await cluster.pass(5_000);
    cluster.calls.length = 0;
    return (await items(cluster, PODS)).map(({ metadata }) => metadata.name);
  }
  const status = async () => (await cluster.find(WEB)).status;
  const progress = async () => (await status()).conditions.find(({ type }: JsonObject) => type === 'Progressing');

  test('are written for each change up to 100 replicas', async () => {
    const pods = await deploy(100);
    for (const name of pods.slice(0, 3)) await report([name]);
    expect([(await status()).readyReplicas, writesTo(WEB)]).toEqual([3, 3]);
  });

  test('are written once a second above that', async () => {
    const pods = await deploy(101);
    for (const name of pods.slice(0, 25)) {
      await report([name]);
      await cluster.pass(100);
    }
    expect([(await status()).readyReplicas, writesTo(WEB)]).toEqual([20, 3]);
    await cluster.pass(500);
    expect([(await status()).readyReplicas, writesTo(WEB)]).toEqual([25, 4]);
  });

  test('do not hold back a generation, a condition, or the complete state and its end', async () => {
    const pods = await deploy(101);
    await report(pods.slice(0, 1));
    await cluster.api.mergePatch(WEB, { spec: { revisionHistoryLimit: 3 } });
    await report(pods.slice(1, 2));
    expect((await status()).observedGeneration).toBe(2);
    await report(pods.slice(2, 90));
    expect((await status()).conditions).toContainEqual(expect.objectContaining({ type: 'Available', status: 'True' }));
    await report(pods.slice(90));
    expect((await progress()).reason).toBe('NewReplicaSetAvailable');
    await report(pods.slice(0, 1), false);
    expect((await status()).readyReplicas).toBe(100);
    await report(pods.slice(0, 1));
    expect((await status()).readyReplicas).toBe(101);
  });

  test.each([
    ['rise and fall', 2, [true, false]],
    ['fall and rise', 1, [false, true]],
  ])('that %s within a second are progress', async (_, index, changes) => {
    const pods = await deploy(101, { progressDeadlineSeconds: 60 });
    await report(pods.slice(0, 2));
    await cluster.pass(60_500);
    await report(pods.slice(0, 1), false);
    for (const ready of changes) await report([pods[index]!], ready);
    await cluster.pass(60_000);
    expect(await progress()).toMatchObject({ reason: 'ReplicaSetUpdated', lastUpdateTime: '2026-11-29T12:01:05Z' });
    await cluster.pass(1_000);
    expect((await progress()).reason).toBe('ProgressDeadlineExceeded');
  });
});
