/** The stored cluster, with the changes that the current run has planned. `reset` takes those back. */
import type { Features } from '../../../machinery/api/features.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { compareKeys } from '../../../protocol/storage/key-order.ts';
import { increase } from '../../../util/counts.ts';
import { spend } from '../../../util/work-meter.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { HEAP } from './counts.ts';
import type { DeviceState } from './device-state.ts';
import { NodeTable } from './node-table.ts';
import { PlacedPods } from './placed-pods.ts';
import { PlacedTerms } from './placed-terms.ts';
import type { Labels, Node, PendingPod, Pod, Rejection, Shape } from './summaries.ts';

/** Valid until the snapshot changes. */
export type Filter = (node: Node) => Sliced<Rejection | undefined>;

/** A filter that needs no more than one pass over the pod and the node. */
export type Check = (node: Node) => Rejection | undefined;

export const resolvable = (...reasons: string[]): Rejection => ({ reasons, resolvable: true });
export const unresolvable = (...reasons: string[]): Rejection => ({ reasons, resolvable: false });

/** Call it once the node has gained or lost the pod. */
function addAmounts(node: Node, pod: Pod, sign: number, of: 'requests' | 'scoredRequests'): void {
  const total = of === 'requests' ? node.requested : node.scoredRequested;
  for (const [name, amount] of pod.shape[of]) {
    if (sign > 0 || Number.isSafeInteger(total.get(name) ?? 0)) increase(total, name, sign * amount);
    else {
      // Subtracting from a rounded sum would leave its error behind.
      spend(5 * node.pods.size);
      total.delete(name);
      for (const { shape } of node.pods) increase(total, name, shape[of].get(name) ?? 0);
    }
  }
}

export interface Storage {
  /** By `NAMESPACE/NAME`. */
  claims: Map<string, KubeObject>;
  volumes: Map<string, KubeObject>;
  /** The volumes whose `claimRef` names a claim, by the claim's `NAMESPACE/NAME`. */
  reserved: Map<string, KubeObject[]>;
  classes: Map<string, KubeObject>;
  /** By class, where its driver publishes capacities. */
  capacities: Map<string, JsonObject[]>;
  /** By node: how many volumes each driver can attach, and the names of the attached ones. */
  limits: Map<string, { counts: Map<string, number>; attached: string[] }>;
  /** For each driver that keeps pods off nodes without it, the nodes that have it. */
  requiredDrivers: Map<string, Set<string>>;
}

const noStorage = (): Storage => ({
  claims: new Map(),
  volumes: new Map(),
  reserved: new Map(),
  classes: new Map(),
  capacities: new Map(),
  requiredDrivers: new Map(),
  limits: new Map(),
});

/** A node's objects, and its five collections while they are empty. */
const NODE_BYTES = 600 + 5 * HEAP.collection;
const amountBytes = ({ allocatable, requested, scoredRequested }: Node): number =>
  HEAP.mapEntry * (allocatable.size + requested.size + scoredRequested.size);

const keyOf = ({ shape, name }: Pod): string => `${shape.namespace}/${name}`;

export class Snapshot {
  readonly features: Features | undefined;
  /** Of equally good nodes, the first is chosen. Once planning has begun, only the methods below may change it. */
  readonly nodes = new Map<string, Node>();
  /** Whoever changes it must have `placed` forget its counts. */
  readonly namespaceLabels = new Map<string, Labels>();
  readonly placed: PlacedPods = new PlacedPods();
  readonly placedTerms: PlacedTerms = new PlacedTerms();
  /** These four are read for each run. */
  devices: DeviceState | undefined;
  budgets: KubeObject[] = [];
  storage: Storage = noStorage();
  /** For pods without spread constraints: the selector of their Services and controller. */
  readonly siblings = new Map<Shape, JsonObject>();

  /** How many placed pods have each priority. */
  readonly #priorities = new Map<number, number>();
  #table: NodeTable | undefined;
  #nodeBytes = 0;
  /** The undo log: the pods that the run has added to a node or removed from it. */
  readonly #planned = new Map<Node, Set<Pod>>();
  readonly #nominated = new Set<Node>();
  readonly #ordered = new Set<Node>();

  constructor(features?: Features) {
    this.features = features;
  }

