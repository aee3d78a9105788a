import { expect, test, vi } from 'vitest';
import { FairBucket } from '../../../../durable-objects/control-loops/budget/fair-bucket.ts';
import { DEFAULTS } from '../../../../src/apiserver/tenants/limits.ts';
import { cpu, createAutoscaler, reasonsOf, withMetricsServer } from './autoscaler-support.ts';
import { LiveCluster } from './live-cluster.ts';
import { APPS, items } from './support.ts';

const MINUTES = 3;
const ROLLOUTS_PER_HOUR = 50 / 24;
/** Makes a stored pod of about 6 KB. */
const pod = {
  containers: [{ name: 'c', image: 'i', args: ['x'.repeat(3_500)], resources: { requests: { cpu: '100m' } } }],
};

/** A bucket that refills faster than it is used never runs out, so a steady rate stands for any length of time. */
test('20 nodes, 500 pods, 30 autoscalers, five CronJobs and 50 rollouts a day stay well below the default limit', async () => {
  const server = await withMetricsServer();
  const { cluster } = server;
  const live = new LiveCluster(cluster);
  live.setLimit(DEFAULTS.controllerWritesPerHour);
  await live.addNodes(20);
  const apps = Array.from({ length: 30 }, (_, i) => ({ name: `app${i}`, replicas: i < 20 ? 17 : 16 }));
  for (const { name, replicas } of apps) await live.deploy(name, replicas, { pod });
  // Long enough for each new Job to displace an old one.
  await live.cronJobs(5, 'default', pod);
  await live.live(210);
  const names = new Map<string, string[]>();
  for (const { name } of apps) names.set(`app=${name}`, await live.serving(name));
  expect([...names.values()].flat()).toHaveLength(500);
  server.respond = ({ searchParams }) => {
    const now = cluster.connection.now();
    const containers = [{ name: 'c', usage: { cpu: `${47 + (Math.floor(now.getTime() / 15_000) % 7)}m` } }];
    const sample = (name: string) => ({ metadata: { name }, timestamp: now.toISOString(), window: '15s', containers });
    return Response.json({ items: names.get(searchParams.get('labelSelector')!)!.map(sample) });
  };
  await server.register('metrics.k8s.io');
  for (const { name, replicas } of apps) {
    const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name };
    await createAutoscaler(
      cluster,
      { scaleTargetRef, minReplicas: replicas, maxReplicas: 40, metrics: [cpu(50)] },
      name,
    );
    await cluster.pass(450);
  }
  await live.live(20);

  using take = vi.spyOn(FairBucket.prototype, 'take');
  const charged = (counts: (controller: string, name: string) => boolean) =>
    take.mock.calls.reduce((sum, [[, controller, name], writes]) => sum + (counts(controller!, name!) ? writes : 0), 0);
  server.asked.length = 0;
  await live.live(MINUTES * 60);
  const steady = (charged(() => true) * 60) / MINUTES;
  const autoscalers = (charged((controller) => controller === 'horizontalpodautoscaler') * 60) / MINUTES;
  expect(server.asked).toHaveLength(30 * 4 * MINUTES);
  expect(await reasonsOf(cluster, 'app0')).toContain('ScalingActive True ValidMetricFound');
  for (const { status } of await items(cluster, '/apis/batch/v1/cronjobs'))
    expect(cluster.connection.now().getTime() - Date.parse(status.lastSuccessfulTime)).toBeLessThan(70_000);

  take.mockClear();
  await cluster.api.mergePatch(`${APPS}/deployments/app0`, {
    spec: { template: { metadata: { labels: { v: '2' } } } },
  });
  const isRolledOut = async () => (await live.pods('app0')).every(({ metadata }) => metadata.labels.v === '2');
  expect(await live.until(isRolledOut, 120)).toBeLessThan(120);
  const rollout = charged((controller) => !['horizontalpodautoscaler', 'cronjob'].includes(controller));
  const total = steady + ROLLOUTS_PER_HOUR * rollout;
  console.log(
    `writes an hour: ${total.toFixed()}, autoscalers ${autoscalers.toFixed()}; a rollout ${rollout.toFixed()}`,
  );
  expect(total).toBeLessThan(0.7 * DEFAULTS.controllerWritesPerHour);
  expect((await cluster.events()).filter((event) => event.startsWith('Controllers'))).toEqual([]);
}, 600_000);
