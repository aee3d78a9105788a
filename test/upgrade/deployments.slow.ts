/** Deployments with every kind of cluster that a release had. Their controllers run throughout. */
import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { parse, stringify } from 'yaml';
import { PATCH_VERSIONS } from '../../src/machinery/api/releases.ts';
import { type Api, type Tree, until } from '../e2e/api.ts';
import { readLiveFiles } from '../support/live-files.ts';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';
import { RELEASE_0_1_0, RELEASE_0_2_0, RELEASE_0_3_0, RELEASE_0_4_0, releaseFolder } from '../support/release.ts';
import {
  breakEngines,
  ClusterApi,
  COLLECTIONS,
  CORE,
  command,
  containers,
  crash,
  create,
  dump,
  listClusters,
  populate,
  restorable,
  scheduledSnapshots,
  votersOf,
  withoutVersions,
  workload,
} from './support.ts';

type Objects = Record<string, Tree>;
/** Leaves out what may differ from the release's objects. */
type Comparable = (objects: Objects) => Objects;

/** The flags of `cluster create` by name. `default` has two shards. */
const CLUSTERS: Record<string, string[]> = {
  encrypted: [],
  workloads: ['--simulated-nodes=2'],
  'v1-37': ['--kubernetes-version=1.37', '--replicas=1'],
  offline: ['--offline', '--skip-simulated-webhooks', '--replicas=1'],
  suspended: ['--replicas=1'],
  sharded: ['--shard=events,leases'],
  devices: ['--simulated-nodes=1', '--simulated-metrics', '--replicas=1'],
  protected: ['--deletion-protection', '--replicas=1'],
  /** Deleted, and brought back from a backup. */
  revived: ['--replicas=1'],
  /** Gets `spec.nodes`. test/containers/upgrade.slow.ts runs such nodes. */
  containers: ['--replicas=1'],
};
const OF_0_1_0 = ['default', 'encrypted', 'workloads'];
const OF_0_2_0 = [...OF_0_1_0, 'v1-37', 'offline', 'suspended'];
const OF_0_3_0 = [...OF_0_2_0, 'sharded'];
const RELEASES = [
  { version: '0.1.0', commit: RELEASE_0_1_0, names: OF_0_1_0 },
  { version: '0.2.0', commit: RELEASE_0_2_0, names: OF_0_2_0 },
  { version: '0.3.0', commit: RELEASE_0_3_0, names: OF_0_3_0 },
  { version: '0.4.0', commit: RELEASE_0_4_0, names: [...OF_0_3_0, 'devices', 'protected', 'revived', 'containers'] },
];

const APPS = '/apis/apps/v1/namespaces/kept';
const JOBS = '/apis/batch/v1/namespaces/kept/jobs';
const MAPS = `${CORE}/configmaps`;
const DEVICES = '/apis/resource.k8s.io/v1';
const SECRET = 'cGxhaW50ZXh0LW9mLWEtc2VjcmV0';
const SETUP_MS = 900_000;
/** `expect.poll` does not work in hooks. */
const eventually = (check: () => Promise<void>): Promise<void> => vi.waitFor(check, { timeout: 60_000, interval: 200 });

/** Its Service does not exist, so it rejects what it selects, unless the cluster is offline. */
const WEBHOOK = {
  name: 'absent.example.com',
  admissionReviewVersions: ['v1'],
  sideEffects: 'None',
  clientConfig: { service: { namespace: 'kept', name: 'absent' } },
  objectSelector: { matchLabels: { webhook: 'yes' } },
  rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['configmaps'] }],
};

async function addObjects(api: Api): Promise<void> {
  await create(api, `${CORE}/secrets`, { metadata: { name: 'hidden' }, data: { secret: SECRET } });
  const { uid } = (await create(api, MAPS, { metadata: { name: 'owner' } })).metadata;
  const ownerReferences = [{ apiVersion: 'v1', kind: 'ConfigMap', name: 'owner', uid }];
  await create(api, MAPS, { metadata: { name: 'dependent', ownerReferences } });
  const webhooks = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations';
  await create(api, webhooks, { metadata: { name: 'absent' }, webhooks: [WEBHOOK] });
}

