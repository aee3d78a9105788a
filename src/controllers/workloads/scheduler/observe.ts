/** Reads what one run needs, through views. */
import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { isTerminal, nodeNameOf } from '../../../apiserver/resources/controlled.ts';
import { awaitsScheduling } from '../../../apiserver/resources/workload-triggers/scheduler.ts';
import { at, mapOf, objects, size } from '../../../machinery/api/fields.ts';
import { matchesLabelSelector } from '../../../machinery/api/label-selector.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import type { Release } from '../../../machinery/api/releases.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { type ControllerClient, core, type Filter, fieldIs } from '../../runtime/client.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { readView } from '../../runtime/views.ts';
import { pods } from '../pods.ts';
import type { Hold } from './progress.ts';
import { Snapshot } from './snapshot.ts';
import { readStorage } from './storage.ts';
import {
  type PendingPod,
  type Pod,
  type Shape,
  type Stored,
  slimNode,
  summarizeNode,
  summarizePending,
  summarizePod,
  withShape,
} from './summaries.ts';

const SPREAD_OWNERS = new Map([
  ['v1 ReplicationController', core('replicationcontrollers')],
  ['apps/v1 ReplicaSet', builtinRow('apps/v1', 'replicasets')],
  ['apps/v1 StatefulSet', builtinRow('apps/v1', 'statefulsets')],
]);

/** Decoded shapes that one read keeps for the replicas that follow. */
const MAX_SHAPES = 16;
/** Pods that are added to a snapshot between two yields. */
const PODS_PER_STEP = 16;

const read = <T>(
  cluster: ControllerClient,
  resource: Resource,
  filter: Filter,
  summarize: (object: KubeObject, release: Release) => T | undefined,
): Promise<ReadonlyMap<string, T>> => {
  const version = cluster.connection.config.kubernetesVersion;
  return readView(cluster, {
    name: 'scheduler',
    version,
    resource,
    filter,
    summarize: (one) => summarize(one, version),
  });
};

/** By storage key. The pods are copies, which planning may change. */
async function readPending(cluster: ControllerClient): Promise<Map<string, PendingPod>> {
  const stored = await read(cluster, pods, { selector: fieldIs('spec.nodeName', '') }, (pod, release) =>
    awaitsScheduling(pod) ? summarizePending(pod, release) : undefined,
  );
  return cluster.meter.run(withShapes(stored));
}

function* withShapes(stored: ReadonlyMap<string, Stored<PendingPod>>): Sliced<Map<string, PendingPod>> {
  const [shapes, pending] = [new Map<string, Shape>(), new Map<string, PendingPod>()];
  for (const [key, pod] of stored) {
    yield pod.shape.length >> 2;
    pending.set(key, withShape(pod, shapes));
  }
  return pending;
}

function* addNodes(snapshot: Snapshot, nodes: Iterable<KubeObject>): Sliced<void> {
  for (const node of nodes) {
    yield 100 * (1 + size(at(node, 'status', 'allocatable')));
    snapshot.nodes.set(node.metadata.name!, summarizeNode(node));
  }
}

interface Bound extends Pod {
  node: string;
}

function readBound(cluster: ControllerClient): Promise<ReadonlyMap<string, Bound>> {
  const shapes = new Map<string, Shape>();
  return read(cluster, pods, {}, (pod, release) => {
    if (nodeNameOf(pod) === '' || isTerminal(pod)) return undefined;
    if (shapes.size > MAX_SHAPES) shapes.clear();
    return { ...withShape(summarizePod(pod, release), shapes), node: nodeNameOf(pod) };
  });
}

async function ownerSelector(cluster: ControllerClient, { namespace, owner }: Shape): Promise<JsonObject> {
  const resource = SPREAD_OWNERS.get(`${owner?.apiVersion} ${owner?.kind}`);
  const selector = mapOf(resource && at(await cluster.get(resource, namespace, owner!.name), 'spec', 'selector'));
  return resource?.group === '' ? { matchLabels: selector } : selector;
}

