import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { markerOperation, parseMarker } from '../../../../src/apiserver/bootstrap/marker.ts';
import { MARKER } from '../../../../src/apiserver/config/bootstrap-marker.ts';
import { TIMEOUT_MS } from '../../../../src/controllers/workloads/autoscaling/bounded-get.ts';
import { createService } from '../objects.ts';
import type { Cluster } from '../support.ts';
import {
  API_SERVICES,
  conditionsOf,
  cpu,
  createAutoscaler,
  createTarget,
  external,
  HPAS,
  type MetricsServer,
  reasonsOf,
  replicasOf,
  runPods,
  WEB,
  withMetricsServer,
} from './autoscaler-support.ts';
import { APPS, revisionOf, template, workloadCluster } from './support.ts';

const PERIOD = 15_000;
/** What release f110e01 stores for these settings. */
const RELEASED_DIGEST = 'mSmdzaBm4sQKgJ2YjgZghj58y6xxjxw95jUJm3rv1PM';
const NO_METRICS = ['AbleToScale True SucceededGetScale', 'ScalingActive False FailedGetResourceMetric'];

async function scale(cluster: Cluster, replicas: number, path = WEB): Promise<void> {
  await cluster.api.mergePatch(`${path}/scale`, { spec: { replicas } });
  await cluster.settle();
}

describe('without a metrics API', () => {
  test('a target is kept within the bounds, unless it is at zero, and nothing polls', async () => {
    const cluster = await workloadCluster();
    await createAutoscaler(cluster, { minReplicas: 3, maxReplicas: 5 });
    await cluster.idle();
    expect(await reasonsOf(cluster)).toEqual(['AbleToScale False FailedGetScale']);
    await createTarget(cluster, 1);
    expect(await reasonsOf(cluster)).toEqual(['AbleToScale True SucceededRescale']);
    await cluster.idle(PERIOD);
    expect(await reasonsOf(cluster)).toEqual(NO_METRICS);
    expect((await cluster.find(`${HPAS}/web`)).status).toEqual({
      currentReplicas: 3,
      desiredReplicas: 3,
      currentMetrics: [{ type: '' }],
      lastScaleTime: expect.any(String),
      conditions: expect.any(Array),
    });
    await scale(cluster, 7);
    await cluster.idle(PERIOD);
    expect(await replicasOf(cluster)).toBe(5);
    await scale(cluster, 0);
    await cluster.idle();
    expect([await replicasOf(cluster), await reasonsOf(cluster)]).toEqual([
      0,
      [NO_METRICS[0], 'ScalingActive False ScalingDisabled'],
    ]);
    expect(await cluster.events()).toEqual(
      expect.arrayContaining([
        'FailedGetScale: replicasets.apps "web" not found',
        'SuccessfulRescale: New size: 3; reason: Current number of replicas below Spec.MinReplicas',
        'SuccessfulRescale: New size: 5; reason: Current number of replicas above Spec.MaxReplicas',
        'FailedGetResourceMetric: failed to get cpu utilization: unable to get metrics for resource cpu: unable to fetch metrics from resource metrics API: the server could not find the requested resource (get pods.metrics.k8s.io)',
      ]),
    );
    await cluster.api.delete(`${HPAS}/web`, {});
    await cluster.idle();
    expect(cluster.notes.filter((key) => key.startsWith('autoscaler'))).toEqual([]);
    await cluster.api.mergePatch(`${WEB}/scale`, { spec: { replicas: 1 } });
    expect((await cluster.work()).join()).not.toContain('autoscal');
  });

  test('a custom resource is a target, in any of its versions', async () => {
    const cluster = await workloadCluster();
    const scaleTargetRef = { apiVersion: 'example.com/v0', kind: 'Pool', name: 'a' };
    await createAutoscaler(cluster, { scaleTargetRef, minReplicas: 2 });
    const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
    const subresources = { scale: { specReplicasPath: '.spec.size', statusReplicasPath: '.status.size' } };
    const versions = [{ name: 'v1', served: true, storage: true, schema, subresources }];
    await cluster.api.create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
      metadata: { name: 'pools.example.com' },
      spec: { group: 'example.com', scope: 'Namespaced', names: { plural: 'pools', kind: 'Pool' }, versions },
    });
    await cluster.idle();
    const pools = '/apis/example.com/v1/namespaces/default/pools';
    await cluster.api.create(pools, {
      apiVersion: 'example.com/v1',
      kind: 'Pool',
      metadata: { name: 'a' },
      spec: { size: 1 },
    });
    await cluster.idle(PERIOD);
    expect((await cluster.find(`${pools}/a`)).spec.size).toBe(2);
    expect(await reasonsOf(cluster)).toContain('ScalingActive False InvalidSelector');
    await scale(cluster, 50, `${pools}/a`);
    expect((await cluster.find(`${pools}/a`)).spec.size).toBe(10);
  });

  test('autoscalers that share pods say so, until one goes', async () => {
    const cluster = await workloadCluster();
    await createTarget(cluster, 1);
    await createAutoscaler(cluster, {});
    await createAutoscaler(
      cluster,
      { scaleTargetRef: { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'web' } },
      'twin',
    );
    await cluster.idle();
    for (const name of ['web', 'twin'])
      expect((await conditionsOf(cluster, name))[1]).toMatchObject({
        reason: 'AmbiguousSelector',
        message: 'pods by selector app=web are controlled by multiple HPAs: [default/twin default/web]',
      });
    await cluster.api.delete(`${HPAS}/twin`, {});
    await cluster.idle();
    expect(await reasonsOf(cluster)).toEqual(NO_METRICS);
  });

  test('a rejected scale is reported and retried, and a rejected status does not stop the scaling', async () => {
    const cluster = await workloadCluster();
    await createTarget(cluster, 1);
    let rejected = '/scale';
    cluster.intercept = ({ method, path }) => (method === 'PUT' && path.endsWith(rejected) ? 'frozen' : undefined);
    await createAutoscaler(cluster, { minReplicas: 2 });
    expect(await reasonsOf(cluster)).toEqual(['AbleToScale False FailedUpdateScale']);
    rejected = 'horizontalpodautoscalers/web/status';
    await cluster.pass(PERIOD);
    expect(await replicasOf(cluster)).toBe(2);
    cluster.intercept = undefined;
    await cluster.idle(2 * PERIOD);
    expect((await cluster.find(`${HPAS}/web`)).status).toMatchObject({
      currentReplicas: 2,
      lastScaleTime: expect.any(String),
    });
  });

  test('an autoscaler that a release stored follows its target after the upgrade', async () => {
    const cluster = await workloadCluster();
    await createTarget(cluster, 2);
    await createAutoscaler(cluster, { minReplicas: 2 });
    await cluster.idle(PERIOD);
    const key = '/registry/horizontalpodautoscalers/default/web';
    const [stored, marker] = (await cluster.keyspace.get([key, MARKER], { type: 'linearizable' })).records;
    const meta = { ...stored!.meta, terms: [] };
    const synced = { ...parseMarker(marker)!.synced!, workloads: RELEASED_DIGEST };
    const operations = [{ type: 'put' as const, key, value: stored!.value, meta }, markerOperation(synced)];
    await cluster.keyspace.propose({ conditions: [], operations });
    await cluster.restart();
    await cluster.idle(PERIOD);
    await scale(cluster, 1);
    expect(await replicasOf(cluster)).toBe(2);
  });
});

