import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE } from './rig/support/api.ts';
import { createCluster, updateCluster } from './rig/support/tenants.ts';

let rig: Rig;
beforeAll(async () => {
  rig = await startRig({ isolates: 3 });
});
afterAll(() => rig?.stop());

test('a suspended cluster serves no isolate, runs no controller and stays asleep until it is resumed', async () => {
  const cluster = await createCluster(rig, 'team', { settings: { workloadControllers: true, eventTTLSeconds: 9 } });
  const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'c', image: 'i' }] } };
  const body = { metadata: { name: 'c' }, spec: { schedule: '@every 2s', jobTemplate: { spec: { template } } } };
  const BATCH = '/apis/batch/v1/namespaces/default';
  const jobs = async (): Promise<number> => (await cluster.json<{ items: unknown[] }>(`${BATCH}/jobs`)).items.length;
  await cluster.json(`${BATCH}/cronjobs`, { body, isolate: 0 });
  const events = (await cluster.fetch(`${CORE}/secrets?watch=1`, { isolate: 1 })).text();
  await expect.poll(jobs).toBeGreaterThan(0);

  await updateCluster(rig, 'team', { suspended: true });
  expect(await events).toContain('"code":410');
  const statuses = (): Promise<number[]> =>
    Promise.all(
      [0, 1, 2].map(async (isolate) => {
        const response = await cluster.fetch(`${CORE}/configmaps`, { isolate });
        await response.arrayBuffer();
        return response.status;
      }),
    );
  expect(await statuses()).toEqual([503, 503, 503]);

  // An alarm that was set before may still fire once.
  const replicas = new RegExp(`^${cluster.uid}/main/`);
  const activity = async (): Promise<unknown[]> => {
    await rig.resetCounts();
    for (let i = 0; i < 4; i++) await Promise.all([statuses(), sleep(1_000)]);
    const calls = [rig.trace({ from: replicas, to: replicas }), rig.trace({ from: new RegExp(`${cluster.uid}$`) })];
    return (await Promise.all([...calls, rig.trace({ kind: 'alarm', to: replicas })])).flat();
  };
  await expect.poll(activity, { timeout: 60_000 }).toEqual([]);

  await updateCluster(rig, 'team', { suspended: false });
  expect(await statuses()).toEqual([200, 200, 200]);
  const before = await jobs();
  await expect.poll(jobs).toBeGreaterThan(before);
});
