/** The cluster as one run sees it, with the placements that the run has made so far. */
import type { Features } from '../../../machinery/api/features.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { spend } from '../../../util/work-meter.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import type { AffinityTerm, Amounts, Labels, Node, PendingPod, Pod, Shape } from './summaries.ts';

/** Nodes without any are absent. */
export type PodCounts = Map<Node, number>;

export interface Rejection {
  reasons: string[];
  /** Whether removing pods from the node could help. */
  resolvable: boolean;
}

/** Valid until the snapshot changes. */
export type Filter = (node: Node) => Sliced<Rejection | undefined>;

/** A filter that needs no more than one pass over the pod and the node. */
export type Check = (node: Node) => Rejection | undefined;

export const resolvable = (...reasons: string[]): Rejection => ({ reasons, resolvable: true });
export const unresolvable = (...reasons: string[]): Rejection => ({ reasons, resolvable: false });

export function increase<K>(counts: Map<K, number>, key: K, by: number): void {
  const sum = (counts.get(key) ?? 0) + by;
  if (sum === 0) counts.delete(key);
  else counts.set(key, sum);
}

function addAmounts(total: Amounts, amounts: Amounts, sign: number): void {
  for (const [name, amount] of amounts) increase(total, name, sign * amount);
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

/** Bounds the memory of cached counts, and the cost of each placement. */
const MAX_COUNTERS = 64;
const MAX_COUNTER_BYTES = 256 << 10;

export class Snapshot {
  readonly features: Features | undefined;
  readonly nodes = new Map<string, Node>();
  readonly namespaceLabels = new Map<string, Labels>();
  readonly budgets: KubeObject[] = [];
  readonly storage: Storage = {
    claims: new Map(),
    volumes: new Map(),
    reserved: new Map(),
    classes: new Map(),
    capacities: new Map(),
    requiredDrivers: new Map(),
    limits: new Map(),
  };
  /** For pods without spread constraints: the selector of their Services and controller. */
  readonly siblings = new Map<Shape, JsonObject>();
  /** The affinity terms of placed pods, and where those pods are. */
  readonly placedTerms = new Map<string, { term: AffinityTerm; counts: PodCounts }>();
  readonly #counters = new Map<string, { test: (pod: Pod) => boolean; counts: PodCounts }>();

  #counterBytes = 0;

  constructor(features?: Features) {
    this.features = features;
  }

  add(pod: Pod, node: Node): void {
    node.pods.add(pod);
    this.#account(pod, node, 1);
  }

  remove(pod: Pod, node: Node): void {
    node.pods.delete(pod);
    this.#account(pod, node, -1);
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
    this.nodes.get(name)?.nominees.add(pod);
  }

  /**
   * The pods that pass a test, by node. Kept up to date under `key`, so that replicas do not each scan every pod. The test
   * may depend only on a pod's shape and on whether it is terminating.
   */
  *count(key: string, test: (pod: Pod) => boolean): Sliced<PodCounts> {
    yield key.length;
    const known = this.#counters.get(key);
    if (known !== undefined) return known.counts;
    const counts: PodCounts = new Map();
    const results = new Map<Shape, boolean>();
    const passes = (pod: Pod): boolean => {
      if (pod.terminating) return test(pod);
      if (!results.has(pod.shape)) results.set(pod.shape, test(pod));
      return results.get(pod.shape)!;
    };
    for (const node of this.nodes.values()) {
      yield 5 * node.pods.size;
      for (const pod of node.pods) {
        if (pod.terminating || !results.has(pod.shape)) yield 0;
        if (passes(pod)) increase(counts, node, 1);
      }
    }
    if (this.#counters.size >= MAX_COUNTERS || this.#counterBytes >= MAX_COUNTER_BYTES) {
      this.#counters.clear();
      this.#counterBytes = 0;
    }
    this.#counterBytes += key.length;
    this.#counters.set(key, { test, counts });
    return counts;
  }

  #account(pod: Pod, node: Node, sign: number): void {
    spend(30 * (pod.shape.scoredRequests.size + pod.shape.terms.length) + 5 * this.#counters.size);
    addAmounts(node.requested, pod.shape.requests, sign);
    addAmounts(node.scoredRequested, pod.shape.scoredRequests, sign);
    for (const { test, counts } of this.#counters.values()) if (test(pod)) increase(counts, node, sign);
    for (const term of pod.shape.terms) {
      if (!this.placedTerms.has(term.key)) this.placedTerms.set(term.key, { term, counts: new Map() });
      increase(this.placedTerms.get(term.key)!.counts, node, sign);
    }
  }
}
