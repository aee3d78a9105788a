import { afterAll, expect, test, vi } from 'vitest';
import { Host } from '../hosted.ts';
import { APPS, template } from './support.ts';

afterAll(() => vi.useRealTimers());

test('a Cluster counts its failing workloads, and names none', async () => {
  const host = await Host.start();
  const loops = await host.create('shop', { settings: { simulatedNodes: 1 } });
  const deploy = (name: string, simulate: string, spec = {}) =>
    loops.api.create(`${APPS}/deployments`, {
      metadata: { name },
      spec: {
        replicas: 3,
        selector: { matchLabels: { name } },
        template: {
          ...template({}, spec),
          metadata: { labels: { name }, annotations: { 'gunwale.dev/simulate': simulate } },
        },
      },
    });
  const shownAfter = async (milliseconds: number) => {
    await loops.poke();
    await loops.pass(milliseconds);
    const condition = await host.condition('shop', 'WorkloadsFailing');
    return condition && `${condition.status} ${condition.message}`;
  };
  await deploy('sound', '');
  expect(await shownAfter(10_000)).toBeUndefined();
  await deploy('crashing', 'fail');
  await deploy('homeless', '', { nodeSelector: { absent: 'label' } });
  await deploy('slow', 'unready');
  expect(await shownAfter(10_000)).toBe('True 2 workloads are failing');
  expect(await shownAfter(60_000)).toBe('True 3 workloads are failing');
  for (const name of ['crashing', 'homeless', 'slow']) await loops.api.delete(`${APPS}/deployments/${name}`, {});
  expect(await shownAfter(60_000)).toBe('False ');

  const spec = {
    selector: { matchLabels: { app: 'web' } },
    template: template(undefined, { serviceAccountName: 'late' }),
  };
  for (const resource of ['statefulsets', 'daemonsets', 'replicasets'])
    await loops.api.create(`${APPS}/${resource}`, { metadata: { name: resource }, spec });
  await loops.api.create('/apis/batch/v1/namespaces/default/jobs', {
    metadata: { name: 'task' },
    spec: { template: template({}, { restartPolicy: 'Never', serviceAccountName: 'late' }) },
  });
  expect(await shownAfter(60_000)).toBe('True 4 workloads are failing');
  await loops.api.create('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'late' } });
  expect(await shownAfter(300_000)).toBe('False ');
  expect(await loops.outbox()).toEqual([]);
});

test('the count ends with the workload controllers, and returns with them', async () => {
  const host = await Host.start();
  const loops = await host.create('shop', { settings: { workloadControllers: true } });
  const shown = async () => {
    await loops.poke();
    await loops.pass(10_000);
    return (await host.condition('shop', 'WorkloadsFailing'))?.status;
  };
  await shown();
  await loops.api.create('/api/v1/namespaces/default/pods', { metadata: { name: 'homeless' }, spec: template().spec });
  expect(await shown()).toBe('True');
  await host.update('shop', { settings: { workloadControllers: false } });
  expect(await shown()).toBe('False');
  await host.update('shop', { settings: { workloadControllers: true } });
  expect(await shown()).toBe('True');
});