async function addWorkloads(api: Api, commit: string): Promise<void> {
  const [db, metadata] = [workload('db', 2), { name: 'web' }];
  const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: claim }];
  await create(api, `${APPS}/statefulsets`, { ...db, spec: { ...db.spec, volumeClaimTemplates } });
  await create(api, `${APPS}/deployments`, workload('web', 3));
  // Releases before 0.3.0 ran a pod that a kubelet would refuse.
  const runsAnyPod = commit === RELEASE_0_1_0 || commit === RELEASE_0_2_0;
  const refused = workload('refused', 1, { containers: [{ name: 'c', image: 'UPPER' }] });
  // The default deadline would change its status after ten minutes.
  await create(api, `${APPS}/deployments`, { ...refused, spec: { ...refused.spec, progressDeadlineSeconds: 86_400 } });
  await create(api, `${APPS}/daemonsets`, workload('agent'));
  const template = { spec: { containers, restartPolicy: 'Never' } };
  await create(api, JOBS, { metadata: { name: 'task' }, spec: { template } });
  const spec = { type: 'LoadBalancer', selector: metadata, ports: [{ port: 80 }] };
  await create(api, `${CORE}/services`, { metadata, spec });
  const statuses = {
    [`${APPS}/statefulsets/db`]: { availableReplicas: 2 },
    [`${APPS}/deployments/web`]: { availableReplicas: 3 },
    [`${APPS}/deployments/refused`]: runsAnyPod ? { availableReplicas: 1 } : { unavailableReplicas: 1 },
    [`${APPS}/daemonsets/agent`]: { numberAvailable: 2 },
    [`${JOBS}/task`]: { completionTime: expect.any(String) },
  };
  for (const [path, status] of Object.entries(statuses))
    await eventually(async () => expect((await api.get(path)).json.status).toMatchObject(status));
}

/** Returns the device that the scheduler gives a new pod, once that pod is ready. */
async function runOnDevice(api: Api, name: string): Promise<string> {
  const resources = { limits: { 'example.com/gpu': '1' } };
  await create(api, `${CORE}/pods`, { metadata: { name }, spec: { containers: [{ ...containers[0], resources }] } });
  const statusOf = async (): Promise<Tree> => (await api.get(`${CORE}/pods/${name}`)).json.status;
  await eventually(async () => expect((await statusOf()).containerStatuses).toMatchObject([{ ready: true }]));
  const { resourceClaimName } = (await statusOf()).extendedResourceClaimStatus;
  const { status } = (await api.get(`${DEVICES}/namespaces/kept/resourceclaims/${resourceClaimName}`)).json;
  return status.allocation.devices.results[0].device;
}

async function addDevices(api: Api): Promise<void> {
  const metadata = { name: 'gpu' };
  await create(api, `${DEVICES}/deviceclasses`, { metadata, spec: { extendedResourceName: 'example.com/gpu' } });
  const pool = { name: 'gpu', generation: 1, resourceSliceCount: 1 };
  const devices = [{ name: 'gpu-0' }, { name: 'gpu-1' }];
  const spec = { driver: 'gpu.example.com', nodeName: 'simulated-0', pool, devices };
  await create(api, `${DEVICES}/resourceslices`, { metadata, spec });
  expect(await runOnDevice(api, 'train')).toBe('gpu-0');
}

