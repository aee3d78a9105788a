/** A deployment that mixes one of the last three releases with the current code. */

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { KubeObject } from '../../src/machinery/api/object.ts';
import { RELEASE_0_2_0, RELEASE_0_3_0, RELEASE_0_4_0 } from '../support/release.ts';
import { DEFAULT_REGIONS } from './rig/platform/index.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, deploy, statusOf } from './rig/support/api.ts';
import { expectNothingLost, lead, switchObjects, versionsWith, watchLoad } from './rig/support/rolling.ts';
import { createCluster, deleteCluster, updateCluster } from './rig/support/tenants.ts';
import { CONFIG_MAPS, WriteLoad } from './rig/support/write-load.ts';

describe.each([
  ['0.2.0', RELEASE_0_2_0, false],
  ['0.3.0', RELEASE_0_3_0, false],
  ['0.3.0, with an isolate per cluster', RELEASE_0_3_0, true],
  ['0.4.0', RELEASE_0_4_0, false],
  ['0.4.0, with an isolate per cluster', RELEASE_0_4_0, true],
])('beside %s', (_, release, isolatesClusters) => {
  let rig: Rig;

  beforeAll(async () => {
    const versions = await versionsWith(release, isolatesClusters);
    // In one region, so that leadership stays where the test puts it.
    rig = await startRig({ versions, isolates: 2, rtt: 20, placement: { replicas: 3, locations: ['wnam'] } });
    await rig.switchVersion('worker-1', 'current');
  });
  afterAll(() => rig?.stop());

  it('serves creates, updates and watches through an upgrade and a rollback', async () => {
    const watches = await watchLoad(rig);
    const metadata = { name: 'updated' };
    await rig.json(CONFIG_MAPS, { body: { metadata } });
    await using load = new WriteLoad(rig, 'rolling');
    for (const version of ['current', 'released'])
      for (const id of [1, 2, 3]) {
        await rig.switchVersion(`default/main/${id}`, version);
        await load.progress(5);
        await lead(rig, id);
        for (const isolate of [0, 1]) {
          const data = { step: `${version} ${id} ${isolate}` };
          await rig.json(`${CONFIG_MAPS}/updated`, { method: 'PUT', body: { metadata, data }, isolate });
          expect(await rig.json(`${CONFIG_MAPS}/updated`, { isolate: 1 - isolate })).toMatchObject({ data });
        }
      }
    await expectNothingLost(rig, load, watches, [1, 2, 3]);
  });

  it('creates a cluster that both versions of the Worker serve', async () => {
    const cluster = await createCluster(rig, 'mixed');
    for (const isolate of [0, 1]) {
      const created = await cluster.json(CONFIG_MAPS, { body: { metadata: { name: `c${isolate}` } }, isolate });
      expect(await cluster.json(`${CONFIG_MAPS}/c${isolate}`, { isolate: 1 - isolate })).toEqual(created);
    }
    const callers = (await rig.trace({ kind: 'isolate', to: `isolate:${cluster.uid}` })).map(({ from }) => from);
    expect(['worker-0', 'worker-1'].map((name) => callers.includes(name))).toEqual([
      isolatesClusters,
      isolatesClusters,
    ]);
  });

  it('runs the workloads of a created cluster, and keeps its pods, while its objects are upgraded and rolled back', async () => {
    const cluster = await createCluster(rig, 'workloads', { settings: { simulatedNodes: 2 } });
    const path = '/apis/apps/v1/namespaces/default/deployments/web';
    await deploy(cluster, 'web', 0);
    let pods: string[] = [];
    const addPod = async (isolate: number): Promise<void> => {
      const replicas = pods.length + 1;
      await cluster.json(path, { method: 'PATCH', body: { spec: { replicas } }, isolate });
      const other = { isolate: 1 - isolate };
      await expect.poll(() => cluster.json(path, other)).toMatchObject({ status: { readyReplicas: replicas } });
      const { items } = await cluster.json<{ items: KubeObject[] }>(`${CORE}/pods`, other);
      const uids = items.map(({ metadata }) => metadata.uid!);
      expect([uids.length, pods.filter((uid) => !uids.includes(uid))]).toEqual([replicas, []]);
      pods = uids;
    };
    await addPod(0);
    // In this order, each version's controllers and Worker meet a group that has only the other's replicas.
    for (const version of ['current', 'released'])
      for (const objects of ['', '/main/1', '/main/[23]', '/telemetry']) {
        await switchObjects(rig, new RegExp(`^${cluster.uid}${objects}$`), version);
        for (const isolate of [0, 1]) {
          await addPod(isolate);
          expect(await (await cluster.fetch('/metrics', { isolate })).text()).toContain('apiserver_request_total{');
        }
      }
  }, 400_000);

  it('manages clusters whose objects have another version than the dispatcher', async () => {
    const { uid } = await createCluster(rig, 'newer', { jurisdiction: 'eu', replicas: 1 });
    await rig.switchVersion(uid, 'current');
    await updateCluster(rig, 'newer', { suspended: true });
    await rig.switchVersion('system', 'current');
    await updateCluster(rig, 'default', { limits: { watches: 500 } });
    for (const spec of [{}, { jurisdiction: 'eu' } as const]) {
      const older = await createCluster(rig, 'older', { ...spec, replicas: 1 });
      await updateCluster(rig, 'older', { suspended: true });
      expect((await older.fetch(CONFIG_MAPS)).status).toBe(503);
      await deleteCluster(rig, 'older');
    }
  });

  it('replaces lost controllers in a group with a released replica and Worker', async () => {
    for (const name of ['default/main/1', 'default/main/2', 'default@1', 'default/telemetry@1'])
      await rig.switchVersion(name, 'current');
    await lead(rig, 1);
    await rig.configure({
      faults: [
        { kind: 'retryable', to: 'default' },
        { kind: 'retryable', from: 'default' },
      ],
    });
    await rig.json('/api/v1/namespaces', { body: { metadata: { name: 'during' } }, isolate: 0 });
    const path = '/api/v1/namespaces/during';
    await rig.json(path, { method: 'DELETE', isolate: 0 });
    for (const isolate of [0, 1]) await expect.poll(() => statusOf(rig, path, { isolate })).toBe(404);
    expect(await rig.trace({ from: 'default@1', operation: /^propose/ })).not.toEqual([]);
  });
});

