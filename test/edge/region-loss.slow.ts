/** What users in the other regions see when the first one is lost, with the leaders and every single object. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { CLUSTERS_PATH, TENANCY_VERSION } from '../../src/apiserver/tenants/cluster-resource.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, deploy, named, statusOf } from './rig/support/api.ts';
import {
  awaitCluster,
  type ClusterClient,
  createCluster,
  deleteCluster,
  type RigCluster,
  systemOf,
  updateCluster,
} from './rig/support/tenants.ts';

const settings = { simulatedNodes: 2 };
const WAIT = { timeout: 90_000, interval: 500 };

async function runningPods(cluster: ClusterClient): Promise<string[]> {
  const path = `${CORE}/pods?fieldSelector=status.phase=Running`;
  return (await cluster.json<{ items: { metadata: { uid: string } }[] }>(path)).items.map(
    ({ metadata }) => metadata.uid,
  );
}

describe.each(['retryable', 'silent'] as const)('with a %s fault around the first region', (kind) => {
  let rig: Rig;
  let team: RigCluster;
  let before: string[];
  let lostAt: number;
  const report = (what: string) => console.log(`${kind}: ${what} after ${((Date.now() - lostAt) / 1000).toFixed()} s`);
  const controllersOf = (uid: string) =>
    rig
      .objects()
      .filter(({ className, name }) => className === 'ControlLoops' && name.startsWith(uid) && /@\d/.test(name));

  beforeAll(async () => {
    const placement = { replicas: 3 as const, locations: ['wnam' as const, 'enam' as const, 'weur' as const] };
    rig = await startRig({ rtt: 100, regions: ['enam', 'weur', 'wnam'], placement, settings });
    rig.pin('enam');
    team = await createCluster(rig, 'team', { settings });
    await deploy(team, 'before', 2);
    await vi.waitUntil(async () => (await runningPods(team)).length === 2, WAIT);
    before = await runningPods(team);
    await rig.configure({ faults: [{ kind, region: 'wnam' }] });
    lostAt = Date.now();
  });
  afterAll(() => rig?.stop());

  test('pods are scheduled and clusters created, and no pod is evicted', async () => {
    const rollOut = async (cluster: ClusterClient, pods: number) => {
      await deploy(cluster, 'during', 2);
      await expect.poll(() => runningPods(cluster), WAIT).toHaveLength(pods);
      report('pods run');
    };
    const created = createCluster(rig, 'new', { locations: ['weur'] }).then(() => report('a new cluster is ready'));
    const partial = createCluster(rig, 'partial').then(({ object }) => expect(object.status?.members).toEqual([2, 3]));
    await Promise.all([rollOut(team, 4), rollOut(rig, 2), created, partial]);
    expect(await runningPods(team)).toEqual(expect.arrayContaining(before));
    for (const uid of [team.uid, 'default', 'system']) expect(controllersOf(uid), uid).toHaveLength(1);
  });

  test('the metrics show the lost replica', async () => {
    lostAt = Date.now();
    const text = await (await team.fetch('/metrics')).text();
    report('a scrape ends');
    expect(text).toContain('gunwale_raft_replica_up{replica="1",shard="main"} 0');
    expect(text).toContain('gunwale_telemetry_up 1');
    expect(text).toContain('workqueue_depth');
    expect(text).toContain('apiserver_request_total');
  });

  test('clusters are deleted and expire', async () => {
    const body = {
      apiVersion: TENANCY_VERSION,
      kind: 'Cluster',
      ...named('brief'),
      spec: { locations: ['weur'], ttl: '5s' },
    };
    await systemOf(rig).json(CLUSTERS_PATH, { body });
    await deleteCluster(rig, 'new');
    const path = `/clusters/system${CLUSTERS_PATH}/brief`;
    await expect.poll(() => statusOf(rig, path, { token: rig.operatorToken }), WAIT).toBe(404);
  });

  test('a cluster moves out of the region', async () => {
    lostAt = Date.now();
    const spec = { locations: ['enam', 'weur', 'eeur'] };
    await systemOf(rig).json(`${CLUSTERS_PATH}/team`, { method: 'PATCH', body: { spec } });
    const status = () => rig.replicaStatus(2, team.uid);
    await expect.poll(status, WAIT).toMatchObject({ membership: { voters: [2, 3, 4], votersOutgoing: [] } });
    report('a move has its new voters');
  });

  test('when the region returns, the move ends and one object runs the controllers', async () => {
    await rig.configure({ faults: [] });
    await awaitCluster(rig, 'team');
    // The first object and its stand-ins also serve the Cluster controller, whose runs from the outage end only now.
    const calls = async () => {
      await rig.resetCounts();
      await sleep(6_000);
      return rig.trace({ from: new RegExp(`^${team.uid}(@[a-z]+)?$`) });
    };
    await expect.poll(calls, WAIT).toEqual([]);
    await deploy(team, 'after', 2);
    await expect.poll(() => runningPods(team), WAIT).toHaveLength(6);
    await sleep(2_000);
    const writers = await rig.trace({
      from: new RegExp(`^${team.uid}(@|$)`),
      to: new RegExp(`^${team.uid}/main`),
      operation: /^propose/,
    });
    expect(new Set(writers.map(({ from }) => from))).toEqual(new Set([`${team.uid}@1`]));
    expect(await (await team.fetch('/metrics')).text()).toContain('apiserver_request_total');
    await updateCluster(rig, 'team', { limits: { watches: 500 } });
    const leftBehind = rig.objects().filter(({ name, region }) => name.startsWith(team.uid) && region === 'wnam');
    for (const { name } of leftBehind) expect(await rig.trace({ to: name, kind: 'fetch' }), name).toEqual([]);
    await deleteCluster(rig, 'team');
    for (const to of [`${team.uid}@1`, `${team.uid}/telemetry`, `${team.uid}/telemetry@1`])
      expect(await rig.trace({ to, operation: 'purge' }), to).not.toEqual([]);
  });

  test('a cluster that was created meanwhile gets its third replica', async () => {
    const { status } = await awaitCluster(rig, 'partial', (cluster) => cluster.status?.members?.length === 3);
    expect(status?.members).toEqual([2, 3, 4]);
  });
});
