import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { keyOf } from '../../../../src/apiserver/resources/keys.ts';
import { SLICE_ACCOUNT } from '../../../../src/apiserver/resources/workload-triggers/network.ts';
import { ControllerClient, core } from '../../../../src/controllers/runtime/client.ts';
import type { RunConnection } from '../../../../src/controllers/runtime/run.ts';
import { StepMeter } from '../../../../src/controllers/runtime/step-meter.ts';
import { Store } from '../../../../src/controllers/runtime/store.ts';
import { ViewCache } from '../../../../src/controllers/runtime/view-cache.ts';
import { readSummaries } from '../../../../src/controllers/runtime/views.ts';
import {
  allMembers,
  endpointSlices,
  membersView,
  readCapacity,
  readSlices,
  readZones,
} from '../../../../src/controllers/workloads/network/observe.ts';
import type { SlicePlan } from '../../../../src/controllers/workloads/network/packing.ts';
import { replanSlices } from '../../../../src/controllers/workloads/network/replan.ts';
import { planServiceSlices } from '../../../../src/controllers/workloads/network/service-slices.ts';
import type { JsonObject, KubeObject } from '../../../../src/machinery/api/object.ts';
import type { Resource } from '../../../../src/machinery/api/resource.ts';
import { stringifyJson } from '../../../../src/machinery/codec/json/json.ts';
import { encodeStored } from '../../../../src/machinery/codec/stored.ts';
import type { Keyspace, Operation } from '../../../../src/protocol/storage/keyspace.ts';
import { memoryKeyspace } from '../../../support/memory-keyspace.ts';
import { finished } from '../../../support/sliced.ts';
import { createNode, createPod, createService, NODES, NOW, NS, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { items, setReady, workloadCluster } from './support.ts';

const SLICES = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices';
const SERVICE = `${NS}/services/web`;
const selector = { app: 'web' };

/** A client with views and states of its own, which only reads. */
function readerOf(keyspace: Keyspace): ControllerClient {
  const run = { views: new ViewCache(), store: new Store(() => keyspace), meter: new StepMeter(() => undefined) };
  return new ControllerClient(
    { now: () => new Date(), keyspace, run } as unknown as RunConnection,
    async () => undefined,
  );
}

async function fullPlan(reader: ControllerClient, service: KubeObject): Promise<SlicePlan> {
  const members = await allMembers(reader, service, await readSummaries(reader, membersView(service)));
  const slices = await readSlices(reader, 'default', 'web', SLICE_ACCOUNT);
  const [zones, capacity] = [await readZones(reader, members), await readCapacity(reader)];
  return finished(planServiceSlices({ service, members, slices, zones, capacity }));
}

const writesOf = ({ put, remove, notices }: SlicePlan) => JSON.parse(stringifyJson({ put, remove, notices } as never));

/** A dual-stack Service with a named port, in a cluster whose controllers write its slices. */
class Scene {
  readonly cluster: Cluster;
  readonly pods: string[] = [];
  readonly #follower: ControllerClient;
  readonly #oracle: ControllerClient;
  #serial = 0;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
    [this.#follower, this.#oracle] = [readerOf(cluster.keyspace), readerOf(cluster.keyspace)];
  }

  static async make(): Promise<Scene> {
    const scene = new Scene(await workloadCluster({ serviceClusterIPRange: '10.0.0.0/24,fd00::/112' }));
    for (const name of ['n0', 'n1', 'n2']) await createNode(scene.cluster, name);
    for (let i = 0; i < 108; i++) await scene.addPod(i % 30 === 0 ? i / 30 : 23);
    const ports = [{ port: 80, targetPort: 'http' }];
    await createService(scene.cluster, 'web', { selector, ports, ipFamilyPolicy: 'RequireDualStack' });
    await scene.cluster.settle();
    return scene;
  }

  /** `kind` chooses its port, its address types and its node, which may be missing. */
  async addPod(kind: number): Promise<void> {
    const serial = ++this.#serial;
    const name = `p${(serial * 37) % 101}-${serial}`;
    const containers = [{ name: 'c', image: 'i', ports: [{ name: 'http', containerPort: [81, 82][kind % 12] ?? 80 }] }];
    await createPod(
      this.cluster,
      name,
      { nodeName: `n${kind === 23 ? serial % 3 : kind % 4}`, containers },
      { labels: selector },
    );
    const ips = [`10.1.${serial >> 8}.${serial & 255}`, `fd01::${serial}`].filter((_, i) => kind % 7 !== i);
    const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: '2026-01-01T00:00:00Z' }];
    await this.cluster.api.mergePatch(`${PODS}/${name}/status`, {
      status: { podIPs: ips.map((ip) => ({ ip })), conditions },
    });
    this.pods.push(name);
  }

  pod(n: number): string {
    return this.pods[n % this.pods.length]!;
  }

  // biome-ignore lint/suspicious/noExplicitAny: tests look into objects of every shape
  async withSlice(n: number, change: (path: string, slice: any) => Promise<unknown>): Promise<void> {
    const all = await items(this.cluster, `${SLICES}?labelSelector=kubernetes.io/service-name=web`);
    // Generated names are random, so they must not choose the slice.
    const rank = ({ addressType, ports, endpoints }: JsonObject) =>
      JSON.stringify([addressType, ports, endpoints]).replace(/"uid":"[^"]*"/g, '');
    const slice = all.sort((a, b) => (rank(a) < rank(b) ? -1 : 1))[n % all.length];
    if (slice !== undefined) await change(`${SLICES}/${slice.metadata.name}`, slice);
  }

  /** Checks that a plan from kept state equals a full one, and returns its writes. */
  async compare() {
    const service = (await this.#oracle.get(core('services'), 'default', 'web'))!;
    const expected = writesOf(await fullPlan(this.#oracle, service));
    expect(writesOf(await replanSlices(this.#follower, service))).toEqual(expected);
    return expected;
  }
}

const SERVICE_EDITS: JsonObject[] = [
  { spec: { publishNotReadyAddresses: true } },
  { spec: { publishNotReadyAddresses: false, trafficDistribution: 'PreferSameNode' } },
  { spec: { ipFamilyPolicy: 'SingleStack' } },
  { metadata: { labels: { team: 'x' } } },
  { metadata: { annotations: { 'service.kubernetes.io/topology-mode': 'Auto' } } },
  { metadata: { annotations: null } },
];

const CHANGES: Record<string, (scene: Scene, n: number) => Promise<unknown>> = {
  addPod: (scene, n) => scene.addPod(n),
  async addPods(scene, n) {
    for (let i = 0; i < n % 9; i++) await scene.addPod(23);
  },
  readiness: (scene, n) => setReady(scene.cluster, scene.pod(n), n % 3 === 0),
  terminate: (scene, n) => scene.cluster.api.delete(`${PODS}/${scene.pod(n)}`, {}),
  async removePods({ cluster, pods }, n) {
    for (const name of pods.splice(n % pods.length, 1 + (n % 3))) await cluster.api.delete(`${PODS}/${name}`, NOW);
  },
  async node({ cluster }, n) {
    const path = `${NODES}/n${n % 4}`;
    if ((await cluster.find(path)) === undefined) return createNode(cluster, `n${n % 4}`);
    return cluster.api.mergePatch(path, { metadata: { labels: { 'topology.kubernetes.io/zone': `z${n % 3}` } } });
  },
  service: ({ cluster }, n) => cluster.api.mergePatch(SERVICE, SERVICE_EDITS[n % SERVICE_EDITS.length]!),
  deleteSlice: (scene, n) => scene.withSlice(n, (path) => scene.cluster.api.delete(path, {})),
  editSlice: (scene, n) =>
    scene.withSlice(n, (path, { endpoints }) => {
      const edits: JsonObject[] = [
        { endpoints: endpoints?.slice(1) ?? null },
        { endpoints: endpoints ? [...endpoints, endpoints[0]] : null },
        { ports: [{ name: '', port: 80 + (n % 3) }] },
        { metadata: { labels: { foreign: 'x' } } },
        { metadata: { ownerReferences: null } },
        { metadata: { finalizers: ['example.com/keep'] } },
        { metadata: { labels: { 'kubernetes.io/service-name': null } } },
      ];
      return scene.cluster.api.mergePatch(path, edits[n % edits.length]!);
    }),
  copySlice: (scene, n) =>
    scene.withSlice(n, (_, { metadata: { labels, ownerReferences }, endpoints, ...rest }) =>
      scene.cluster.api.create(SLICES, {
        ...rest,
        metadata: { generateName: n % 2 ? 'a-' : 'z-', labels, ownerReferences },
        endpoints: endpoints?.slice(0, 1 + (n % 5)),
      }),
    ),
  async reject({ cluster }, n) {
    const refused = ['IPv4', 'IPv6', 'generateName', 'preconditions'][n % 6];
    cluster.intercept = ({ path, body }) =>
      refused && path.startsWith(SLICES) && body.includes(refused) ? 'no' : undefined;
  },
  evict: async ({ cluster }) => cluster.evict(),
  wait: ({ cluster }) => cluster.pass(1_500),
};

test('a plan from kept state writes what a full plan writes', { timeout: 120_000 }, async () => {
  const change = fc.tuple(fc.constantFrom(...Object.keys(CHANGES)), fc.nat(9_999));
  const rounds = fc.array(fc.array(change, { minLength: 1, maxLength: 3 }), { minLength: 40, maxLength: 40 });
  await fc.assert(
    fc.property(fc.noBias(rounds), async (all) => {
      const scene = await Scene.make();
      for (const round of all) {
        for (const [name, n] of round) await CHANGES[name]!(scene, n);
        await scene.compare();
        await scene.cluster.settle();
        const { put, remove } = await scene.compare();
        if (scene.cluster.intercept === undefined) expect([put, remove]).toEqual([[], []]);
      }
      scene.cluster.intercept = undefined;
      await scene.cluster.pass(20_000);
      expect(await scene.compare()).toMatchObject({ put: [], remove: [] });
    }),
    { seed: 1, numRuns: 5, endOnFailure: true },
  );
});

function put(resource: Resource, object: KubeObject): Operation {
  const { namespace = '', name = '', labels = {} } = object.metadata;
  const { value, tag } = encodeStored(object, 1);
  return { type: 'put', key: keyOf(resource, namespace, name), value, meta: { labels, fields: {}, terms: [], tag } };
}

/** The steps and writes of replacing ten pods one by one, with ten pods on each node. */
async function costOfReplacing(count: number) {
  const keyspace = memoryKeyspace();
  const reader = readerOf(keyspace);
  const write = (operations: Operation[]) => keyspace.propose({ conditions: [], operations });
  const nameOf = (i: number) => `p${10_000 + i}`;
  const pod = (i: number) =>
    put(core('pods'), {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { namespace: 'default', name: nameOf(i), uid: nameOf(i), labels: selector },
      spec: { nodeName: `n${100 + (i % (count / 10))}` },
      status: { podIPs: [{ ip: `10.1.${i >> 8}.${i & 255}` }] },
    });
  const node = (i: number) => put(core('nodes'), { apiVersion: 'v1', kind: 'Node', metadata: { name: `n${100 + i}` } });
  const spec = { selector, ipFamilies: ['IPv4'], ports: [{ port: 80, targetPort: 80, protocol: 'TCP' }] };
  const service = {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { namespace: 'default', name: 'web', uid: 'u' },
    spec,
  };
  let writes = 0;
  const sync = async () => {
    for (const slice of (await replanSlices(reader, service)).put) {
      writes++;
      await write([put(endpointSlices, { ...slice, metadata: { name: `s${writes}`, ...slice.metadata } })]);
    }
  };
  await write(Array.from({ length: count / 10 }, (_, i) => node(i)));
  await write(Array.from({ length: count }, (_, i) => pod(i)));
  await sync();
  await sync();
  const before = { steps: reader.meter.steps, writes };
  for (let i = 0; i < 10; i++) {
    await write([{ type: 'delete', key: keyOf(core('pods'), 'default', nameOf(i * 41)) }]);
    await sync();
    await write([pod(count + i)]);
    await sync();
  }
  return { steps: reader.meter.steps - before.steps, writes: writes - before.writes };
}

test('replacing a pod costs the same among 2,000 as among 500', async () => {
  const [small, large] = [await costOfReplacing(500), await costOfReplacing(2_000)];
  expect([small.writes, large.writes]).toEqual([20, 20]);
  expect(large.steps).toBeLessThan(1.05 * small.steps);
});