describe('0.4.0, on the storage of replicas that slept in three regions', () => {
  const LEASE = '/apis/coordination.k8s.io/v1/namespaces/default/leases';
  const EVENTS = `${CORE}/events`;
  const EVENT_SECONDS = 15;
  let rig: Rig;
  let writes = 0;

  beforeAll(async () => {
    rig = await startRig({
      versions: await versionsWith(RELEASE_0_4_0),
      legacyConfig: true,
      rtt: 20,
      placement: { replicas: 3, locations: DEFAULT_REGIONS.slice(0, 3) },
      settings: { eventTTLSeconds: EVENT_SECONDS },
    });
    await rig.json(LEASE, { body: { metadata: { name: 'a' }, spec: { leaseTransitions: 0 } } });
  });
  afterAll(() => rig?.stop());

  const switchReplicas = (version: string) => switchObjects(rig, /^default\/main\/\d$/, version);
  const count = async (path: string) => (await rig.json<{ items: KubeObject[] }>(path)).items.length;

  it('keeps the writes that only the log holds, and so does the next upgrade', async () => {
    for (const version of ['current', 'released', 'current', 'released', 'current']) {
      await switchReplicas(version);
      expect(await rig.json(`${LEASE}/a`)).toMatchObject({ spec: { leaseTransitions: writes } });
      expect(await count(`${CONFIG_MAPS}?labelSelector=kept`)).toBe(writes);
      // Until the group sleeps after its election. The last write then stays in doubt.
      await sleep(4_000);
      for (let i = 0; i < 2; i++) {
        await rig.json(CONFIG_MAPS, { body: { metadata: { name: `c${++writes}`, labels: { kept: 'yes' } } } });
        await rig.json(`${LEASE}/a`, { method: 'PATCH', body: { spec: { leaseTransitions: writes } } });
        await sleep(500);
      }
    }
    await rig.json(CONFIG_MAPS, { body: { metadata: { name: 'last' } } });
    const states = () =>
      Promise.all([1, 2, 3].map(async (id) => JSON.stringify((await rig.replicaStatus(id)).scalars)));
    await expect.poll(async () => new Set(await states()).size).toBe(1);
  });

  it('serves the events in spans without expiring them, which the next upgrade does', async () => {
    const create = (name: string) => {
      const involvedObject = { kind: 'Pod', namespace: 'default', name };
      return rig.json(EVENTS, { body: { metadata: { name, labels: { batch: name[0] } }, involvedObject } });
    };
    await switchReplicas('current');
    await Promise.all(Array.from({ length: 40 }, (_, i) => create(`a${i}`)));
    await expect.poll(async () => (await rig.replicaStatus(1)).quiescent).toBe(true);
    await sleep(1_000);
    await switchReplicas('released');
    expect(await count(EVENTS)).toBe(40);
    await rig.json(`${EVENTS}/a0`, { method: 'DELETE' });
    await create('b');
    await expect.poll(() => count(`${EVENTS}?labelSelector=batch=b`), { timeout: 3_000 * EVENT_SECONDS }).toBe(0);
    expect(await count(EVENTS)).toBeGreaterThan(0);
    await switchReplicas('current');
    await expect.poll(() => count(EVENTS)).toBe(0);
  });
});