  /** Without what `reset` drops. */
  get bytes(): number {
    const entries = this.namespaceLabels.size + this.#priorities.size;
    const indexes = this.placed.bytes + this.placedTerms.bytes + (this.#table?.bytes ?? 0);
    return 20 * HEAP.collection + this.#nodeBytes + HEAP.mapEntry * entries + indexes;
  }

  get table(): NodeTable {
    this.#table ??= new NodeTable(this.nodes.values());
    return this.#table;
  }

  hasPodsBelow(priority: number): boolean {
    spend(this.#priorities.size);
    return this.#priorities.keys().some((other) => other < priority);
  }

  /** A node of the same name keeps its identity and its pods. */
  setNode(next: Node): void {
    const node = this.nodes.get(next.name);
    this.#table = undefined;
    if (node === undefined) {
      this.nodes.set(next.name, next);
      this.#nodeBytes += NODE_BYTES + amountBytes(next);
      return;
    }
    const { labels, object, unschedulable, features, allocatable } = next;
    this.#nodeBytes -= amountBytes(node);
    Object.assign(node, { labels, object, unschedulable, features, allocatable });
    this.#nodeBytes += amountBytes(node);
  }

  /** It must have no pods. */
  deleteNode(name: string): void {
    this.#table = undefined;
    this.#nodeBytes -= NODE_BYTES + amountBytes(this.nodes.get(name)!);
    this.nodes.delete(name);
  }

  orderNodes(names: Iterable<string>): void {
    this.#table = undefined;
    const nodes = Array.from(names, (name) => this.nodes.get(name)!);
    this.nodes.clear();
    for (const node of nodes) this.nodes.set(node.name, node);
  }

  addStored(pod: Pod, node: Node): void {
    node.pods.add(pod);
    this.#account(pod, node, 1);
  }

  removeStored(pod: Pod, node: Node): void {
    node.pods.delete(pod);
    this.#account(pod, node, -1);
  }

  /** Until the next `reset`. */
  add(pod: Pod, node: Node): void {
    this.#log(pod, node);
    this.addStored(pod, node);
  }

  /** Until the next `reset`. */
  remove(pod: Pod, node: Node): void {
    this.#log(pod, node);
    this.removeStored(pod, node);
  }

  /** Returns to the stored cluster, wherever the last run stopped. Its pods keep their nominations, for their writes. */
  *reset(): Sliced<void> {
    for (const [node, pods] of this.#planned) {
      for (const pod of pods) {
        yield 0;
        if (node.pods.has(pod)) this.remove(pod, node);
        else this.add(pod, node);
      }
    }
    for (const node of this.#nominated) node.nominees.clear();
    for (const one of [this.#planned, this.#nominated, this.#ordered, this.siblings]) one.clear();
    [this.budgets, this.storage, this.devices] = [[], noStorage(), undefined];
    this.placed.trimCounts();
  }

  /** A node's pods in an order that does not depend on earlier runs: the stored ones by key, then the planned ones. */
  podsInOrder(node: Node): Pod[] {
    if (this.#ordered.has(node)) return [...node.pods];
    spend(50 * node.pods.size);
    this.#ordered.add(node);
    const { stored = [], planned = [] } = Object.groupBy(node.pods, (pod) =>
      this.#planned.get(node)?.has(pod) ? 'planned' : 'stored',
    );
    const keyed = stored.map((pod) => ({ pod, key: keyOf(pod) })).sort((a, b) => compareKeys(a.key, b.key));
    node.pods = new Set([...keyed.map(({ pod }) => pod), ...planned]);
    return [...node.pods];
  }

  /** Runs a computation that adds pods to a node or removes some, and undoes that however it ends. */
  *trial<T>(node: Node, computation: Sliced<T>): Sliced<T> {
    yield 20 * node.pods.size;
    const before = new Set(node.pods);
    const undo = (): Sliced<void> => this.#restore(node, before);
    try {
      const result = yield* computation;
      yield* undo();
      return result;
    } catch (error) {
      // Not `finally`: the work limit may also interrupt the first attempt to undo.
      yield* undo();
      throw error;
    }
  }

  *#restore(node: Node, pods: ReadonlySet<Pod>): Sliced<void> {
    for (const pod of node.pods.symmetricDifference(pods)) {
      yield 0;
      if (pods.has(pod)) this.add(pod, node);
      else this.remove(pod, node);
    }
  }

  /** An empty name clears the nomination. */
  nominate(pod: PendingPod, name: string): void {
    this.nodes.get(pod.nominated)?.nominees.delete(pod);
    pod.nominated = name;
    const node = this.nodes.get(name);
    if (node === undefined) return;
    node.nominees.add(pod);
    this.#nominated.add(node);
  }

  /** A second change of the same pod cancels the first. */
  #log(pod: Pod, node: Node): void {
    const pods = this.#planned.get(node) ?? new Set();
    if (!pods.delete(pod)) pods.add(pod);
    this.#planned.set(node, pods);
  }

  #account(pod: Pod, node: Node, sign: number): void {
    const { scoredRequests, terms, priority } = pod.shape;
    spend(30 * (scoredRequests.size + terms.length));
    this.#nodeBytes -= amountBytes(node);
    addAmounts(node, pod, sign, 'requests');
    addAmounts(node, pod, sign, 'scoredRequests');
    this.#nodeBytes += amountBytes(node) + sign * HEAP.setEntry;
    increase(this.#priorities, priority, sign);
    this.#table?.podsChanged(node);
    this.placed.account(pod, node, sign);
    for (const term of terms) this.placedTerms.account(term, node, sign);
  }
}
