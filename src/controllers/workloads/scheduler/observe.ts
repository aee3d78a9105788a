/** Reads what one run needs, through views. */
import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { isTerminal, nodeNameOf } from '../../../apiserver/resources/controlled.ts';
import { awaitsScheduling } from '../../../apiserver/resources/workload-triggers/scheduler.ts';
import { at, mapOf, objects, size } from '../../../machinery/api/fields.ts';
import { matchesLabelSelector } from '../../../machinery/api/label-selector.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import type { Release } from '../../../machinery/api/releases.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { type Cluster, core, type Filter, fieldIs } from '../../cluster.ts';
import { readView } from '../../views.ts';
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

/** Shapes that are kept for the replicas of later runs. */
const MAX_SHAPES = 256;

/** Lives as long as the view's summaries, so that each is decoded once. */
const decoded = new WeakMap<Stored<Pod>, Pod>();

const read = <T>(
  cluster: Cluster,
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
async function readPending(cluster: Cluster): Promise<Map<string, PendingPod>> {
  const stored = await read(cluster, pods, { selector: fieldIs('spec.nodeName', '') }, (pod, release) =>
    awaitsScheduling(pod) ? summarizePending(pod, release) : undefined,
  );
  const shapes = new Map<string, Shape>();
  return new Map([...stored].map(([key, pod]) => [key, withShape(pod, shapes)]));
}

const summarizeBound = (pod: KubeObject, release: Release): { node: string; pod: Stored<Pod> } | undefined =>
  nodeNameOf(pod) === '' || isTerminal(pod) ? undefined : { node: nodeNameOf(pod), pod: summarizePod(pod, release) };

async function ownerSelector(cluster: Cluster, { namespace, owner }: Shape): Promise<JsonObject> {
  const resource = SPREAD_OWNERS.get(`${owner?.apiVersion} ${owner?.kind}`);
  const selector = mapOf(resource && at(await cluster.get(resource, namespace, owner!.name), 'spec', 'selector'));
  return resource?.group === '' ? { matchLabels: selector } : selector;
}

async function readSiblings(cluster: Cluster, snapshot: Snapshot, shapes: readonly Shape[]): Promise<void> {
  const defaulted = shapes.filter(({ spec, labels }) => size(spec.topologySpreadConstraints) === 0 && size(labels) > 0);
  for (const [namespace, members] of Map.groupBy(defaulted, (shape) => shape.namespace)) {
    const selectors = await read(cluster, core('services'), { namespace }, (one) => mapOf(at(one, 'spec', 'selector')));
    const services = [...selectors.values()];
    for (const owned of Map.groupBy(members, ({ owner }) => JSON.stringify(owner)).values()) {
      const owner = await ownerSelector(cluster, owned[0]!);
      for (const shape of owned) {
        const selecting = services.filter((matchLabels) => matchesLabelSelector({ matchLabels }, shape.labels));
        const matchLabels: JsonObject = Object.assign({}, ...selecting, owner.matchLabels);
        const matchExpressions = objects(owner.matchExpressions);
        if (size(matchLabels) + matchExpressions.length > 0)
          snapshot.siblings.set(shape, { matchLabels, matchExpressions });
      }
    }
  }
}

/** Adds the bound pods, and removes from `pending` those that were bound after it was read. Returns their shapes. */
async function readBound(
  cluster: Cluster,
  snapshot: Snapshot,
  pending: Map<string, PendingPod>,
  known: Map<string, Shape>,
): Promise<Set<Shape>> {
  const bound = await read(cluster, pods, {}, summarizeBound);
  for (const key of pending.keys()) if (bound.has(key)) pending.delete(key);
  const shapes = new Set<Shape>();
  for (const { node: name, pod: stored } of bound.values()) {
    const node = snapshot.nodes.get(name);
    if (node === undefined) continue;
    if (known.size > MAX_SHAPES) known.clear();
    if (!decoded.has(stored)) decoded.set(stored, withShape(stored, known));
    const pod = decoded.get(stored)!;
    snapshot.add(pod, node);
    shapes.add(pod.shape);
  }
  return shapes;
}

async function readSurroundings(
  cluster: Cluster,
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
export async function observe(
  cluster: Cluster,
  holds: ReadonlyMap<string, Hold>,
  knownShapes: Map<string, Shape>,
): Promise<Observation> {
  const snapshot = new Snapshot(cluster.connection.config);
  const unbound = await readPending(cluster);
  if (unbound.size === 0) return { snapshot, pending: [] };
  for (const node of (await read(cluster, core('nodes'), {}, slimNode)).values())
    snapshot.nodes.set(node.metadata.name!, summarizeNode(node));
  if (snapshot.nodes.size === 0) return { snapshot, pending: [...unbound.values()] };
  const placed = await readBound(cluster, snapshot, unbound, knownShapes);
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