/** The objects once the controllers have done new work and change nothing more, except those that tests add. */
async function settled(api: Api): Promise<Objects> {
  const { name } = (await create(api, '/api/v1/namespaces', { metadata: { generateName: 'added-' } })).metadata;
  await eventually(async () =>
    expect((await api.get(`/api/v1/namespaces/${name}/serviceaccounts/default`)).code).toBe(200),
  );
  const isAdded = ({ metadata }: Tree): boolean =>
    [metadata.name, metadata.namespace].some((each) => each?.startsWith('added-'));
  let objects: Objects = {};
  const isUnchanged = async (): Promise<boolean> => {
    const previous = objects;
    objects = Object.fromEntries(Object.entries(await dump(api)).filter(([, object]) => !isAdded(object)));
    return isDeepStrictEqual(objects, previous);
  };
  await until(isUnchanged, 'the controllers to settle');
  expect(Object.keys(objects).length).toBeGreaterThan(150);
  return objects;
}

/** A simulated kubelet adds an empty `status.resources` to a pod of these releases when it next looks at it. */
function dropPodResources({ metadata, status }: Tree): void {
  const { resources = {} } = status;
  expect(resources).toEqual({});
  delete status.resources;
  delete metadata.resourceVersion;
  const kubelet = metadata.managedFields.find(({ manager }: Tree) => manager === 'simulated-kubelet');
  delete kubelet.time;
  delete kubelet.fieldsV1['f:status']['f:resources'];
}

/** For a restore, and for the upgrade from 0.1.0, after which the kubelet looks at every pod. */
function withoutPodResources(objects: Objects): Objects {
  const copy = { ...objects };
  for (const key of Object.keys(copy).filter((one) => one.startsWith('/api/v1/pods '))) {
    copy[key] = structuredClone(copy[key]);
    dropPodResources(copy[key]);
  }
  return copy;
}

/** Since 0.2.0, simulated nodes report a later patch release, and their StorageClass allows expansion. */
function updateSimulation(objects: Objects): void {
  for (const [key, object] of Object.entries(objects)) {
    if (key.startsWith('/api/v1/nodes ')) object.status.nodeInfo.kubeletVersion = `v${PATCH_VERSIONS['1.36']}`;
    else if (key.startsWith('/apis/storage.k8s.io/v1/storageclasses ')) object.allowVolumeExpansion = true;
    else continue;
    Object.assign(object.metadata, { managedFields: expect.any(Array), resourceVersion: expect.any(String) });
  }
}

breakEngines();