/** The verdicts of Argo CD's checks, from the oldest to the newest. */
function argoHealth(conditions: Record<string, string>[]): string[] {
  const isDegraded = ({ reason }: Record<string, string>): boolean =>
    /^(FailedGet(Scale|(Resource|Object|Pods|External)Metric)|FailedUpdateScale|FailedComputeMetricsReplicas|InvalidSelector)$/.test(
      reason!,
    );
  const byReason = ({ reason }: Record<string, string>): boolean =>
    /^(SucceededRescale|DesiredWithinRange|TooFewReplicas|TooManyReplicas)$/.test(reason!);
  const byStatus = ({ type, status }: Record<string, string>): boolean =>
    status === 'True' && (type === 'AbleToScale' || type === 'ScalingLimited');
  const firstDecides = (isHealthy: typeof byStatus): string => {
    const first = conditions.find((one) => isDegraded(one) || isHealthy(one));
    return first === undefined ? 'Progressing' : isDegraded(first) ? 'Degraded' : 'Healthy';
  };
  return [
    firstDecides(byReason),
    firstDecides(byStatus),
    conditions.some(isDegraded) ? 'Degraded' : firstDecides(byStatus),
  ];
}

test('a preview is Healthy for Argo CD and hibernates, also with a simulated metrics-server', async () => {
  const real = await workloadCluster();
  await createTarget(real, 1);
  await createAutoscaler(real, {});
  expect(argoHealth(await conditionsOf(real))).toEqual(['Degraded', 'Healthy', 'Degraded']);

  const cluster = await workloadCluster({ simulatedNodes: 1 });
  await createTarget(cluster, 1);
  await createAutoscaler(cluster, { minReplicas: 3 });
  const expectHealthy = async () =>
    expect(new Set(argoHealth(await conditionsOf(cluster)))).toEqual(new Set(['Healthy']));
  await expectHealthy();
  await cluster.idle(PERIOD);
  await expectHealthy();
  await createService(cluster, 'metrics', { selector: { app: 'metrics' }, ports: [{ port: 443 }] });
  const spec = { selector: { matchLabels: { app: 'metrics' } }, template: template({ app: 'metrics' }) };
  await cluster.api.create(`${APPS}/replicasets`, { metadata: { name: 'metrics' }, spec });
  const service = { namespace: 'default', name: 'metrics' };
  await cluster.api.create(API_SERVICES, {
    metadata: { name: 'v1beta1.metrics.k8s.io' },
    spec: { group: 'metrics.k8s.io', version: 'v1beta1', service, groupPriorityMinimum: 100, versionPriority: 100 },
  });
  await cluster.idle(PERIOD);
  await expectHealthy();
  expect(await replicasOf(cluster)).toBe(3);
});

