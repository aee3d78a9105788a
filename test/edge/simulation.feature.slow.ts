/** Simulated metrics, chosen failures and the count of failing workloads, in the deployed bundle. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { CLUSTERS_PATH, type ClusterObject } from '../../src/apiserver/tenants/cluster-resource.ts';
import { failingOf } from '../../src/apiserver/tenants/conditions.ts';
import { readReport } from '../../src/management/check/report.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { named } from './rig/support/api.ts';
import { createCluster, type RigCluster, systemOf } from './rig/support/tenants.ts';

const DEPLOYMENTS = '/apis/apps/v1/namespaces/default/deployments';
const JOBS = '/apis/batch/v1/namespaces/default/jobs';
const PATIENT = { timeout: 90_000, interval: 500 };
const containers = [{ name: 'c', image: 'i', resources: { requests: { cpu: '500m' } } }];

describe.each([false, true])('with isolateClusters %s', (isolateClusters) => {
  let rig: Rig;
  let cluster: RigCluster;
  beforeAll(async () => {
    rig = await startRig({ rtt: 20, isolateClusters });
    cluster = await createCluster(rig, 'preview', { settings: { simulatedNodes: 2, simulatedMetrics: true } });
  });
  afterAll(() => rig?.stop());

  function deploy(app: string, annotations: object): Promise<unknown> {
    const template = { metadata: { labels: { app }, annotations }, spec: { containers } };
    return cluster.json(DEPLOYMENTS, { body: named(app, { spec: { selector: { matchLabels: { app } }, template } }) });
  }

  test('an autoscaler shares a load among four pods', async () => {
    await deploy('web', { 'gunwale.dev/simulate-load': 'cpu=1' });
    const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' };
    const body = named('web', { spec: { scaleTargetRef, maxReplicas: 10, targetCPUUtilizationPercentage: 50 } });
    await cluster.json('/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers', { body });
    const usages = async () => {
      const path = '/apis/metrics.k8s.io/v1beta1/namespaces/default/pods';
      const { items } = await cluster.json<{ items: { containers: { usage: { cpu: string } }[] }[] }>(path);
      return items.map((pod) => pod.containers[0]!.usage.cpu);
    };
    await expect.poll(usages, PATIENT).toEqual(Array(4).fill('250m'));
  });

  test('a Job succeeds at its second attempt', async () => {
    const annotations = { 'gunwale.dev/simulate': 'fail', 'gunwale.dev/simulate-failures': '1' };
    const template = { metadata: { annotations }, spec: { containers, restartPolicy: 'Never' } };
    await cluster.json(JOBS, { body: named('flaky', { spec: { template } }) });
    await expect
      .poll(() => cluster.json(`${JOBS}/flaky`), PATIENT)
      .toMatchObject({ status: { failed: 1, succeeded: 1 } });
  });

  test('a crashing workload shows in the Cluster and in the report, until it is deleted', async () => {
    const failing = async () => failingOf(await systemOf(rig).json<ClusterObject>(`${CLUSTERS_PATH}/preview`));
    await deploy('worker', { 'gunwale.dev/simulate': 'oom' });
    await expect.poll(failing, PATIENT).toBe('1 workload is failing');
    expect((await readReport((path) => cluster.json(path))).notReady).toMatchObject([
      { name: 'worker', causes: [expect.stringContaining('CrashLoopBackOff'), expect.stringContaining('OOMKilled')] },
    ]);
    await cluster.json(`${DEPLOYMENTS}/worker`, { method: 'DELETE' });
    await expect.poll(failing, PATIENT).toBeUndefined();
  });
});