describe.each(RELEASES)('release $version', ({ commit, names }) => {
  const suspends = names.includes('suspended');
  const hasBackup = commit !== RELEASE_0_1_0;
  const isOf0_4_0 = names.includes('devices');
  let server: StartedCluster;
  /** Of the release's server. It also holds the kubeconfigs, snapshots and backup. */
  let folder: string;
  let port: string;
  let clusters: Tree[];
  let scheduled: string;
  const before: Record<string, Objects> = {};
  const tokens: Record<string, string> = {};
  /** Two writes to each of COLLECTIONS, which follow the snapshots and the backup. */
  const lastWrites: Record<string, Tree[][]> = {};

  const fileOf = (name: string): string => join(folder, `${name}.kubeconfig`);
  const apiOf = (name: string): Api => new ClusterApi(fileOf(name));
  const gunwale = (...args: string[]): Promise<string> => command(server, args);

  beforeAll(async () => {
    const root = releaseFolder(commit);
    server = await startLocalCluster(['--shards=2'], undefined, root);
    [folder, port] = [server.folder, String(server.run().port)];
    const released = (...args: string[]): Promise<string> => command(server, args, root);
    copyFileSync(server.run().kubeconfig, fileOf('default'));
    copyFileSync(join(folder, 'data/operator.kubeconfig'), fileOf('system'));
    writeFileSync(join(folder, 'passphrase'), 'correct horse battery staple');
    for (const name of names) {
      if (name !== 'default') {
        await released('cluster', 'create', name, ...CLUSTERS[name]!);
        writeFileSync(fileOf(name), await released('cluster', 'kubeconfig', name));
      }
      tokens[name] = await populate(apiOf(name));
      await addObjects(apiOf(name));
    }
    await addWorkloads(apiOf('workloads'), commit);
    if (isOf0_4_0) {
      await addDevices(apiOf('devices'));
      await released('cluster', 'update', 'containers', '--nodes=2', '--no-wait');
      await released('backup', 'save', 'early.backup');
      await released('cluster', 'delete', 'revived');
      await released('backup', 'restore', 'early.backup', '--cluster=revived');
    }
    await released('cluster', 'encrypt', 'encrypted', '--rotate-key');
    for (const name of names) before[name] = await settled(apiOf(name));
    if (commit === RELEASE_0_1_0) updateSimulation(before.workloads!);

    if (suspends) await released('cluster', 'suspend', 'suspended');
    for (const name of names) await released('snapshot', 'save', name, `${name}.snapshot`);
    await released('snapshot', 'save', 'encrypted', 'locked.snapshot', '--key-file=passphrase');
    await released('cluster', 'update', 'encrypted', '--snapshot-interval=1s');
    await eventually(async () => expect(await scheduledSnapshots(apiOf('system'), 'encrypted')).not.toEqual([]));
    await released('cluster', 'update', 'encrypted', '--snapshot-interval=24h');
    scheduled = (await scheduledSnapshots(apiOf('system'), 'encrypted'))[0].name;
    if (hasBackup) {
      await released('quota', 'set', '--default', '--clusters=9', ...(isOf0_4_0 ? ['--nodes=3'] : []));
      await released('backup', 'save', 'all.backup');
      await released('cluster', 'resume', 'suspended');
    }

    for (const name of names) {
      const write = (path: string): Promise<Tree> =>
        create(apiOf(name), path, { metadata: { generateName: 'added-' } });
      lastWrites[name] = await Promise.all(COLLECTIONS.map(async (path) => [await write(path), await write(path)]));
    }
    if (suspends) await released('cluster', 'suspend', 'suspended');
    clusters = await listClusters(apiOf('system'));
    await crash(server);
    server = await startLocalCluster(['--port', port], folder);
  }, SETUP_MS);

  afterAll(async () => {
    await server?.stop();
    if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
  });

  /** The cluster has the objects, the version and the offline setting that the release gave `source`. */
  async function expectWhole(name: string, source: string, comparable: Comparable): Promise<void> {
    const api = apiOf(name);
    await eventually(async () => expect(comparable(await settled(api))).toEqual(comparable(before[source]!)));
    expect((await api.get('/version')).json.minor).toBe(source === 'v1-37' ? '37' : '36');
    const { code, text } = await api.post(MAPS, { metadata: { generateName: 'added-', labels: { webhook: 'yes' } } });
    expect([code, text.includes(WEBHOOK.name)]).toEqual(source === 'offline' ? [201, false] : [500, true]);
  }

  function testDeployment(comparable: Comparable): void {
    test('has its Cluster objects, read with the old operator token', async () => {
      expect(clusters.map(({ name }) => name)).toEqual([...names, 'system'].sort());
      expect(await listClusters(apiOf('system'))).toEqual(clusters);
    });

    test('has both shards of default', async () => {
      for (const shard of ['main', 'volatile']) expect(await votersOf(apiOf('default'), shard)).toHaveLength(3);
    });

    if (names.includes('sharded'))
      test('has the shards for events and leases', async () => {
        const operator = readFileSync(fileOf('system'), 'utf8').replace('/clusters/system', '/clusters/sharded');
        writeFileSync(fileOf('operator'), operator);
        for (const shard of ['main', 'events', 'leases'])
          expect(await votersOf(apiOf('operator'), shard)).toHaveLength(3);
      });

    if (suspends) {
      test('keeps its quota', async () => {
        expect(await gunwale('quota', 'list')).toMatch(/default +<all> +9 /);
      });

      test('keeps a cluster suspended until it is resumed', async () => {
        // An update waits for the Cluster controller.
        await gunwale('cluster', 'update', 'suspended', '--watch-limit=500');
        const { code, json } = await apiOf('suspended').get(MAPS);
        expect([code, json.message]).toEqual([503, expect.stringContaining('suspended')]);
        await gunwale('cluster', 'resume', 'suspended');
        await eventually(async () => expect((await apiOf('suspended').get(MAPS)).code).toBe(200));
      });
    }

    test.each(names)('has every object and the settings of %s, read with the old kubeconfig', async (name) => {
      await expectWhole(name, name, comparable);
    });

    if (isOf0_4_0) {
      test('keeps its quota of nodes, and refuses to delete a protected cluster', async () => {
        expect(JSON.parse(await gunwale('quota', 'list', '--output=json')).items).toMatchObject([
          { spec: { nodes: 3 } },
        ]);
        await expect(gunwale('cluster', 'delete', 'protected')).rejects.toThrow('deletion protection');
      });

      test('keeps a device allocated, and serves the metrics of its pod', async () => {
        const api = apiOf('devices');
        expect(await runOnDevice(api, 'added-1')).toBe('gpu-1');
        const { json } = await api.get('/apis/metrics.k8s.io/v1beta1/namespaces/kept/pods/train');
        expect(json.containers).toMatchObject([{ name: 'c', usage: { cpu: expect.any(String) } }]);
      });
    }

    test.each(names)('accepts an old service account token of %s with its old permissions', async (name) => {
      const users = [{ user: { token: tokens[name] } }];
      writeFileSync(fileOf('reader'), stringify({ ...parse(readFileSync(fileOf(name), 'utf8')), users }));
      expect((await apiOf('reader').get(MAPS)).code).toBe(200);
      expect((await apiOf('reader').get(`${CORE}/secrets`)).code).toBe(403);
    });

    test('keeps old and new Secrets encrypted', async () => {
      await create(apiOf('encrypted'), `${CORE}/secrets`, { metadata: { name: 'added-1' }, data: { secret: SECRET } });
      const files = readLiveFiles(join(server.folder, 'data/api')).map(({ bytes }) => bytes);
      const isStored = (text: string): boolean => files.some((bytes) => bytes.includes(text));
      expect(['hidden', 'added-1'].map((name) => isStored(`/registry/secrets/kept/${name}`))).toEqual([true, true]);
      expect([SECRET, atob(SECRET)].filter(isStored)).toEqual([]);
    });

    test.each(names)('collects the garbage of an old owner in %s', async (name) => {
      expect((await apiOf(name).delete(`${MAPS}/owner`)).code).toBe(200);
      await eventually(async () => expect((await apiOf(name).get(`${MAPS}/dependent`)).code).toBe(404));
    });

    test('scales old workloads, and replaces or restarts no pod when their controllers run', async () => {
      const api = apiOf('workloads');
      const podsOf = (objects: Objects): Objects[] =>
        Object.entries(objects)
          .filter(([key]) => key.startsWith('/api/v1/pods '))
          .map(([, { metadata, spec, status }]) => ({ uid: metadata.uid, spec, status }));
      const old = podsOf(comparable(before.workloads!));
      expect(old).toHaveLength(9);
      const touch = { metadata: { labels: { touched: 'yes' } } };
      for (const { metadata } of (await api.get(`${CORE}/pods`)).json.items)
        expect((await api.merge(`${CORE}/pods/${metadata.name}`, touch)).code).toBe(200);
      for (const [path, replicas] of [
        [`${APPS}/deployments/web`, 4],
        [`${APPS}/statefulsets/db`, 3],
      ] as const) {
        await api.merge(path, { spec: { replicas } });
        const status = { replicas, updatedReplicas: replicas, availableReplicas: replicas };
        await eventually(async () => expect((await api.get(path)).json.status).toMatchObject(status));
      }
      await eventually(async () =>
        expect((await api.get(`${CORE}/endpoints/web`)).json.subsets[0].addresses).toHaveLength(4),
      );
      const pods = podsOf(comparable(await settled(api)));
      expect(pods.filter(({ uid }) => old.some((pod) => pod.uid === uid))).toEqual(old);
      expect(pods).toHaveLength(old.length + 2);
    });
  }

  describe('its data folder, after SIGKILL,', () => {
    test.each(names.filter((name) => name !== 'suspended'))(
      'resumes watches of %s from before the crash',
      async (name) => {
        const api = apiOf(name);
        for (const [index, path] of COLLECTIONS.entries()) {
          const [first, second] = lastWrites[name]![index]!;
          const watch = await api.watch(`${path}?resourceVersion=${first.metadata.resourceVersion}`);
          const added = await create(api, path, { metadata: { generateName: 'added-' } });
          await eventually(async () => expect(watch.events.at(-1)).toEqual({ type: 'ADDED', object: added }));
          watch.cut();
          expect(watch.events[0]).toEqual({ type: 'ADDED', object: second });
        }
      },
    );

    testDeployment(commit === RELEASE_0_1_0 ? withoutPodResources : (objects) => objects);

    if (suspends)
      test('has the last writes before a suspension, which ended their history', async () => {
        const api = apiOf('suspended');
        for (const [index, path] of COLLECTIONS.entries()) {
          const written = lastWrites.suspended![index]!;
          for (const object of written) expect((await api.get(`${path}/${object.metadata.name}`)).json).toEqual(object);
          const watch = await api.watch(`${path}?resourceVersion=${written[0].metadata.resourceVersion}`);
          expect(await watch.ended).toMatchObject([{ type: 'ERROR', object: { code: 410 } }]);
        }
      });
  });

  describe('its snapshots', () => {
    const expectRestored = (name: string, source: string): Promise<void> =>
      expectWhole(name, source, (objects) => withoutPodResources(restorable(objects)));

    async function createFrom(name: string, file: string, ...flags: string[]): Promise<void> {
      await gunwale('cluster', 'create', name, `--from-snapshot=${file}`, '--replicas=1', ...flags);
      writeFileSync(fileOf(name), await gunwale('cluster', 'kubeconfig', name));
    }

    test.each(names)('undo the changes to %s', async (name) => {
      if (name === 'protected') await gunwale('cluster', 'update', name, '--no-deletion-protection');
      await gunwale('snapshot', 'restore', name, `${name}.snapshot`);
      await expectRestored(name, name);
    });

    // The version and the protections must come from the file.
    test.each(names)('make a new cluster of %s', async (name) => {
      await createFrom(
        `new-${name}`,
        `${name}.snapshot`,
        ...(CLUSTERS[name] ?? []).filter((flag) => flag.startsWith('--simulated-')),
      );
      await expectRestored(`new-${name}`, name);
    });

    test('open with their passphrase', async () => {
      await expect(createFrom('unlocked', 'locked.snapshot')).rejects.toThrow('passphrase');
      await createFrom('unlocked', 'locked.snapshot', '--key-file=passphrase');
      await expectRestored('unlocked', 'encrypted');
    });

    test('restore from a schedule', async () => {
      expect((await apiOf('encrypted').delete(`${MAPS}/large`)).code).toBe(200);
      await gunwale('snapshot', 'restore', 'encrypted', '--scheduled', scheduled);
      await expectRestored('encrypted', 'encrypted');
    });
  });

  if (hasBackup)
    describe('a deployment that is rebuilt from its backup', () => {
      beforeAll(async () => {
        await server.stop();
        const [backup, rebuilt] = [join(folder, 'all.backup'), join(folder, 'rebuilt')];
        const key = `--key-file=${join(folder, 'data/root.key')}`;
        mkdirSync(rebuilt);
        await command({ folder: rebuilt }, ['backup', 'prepare', backup, key]);
        server = await startLocalCluster(['--port', port], rebuilt);
        await gunwale('backup', 'restore', backup);
        await eventually(async () => expect(await gunwale('cluster', 'list')).not.toMatch(/^\S+ +(False|Unknown)/m));
      }, SETUP_MS);

      testDeployment((objects) => withoutPodResources(withoutVersions(objects)));
    });
});
