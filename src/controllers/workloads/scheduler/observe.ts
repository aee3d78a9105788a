/** Reads what one run needs, through views. */
import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { at, mapOf, objects, size } from '../../../machinery/api/fields.ts';
import { matchesLabelSelector } from '../../../machinery/api/label-selector.ts';
import type { JsonObject } from '../../../machinery/api/object.ts';
import { type ControllerClient, core } from '../../runtime/client.ts';
import { keptState } from '../../runtime/kept-state.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { readList, readView } from '../../runtime/views.ts';
import type { AllocationFence } from './allocation-fence.ts';
import { readDevices } from './device-state.ts';
import { FollowedCluster } from './followed-cluster.ts';
import { selectsNamespaces } from './placed-terms.ts';
import { claimsOfPod } from './pod-claims.ts';
import type { Hold } from './progress.ts';
import { Snapshot } from './snapshot.ts';
import { readStorage } from './storage.ts';
import type { PendingPod, Shape, Stored } from './summaries.ts';
import { pendingPods, viewOf } from './views.ts';

const SPREAD_OWNERS = new Map([
  ['v1 ReplicationController', core('replicationcontrollers')],
  ['apps/v1 ReplicaSet', builtinRow('apps/v1', 'replicasets')],
  ['apps/v1 StatefulSet', builtinRow('apps/v1', 'statefulsets')],
]);

async function ownerSelector(cluster: ControllerClient, { namespace, owner }: Shape): Promise<JsonObject> {
  const resource = SPREAD_OWNERS.get(`${owner?.apiVersion} ${owner?.kind}`);
  const selector = mapOf(resource && at(await cluster.get(resource, namespace, owner!.name), 'spec', 'selector'));
  return resource?.group === '' ? { matchLabels: selector } : selector;
}

async function readSiblings(cluster: ControllerClient, snapshot: Snapshot, shapes: readonly Shape[]): Promise<void> {
  const defaulted = shapes.filter(({ spec, labels }) => size(spec.topologySpreadConstraints) === 0 && size(labels) > 0);
  for (const [namespace, members] of Map.groupBy(defaulted, (shape) => shape.namespace)) {
    const view = viewOf(cluster, core('services'), { namespace }, (one) => mapOf(at(one, 'spec', 'selector')));
    const services = await readList(cluster, view);
    for (const owned of Map.groupBy(members, ({ owner }) => JSON.stringify(owner)).values()) {
      const owner = await ownerSelector(cluster, owned[0]!);
      await cluster.meter.run(addSiblings(snapshot, owned, services, owner));
    }
  }
}

function* addSiblings(
  snapshot: Snapshot,
  shapes: readonly Shape[],
  services: readonly JsonObject[],
  owner: JsonObject,
): Sliced<void> {
  const matchExpressions = objects(owner.matchExpressions);
  for (const shape of shapes) {
    const matchLabels: JsonObject = {};
    for (const selector of services) {
      yield 0;
      if (matchesLabelSelector({ matchLabels: selector }, shape.labels)) Object.assign(matchLabels, selector);
    }
    const count = size(Object.assign(matchLabels, owner.matchLabels));
    if (count + matchExpressions.length > 0) snapshot.siblings.set(shape, { matchLabels, matchExpressions });
    yield 50 * count;
  }
}

async function readSurroundings(
  cluster: ControllerClient,
  snapshot: Snapshot,
  shapes: readonly Shape[],
): Promise<void> {
  const highest = shapes.reduce((most, { priority }) => Math.max(most, priority), -Infinity);
  if (snapshot.hasPodsBelow(highest) || shapes.some(({ priority }) => priority < highest)) {
    const resource = builtinRow('policy/v1', 'poddisruptionbudgets');
    const view = viewOf(cluster, resource, {}, ({ metadata, spec, status }) => ({
      metadata: { namespace: metadata.namespace! },
      spec,
      status,
    }));
    snapshot.budgets = await readList(cluster, view);
  }
  if (snapshot.nodes.size > 1) await readSiblings(cluster, snapshot, shapes);
  await readStorage(cluster, snapshot.storage, shapes);
}

type Queue = ReadonlyMap<string, Stored<PendingPod>>;