async function readSiblings(cluster: ControllerClient, snapshot: Snapshot, shapes: readonly Shape[]): Promise<void> {
  const defaulted = shapes.filter(({ spec, labels }) => size(spec.topologySpreadConstraints) === 0 && size(labels) > 0);
  for (const [namespace, members] of Map.groupBy(defaulted, (shape) => shape.namespace)) {
    const selectors = await read(cluster, core('services'), { namespace }, (one) => mapOf(at(one, 'spec', 'selector')));
    const services = [...selectors.values()];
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

/** Adds the bound pods, and removes from `pending` those that were bound after it was read. Returns their shapes. */
function* addBound(
  snapshot: Snapshot,
  bound: ReadonlyMap<string, Bound>,
  pending: Map<string, PendingPod>,
): Sliced<Set<Shape>> {
  for (const key of pending.keys()) if (bound.has(key)) pending.delete(key);
  const shapes = new Set<Shape>();
  let count = 0;
  for (const pod of bound.values()) {
    if (count++ % PODS_PER_STEP === 0 || pod.shape.terms.length > 0) yield 0;
    const node = snapshot.nodes.get(pod.node);
    if (node === undefined) continue;
    snapshot.add(pod, node);
    shapes.add(pod.shape);
  }
  return shapes;
}

async function readSurroundings(
  cluster: ControllerClient,
  snapshot: Snapshot,
  shapes: readonly Shape[],
  all: readonly Shape[],
): Promise<void> {
  if (all.some(({ terms }) => terms.some(({ namespaceSelector }) => size(namespaceSelector) > 0))) {
    const namespaces = await read(cluster, core('namespaces'), {}, ({ metadata: { name = '', labels = {} } }) => ({
      name,
      labels,
    }));
    for (const { name, labels } of namespaces.values()) snapshot.namespaceLabels.set(name, labels);
  }
  const highest = shapes.reduce((most, { priority }) => Math.max(most, priority), -Infinity);
  if (all.some(({ priority }) => priority < highest)) {
    const resource = builtinRow('policy/v1', 'poddisruptionbudgets');
    const budgets = await read(cluster, resource, {}, ({ metadata, spec, status }) => ({
      metadata: { namespace: metadata.namespace! },
      spec,
      status,
    }));
    for (const budget of budgets.values()) snapshot.budgets.push(budget);
  }
  if (snapshot.nodes.size > 1) await readSiblings(cluster, snapshot, shapes);
  await readStorage(cluster, snapshot.storage, shapes);
}

export interface Observation {
  snapshot: Snapshot;
  /** All pods that await scheduling, except those whose binding is in progress. */
  pending: PendingPod[];
}

/** `holds` is by uid, and must have been taken before this call: a write that ends meanwhile may not be seen. */
export async function observe(cluster: ControllerClient, holds: ReadonlyMap<string, Hold>): Promise<Observation> {
  const snapshot = new Snapshot(cluster.connection.config);
  const unbound = await readPending(cluster);
  if (unbound.size === 0) return { snapshot, pending: [] };
  await cluster.meter.run(addNodes(snapshot, (await read(cluster, core('nodes'), {}, slimNode)).values()));
  if (snapshot.nodes.size === 0) return { snapshot, pending: [...unbound.values()] };
  const placed = await cluster.meter.run(addBound(snapshot, await readBound(cluster), unbound));
  const pending: PendingPod[] = [];
  for (const pod of unbound.values()) {
    const { node = pod.nominated, isBinding = false } = holds.get(pod.uid) ?? {};
    if (!isBinding) {
      snapshot.nominate(pod, node);
      pending.push(pod);
    } else if (snapshot.nodes.has(node)) snapshot.add(pod, snapshot.nodes.get(node)!);
  }
  const shapes = [...new Set([...unbound.values()].map(({ shape }) => shape))];
  await readSurroundings(cluster, snapshot, shapes, [...shapes, ...placed]);
  return { snapshot, pending };
}