describe('with metrics', () => {
  const values = (...amounts: unknown[]) => Response.json({ items: amounts.map((value) => ({ value })) });
  const perPod = external({ type: 'AverageValue', averageValue: '10' });

  async function queued(replicas: number, spec: object = {}, settings: object = {}): Promise<MetricsServer> {
    const server = await withMetricsServer(settings);
    server.respond = () => values(String(replicas * 10));
    await server.register('external.metrics.k8s.io');
    await createTarget(server.cluster, replicas);
    await createAutoscaler(server.cluster, { metrics: [perPod], ...spec });
    return server;
  }

  test('polling starts when the API appears, writes nothing while all is steady, and ends with the API', async () => {
    const server = await withMetricsServer();
    const { cluster } = server;
    await createTarget(cluster, 2);
    await createAutoscaler(cluster, { metrics: [cpu(50)] });
    await cluster.idle(600_000);
    let [names, usage] = [await runPods(cluster), '100m'];
    const timestamp = cluster.connection.now().toISOString();
    server.respond = () =>
      Response.json({
        items: names.map((name) => ({
          metadata: { name },
          timestamp,
          window: '15s',
          containers: [{ name: 'c', usage: { cpu: usage } }],
        })),
      });
    await server.register('metrics.k8s.io');
    expect(server.asked).toEqual(['/apis/metrics.k8s.io/v1beta1/namespaces/default/pods?labelSelector=app=web']);
    expect((await cluster.find(`${HPAS}/web`)).status).toMatchObject({
      currentReplicas: 2,
      desiredReplicas: 4,
      currentMetrics: [
        { type: 'Resource', resource: { name: 'cpu', current: { averageUtilization: 100, averageValue: '100m' } } },
      ],
    });
    [names, usage] = [await runPods(cluster), '52m'];
    await cluster.pass(2 * PERIOD);
    const [revision, asked] = [await revisionOf(cluster), server.asked.length];
    await cluster.pass(4 * PERIOD);
    expect([await revisionOf(cluster), server.asked.length, await replicasOf(cluster)]).toEqual([
      revision,
      asked + 4,
      4,
    ]);
    await cluster.api.delete(`${API_SERVICES}/v1beta1.metrics.k8s.io`, {});
    await cluster.idle(4 * PERIOD);
  });

  test('scaling down waits five minutes across hibernation, and five more after an outage', async () => {
    const server = await queued(4);
    const { cluster } = server;
    server.respond = () => values('30');
    await cluster.pass(150_000);
    cluster.evict();
    await cluster.pass(135_000);
    expect([await replicasOf(cluster), (await reasonsOf(cluster))[0]]).toEqual([
      4,
      'AbleToScale True ScaleDownStabilized',
    ]);
    await cluster.pass(PERIOD);
    expect(await replicasOf(cluster)).toBe(3);
    server.respond = () => values('10');
    await cluster.pass(2 * PERIOD);
    cluster.outage(600_000);
    await cluster.pass(285_000);
    expect(await replicasOf(cluster)).toBe(3);
    await cluster.pass(PERIOD);
    expect(await replicasOf(cluster)).toBe(1);
  });

  test('a policy limits the rate, however often the autoscaler is woken', async () => {
    const behavior = { scaleUp: { policies: [{ type: 'Pods', value: 1, periodSeconds: 60 }] } };
    const server = await queued(1, { behavior });
    server.respond = () => values('40', '60');
    const sizes: number[] = [];
    for (let step = 0; step < 6; step++) {
      await server.cluster.pass(PERIOD);
      server.cluster.evict();
      await server.cluster.api.mergePatch(`${HPAS}/web`, { metadata: { labels: { step: `${step}` } } });
      await server.cluster.settle();
      sizes.push(await replicasOf(server.cluster));
    }
    expect(sizes).toEqual([2, 2, 2, 2, 3, 3]);
    expect(await reasonsOf(server.cluster)).toContain('ScalingLimited True ScaleUpLimit');
  });

  test('a failing metric allows scaling up but not down', async () => {
    const server = await queued(2, {
      metrics: [cpu(50), perPod],
      behavior: { scaleDown: { stabilizationWindowSeconds: 0 } },
    });
    server.respond = () => values('10');
    await server.cluster.pass(PERIOD);
    expect([await replicasOf(server.cluster), (await reasonsOf(server.cluster))[1]]).toEqual([2, NO_METRICS[1]]);
    server.respond = () => values('30');
    await server.cluster.pass(PERIOD);
    expect(await replicasOf(server.cluster)).toBe(3);
  });

  test('HPAScaleToZero scales to zero and back', async () => {
    const spec = { minReplicas: 0, behavior: { scaleDown: { stabilizationWindowSeconds: 0 } } };
    const server = await queued(1, spec, { featureGates: { HPAScaleToZero: true } });
    for (const replicas of [0, 2]) {
      server.respond = () => values(`${replicas * 10}`);
      await server.cluster.pass(2 * PERIOD);
      expect(await replicasOf(server.cluster)).toBe(replicas);
    }
  });

  test.each(['v1beta1', 'v1beta2'])('custom metrics of pods and objects, in %s', async (version) => {
    const server = await withMetricsServer();
    const { cluster } = server;
    await createTarget(cluster, 1);
    const [name] = await runPods(cluster);
    server.respond = () => Response.json({ items: [{ describedObject: { name }, value: '3' }] });
    await server.register('custom.metrics.k8s.io', version);
    const metric = { name: 'hits', selector: { matchLabels: { verb: 'get' } } };
    const of = (apiVersion: string, kind: string) => ({
      type: 'Object',
      object: { metric, describedObject: { apiVersion, kind, name: 'x' }, target: { type: 'Value', value: '1' } },
    });
    const pods = { type: 'Pods', pods: { metric, target: { type: 'AverageValue', averageValue: '2' } } };
    await createAutoscaler(cluster, { metrics: [pods, of('networking.k8s.io/v1', 'Ingress'), of('v1', 'Namespace')] });
    expect(
      server.asked.map((path) => path.replace(`/apis/custom.metrics.k8s.io/${version}/namespaces/default/`, '')),
    ).toEqual([
      'pods/*/hits?labelSelector=app=web&metricLabelSelector=verb=get',
      'ingresses.networking.k8s.io/x/hits?metricLabelSelector=verb=get',
      'metrics/hits?metricLabelSelector=verb=get',
    ]);
    expect(await cluster.events()).toContain(
      'SuccessfulRescale: New size: 3; reason: Ingress metric hits above target',
    );
  });

  test('a malformed or endless response is a failed metric', async () => {
    const server = await queued(2);
    const endless = () => new ReadableStream({ pull: (stream) => stream.enqueue(new Uint8Array(1 << 20).fill(32)) });
    const responses: [() => Response, string][] = [
      [() => new Response('<html>'), 'not valid JSON'],
      [() => Response.json(null), 'no metrics returned'],
      [() => values('many'), 'not a quantity'],
      [() => values('9'.repeat(100_000)), 'not a quantity'],
      [() => new Response(endless()), 'larger than'],
      [() => Response.json({ message: 'x'.repeat(50_000) }, { status: 500 }), 'xxx'],
    ];
    for (const [respond, expected] of responses) {
      server.respond = respond;
      await server.cluster.pass(PERIOD);
      const { message } = (await conditionsOf(server.cluster))[1]!;
      expect([message, message!.length < 1_500]).toEqual([expect.stringContaining(expected), true]);
    }
    expect(await replicasOf(server.cluster)).toBe(2);
  });

  test('a request that hangs times out, and holds up no other autoscaler', async () => {
    const server = await queued(1, { metrics: [external({ type: 'AverageValue', averageValue: '10' }, 'slow')] });
    const { cluster } = server;
    await createTarget(cluster, 1, 'other');
    await createAutoscaler(cluster, { metrics: [perPod] }, 'other');
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    server.respond = ({ pathname }) => (pathname.endsWith('slow') ? new Promise(() => undefined) : values('20'));
    const passing = cluster.pass(PERIOD);
    await vi.waitFor(async () => expect(await replicasOf(cluster, `${APPS}/replicasets/other`)).toBe(2), 5_000);
    expect(await reasonsOf(cluster)).toContain('ScalingActive True ValidMetricFound');
    await vi.advanceTimersByTimeAsync(TIMEOUT_MS);
    vi.useRealTimers();
    await passing;
    expect((await conditionsOf(cluster))[1]!.message).toContain('no response within 10s');
  });
});
