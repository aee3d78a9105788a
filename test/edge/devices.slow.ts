/** Device allocation in the deployed bundle: across the loss of the controllers' region, in a clone, and with taints. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Tree } from '../e2e/api.ts';
import { allocatedTwice } from '../upstream/devices/checker.ts';
import { claimsOf, DRA } from '../upstream/devices/site.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, named } from './rig/support/api.ts';
import { type ClusterClient, createCluster, type RigCluster } from './rig/support/tenants.ts';

const [NODES, DEVICES, PODS] = [4, 120, 130];
const WAIT = { timeout: 150_000, interval: 200 };
const settings = { simulatedNodes: NODES };

const itemsOf = async (cluster: ClusterClient, path: string): Promise<Tree[]> => (await cluster.json<Tree>(path)).items;
const running = (cluster: ClusterClient) => itemsOf(cluster, `${CORE}/pods?fieldSelector=status.phase=Running`);
const allocated = async (cluster: ClusterClient) =>
  (await itemsOf(cluster, claimsOf('default'))).filter(({ status }) => status.allocation);

describe.each([false, true])('with isolateClusters %s', (isolateClusters) => {
  let rig: Rig;
  let team: RigCluster;
  beforeAll(async () => {
    const placement = { replicas: 3 as const, locations: ['wnam' as const, 'enam' as const, 'weur' as const] };
    rig = await startRig({ rtt: 100, regions: ['enam', 'weur', 'wnam'], placement, isolateClusters });
    rig.pin('enam');
    team = await createCluster(rig, 'team', {
      settings,
      ...(isolateClusters && { shards: ['leases'] }),
    });
    const devices = Array.from({ length: DEVICES / NODES }, (_, i) => ({ name: `gpu-${i}` }));
    for (let i = 0; i < NODES; i++) {
      const nodeName = `simulated-${i}`;
      const spec = { driver: 'example.com', nodeName, pool: { name: nodeName, resourceSliceCount: 1 }, devices };
      await team.json(`${DRA}/resourceslices`, { body: named(nodeName, { spec }) });
    }
    const selectors = [{ cel: { expression: "device.driver == 'example.com'" } }];
    const spec = { selectors, extendedResourceName: 'example.com/gpu' };
    await team.json(`${DRA}/deviceclasses`, { body: named('gpu', { spec }) });
  });
  afterAll(() => rig?.stop());

  test('every device goes to one pod, although the region of the controllers is lost halfway', async () => {
    const containers = [{ name: 'c', image: 'i', resources: { limits: { 'example.com/gpu': '1' } } }];
    const template = { metadata: { labels: { app: 'train' } }, spec: { containers } };
    const spec = { replicas: PODS, selector: { matchLabels: { app: 'train' } }, template };
    await team.json('/apis/apps/v1/namespaces/default/deployments', { body: named('train', { spec }) });
    await expect.poll(async () => (await allocated(team)).length, WAIT).toBeGreaterThan(0);
    await rig.configure({ faults: [{ kind: 'silent', region: 'wnam' }] });
    await expect.poll(() => running(team), WAIT).toHaveLength(DEVICES);
    expect(rig.objects().filter(({ name }) => name === `${team.uid}@1`)).toHaveLength(1);
    await rig.configure({ faults: [] });
    const claims = await allocated(team);
    expect([claims.length, allocatedTwice(claims)]).toEqual([DEVICES, []]);
  });

  test('a clone keeps the allocations, and gives a freed device to another pod', async () => {
    const clone = await createCluster(rig, 'clone', { from: 'team', settings });
    const statuses = async (cluster: ClusterClient) => (await allocated(cluster)).map(({ status }) => status);
    expect(await statuses(clone)).toEqual(await statuses(team));
    const { name } = (await running(clone))[0].metadata;
    await clone.json(`${CORE}/pods/${name}?gracePeriodSeconds=0`, { method: 'DELETE' });
    await expect.poll(() => running(clone), WAIT).toHaveLength(DEVICES);
    expect(allocatedTwice(await allocated(clone))).toEqual([]);
  });

  test('a pod waits for a slice and a binding condition, beside an endless search, until a taint evicts it', async () => {
    const lab = await createCluster(rig, 'lab', { settings: { simulatedNodes: 1 } });
    const patch = (path: string, body: object) =>
      lab.json(path, { method: 'PATCH', headers: { 'Content-Type': 'application/merge-patch+json' }, body });
    const podOf = async (name: string) =>
      (await itemsOf(lab, `${CORE}/pods`)).find((pod) => pod.metadata.name === name);
    const messageOf = async (name: string) => (await podOf(name)).status.conditions?.[0].message;
    /** Each request wants its devices on one root. */
    const submit = async (name: string, length: number, count: number) => {
      const requests = Array.from({ length }, (_, i) => ({
        name: `r${i}`,
        exactly: { deviceClassName: 'gpu', count },
      }));
      const constraints = requests.map((one) => ({ matchAttribute: 'example.com/root', requests: [one.name] }));
      await lab.json(claimsOf('default'), { body: named(name, { spec: { devices: { requests, constraints } } }) });
      const resourceClaims = [{ name: 'gpu', resourceClaimName: name }];
      const spec = { containers: [{ name: 'c', image: 'i' }], resourceClaims, terminationGracePeriodSeconds: 0 };
      await lab.json(`${CORE}/pods`, { body: named(name, { spec }) });
    };
    await lab.json(`${DRA}/deviceclasses`, { body: named('gpu', { spec: {} }) });
    await submit('small', 1, 1);
    await expect.poll(() => messageOf('small'), WAIT).toContain('cannot allocate all claims');

    const conditions = { bindingConditions: ['Attached'], bindingFailureConditions: ['Failed'] };
    const devices = Array.from({ length: 45 }, (_, i) => ({
      name: `gpu-${i}`,
      attributes: { root: { int: Math.floor(i / 3) } },
      ...conditions,
    }));
    const pool = { name: 'pool', resourceSliceCount: 1 };
    const spec = { driver: 'example.com', nodeName: 'simulated-0', pool, devices };
    await lab.json(`${DRA}/resourceslices`, { body: named('pool', { spec }) });
    await expect.poll(() => allocated(lab), WAIT).toHaveLength(1);
    // No bound sees that 15 roots of three devices are too few for 16 pairs.
    await submit('large', 16, 2);
    await expect.poll(() => messageOf('large'), WAIT).toContain('the search reached its limit of steps');
    expect((await podOf('small')).spec.nodeName).toBeUndefined();

    const attached = { type: 'Attached', status: 'True', reason: 'Done', lastTransitionTime: '2020-01-01T00:00:00Z' };
    const status = { devices: [{ driver: 'example.com', pool: 'pool', device: 'gpu-0', conditions: [attached] }] };
    await patch(`${claimsOf('default')}/small/status`, { status });
    await expect.poll(() => running(lab), WAIT).toMatchObject([{ metadata: { name: 'small' } }]);

    const taints = [{ key: 'example.com/broken', effect: 'NoExecute' }];
    await patch(`${DRA}/resourceslices/pool`, { spec: { devices: devices.map((one) => ({ ...one, taints })) } });
    await expect.poll(() => podOf('small'), WAIT).toBeUndefined();
    await expect.poll(() => allocated(lab), WAIT).toEqual([]);
  });
});