/** Returns the pods of the queue that still await scheduling. */
async function catchUp(cluster: ControllerClient, followed: FollowedCluster, queue: Queue): Promise<PendingPod[]> {
  const { snapshot, shapes } = followed;
  await cluster.meter.run(snapshot.reset());
  const pending = await cluster.meter.run(shapes.decode(queue));
  await followed.followNodes(cluster);
  if (snapshot.nodes.size === 0) return [...pending.values()];
  await followed.followPods(cluster);
  // A pod may have been bound between the two reads.
  const unbound = [...pending].filter(([key]) => !followed.isBound(key)).map(([, pod]) => pod);
  if (snapshot.placedTerms.needsNamespaceLabels || shapesOf(unbound).some(({ terms }) => terms.some(selectsNamespaces)))
    await followed.followNamespaces(cluster);
  return unbound;
}

const shapesOf = (pods: readonly PendingPod[]): Shape[] => [...new Set(pods.map(({ shape }) => shape))];

export interface Observation {
  snapshot: Snapshot;
  /** All pods that await scheduling, except those whose binding is in progress or whose ResourceClaims are missing. */
  pending: PendingPod[];
}

/** By uid. They must have been taken before the cluster is read: a write that ends meanwhile may not be seen. */
type Holds = ReadonlyMap<string, Hold>;

async function prepare(
  cluster: ControllerClient,
  snapshot: Snapshot,
  unbound: PendingPod[],
  holds: Holds,
  fence?: AllocationFence,
): Promise<Observation> {
  if (unbound.length === 0 || snapshot.nodes.size === 0) return { snapshot, pending: unbound };
  const writing = new Set(holds.values().flatMap(({ allocations = [] }) => allocations));
  const devices = await readDevices(cluster, unbound, writing, async () => (await fence?.read(cluster)) ?? 0);
  if (devices !== undefined) await cluster.meter.spend(200 * unbound.length);
  snapshot.devices = devices;
  const pending: PendingPod[] = [];
  for (const pod of unbound) {
    const { node = pod.nominated, isBinding = false } = holds.get(pod.uid) ?? {};
    if (isBinding) {
      if (snapshot.nodes.has(node)) snapshot.add(pod, snapshot.nodes.get(node)!);
    } else if (devices === undefined || claimsOfPod(devices, pod) !== undefined) {
      snapshot.nominate(pod, node);
      pending.push(pod);
    }
  }
  await readSurroundings(cluster, snapshot, shapesOf(unbound));
  return { snapshot, pending };
}

function kept(cluster: ControllerClient, update: (state: FollowedCluster) => Promise<void>): Promise<FollowedCluster> {
  const { config } = cluster.connection;
  const version = JSON.stringify([config.kubernetesVersion, config.featureGates]);
  return keptState(cluster, { id: 'scheduler', version, create: () => new FollowedCluster(config), update });
}

const nothingPending = (): Observation => ({ snapshot: new Snapshot(), pending: [] });

/** Only for the scheduler's item. Every run gets the same snapshot, so it is valid until the next call. */
export async function observe(cluster: ControllerClient, holds: Holds, fence?: AllocationFence): Promise<Observation> {
  const queue = await readView(cluster, pendingPods(cluster));
  // Using the state without its views would keep it cached after them, and their summaries alive with it.
  if (queue.size === 0) return nothingPending();
  let unbound: PendingPod[] = [];
  const { snapshot } = await kept(cluster, async (followed) => {
    unbound = await catchUp(cluster, followed, queue);
  });
  return prepare(cluster, snapshot, unbound, holds, fence);
}

/** Frees what the run has added to the snapshot of {@link observe}, and has the cache measure the rest. */
export async function release(cluster: ControllerClient, { nodes }: Snapshot): Promise<void> {
  if (nodes.size > 0) await kept(cluster, ({ snapshot }) => cluster.meter.run(snapshot.reset()));
}

/** As {@link observe}, with a snapshot of its own, for work that overlaps a run. It passes over all pods. */
export async function observeAfresh(cluster: ControllerClient, holds: Holds): Promise<Observation> {
  const queue = await readView(cluster, pendingPods(cluster));
  if (queue.size === 0) return nothingPending();
  const followed = new FollowedCluster(cluster.connection.config);
  return prepare(cluster, followed.snapshot, await catchUp(cluster, followed, queue), holds);
}
