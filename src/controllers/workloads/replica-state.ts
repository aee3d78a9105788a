/** What a ReplicaSet's or ReplicationController's runs keep of its pods, so that each costs only what has changed. */
import { controllerOf, isReady, nodeNameOf } from '../../apiserver/resources/controlled.ts';
import { collectionPrefix, keyOf } from '../../apiserver/resources/keys.ts';
import { isEnabled } from '../../machinery/api/features.ts';
import { at, int, mapOf } from '../../machinery/api/fields.ts';
import { matchesLabelSelector } from '../../machinery/api/label-selector.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import type { Operation } from '../../protocol/storage/keyspace.ts';
import { increase } from '../../util/counts.ts';
import type { ControllerClient } from '../runtime/client.ts';
import { keptState } from '../runtime/kept-state.ts';
import { readView, ViewCursor } from '../runtime/views.ts';
import { Claimant, Dependents, selectorOf } from './adoption.ts';
import { DeletionOrder } from './deletion-order.ts';
import { availableAt, isActive, isTerminating, pods, slimPod } from './pods.ts';
import { resourceOf } from './writes.ts';

/** Estimated heap sizes. */
const BYTES = { state: 1_024, pod: 200 } as const;

/** A pod, and what the status counts of it. */
interface Replica {
  pod: KubeObject;
  isActive: boolean;
  isTerminating: boolean;
  isReady: boolean;
  isFullyLabeled: boolean;
  availableAt: number;
}

function replicaOf(set: KubeObject, pod: KubeObject): Replica {
  const matchLabels = mapOf(at(set, 'spec', 'template', 'metadata', 'labels'));
  return {
    pod: slimPod(pod),
    isActive: isActive(pod),
    isTerminating: isTerminating(pod),
    isReady: isReady(pod),
    isFullyLabeled: matchesLabelSelector({ matchLabels }, pod.metadata.labels ?? {}),
    availableAt: availableAt(pod, int(at(set, 'spec', 'minReadySeconds'))),
  };
}

/** The counts of a set's pods. All but `owned` and `terminating` are of the active ones. */
export class Replicas {
  owned = 0;
  terminating = 0;
  active = 0;
  ready = 0;
  fullyLabeled = 0;
  readonly order: DeletionOrder;
  /** With a time from which they are available. */
  #timed = 0;
  /** Those of them whose time has not been seen to pass. */
  readonly #waiting = new Set<Replica>();

  constructor(usesCost: boolean) {
    this.order = new DeletionOrder(usesCost);
  }

  count(replica: Replica, sign: 1 | -1): void {
    this.owned += sign;
    if (replica.isTerminating) this.terminating += sign;
    if (!replica.isActive) return;
    this.active += sign;
    if (replica.isReady) this.ready += sign;
    if (replica.isFullyLabeled) this.fullyLabeled += sign;
    if (sign > 0) this.order.add(replica.pod);
    else this.order.remove(replica.pod);
    if (replica.availableAt === Infinity) return;
    this.#timed += sign;
    if (sign > 0) this.#waiting.add(replica);
    else this.#waiting.delete(replica);
  }

  /** How many are available, and when the next becomes so. */
  availability(now: number): { available: number; next: number } {
    let next = Infinity;
    for (const replica of this.#waiting)
      if (replica.availableAt <= now) this.#waiting.delete(replica);
      else next = Math.min(next, replica.availableAt);
    return { available: this.#timed - this.#waiting.size, next };
  }
}

/** What a set's status counts. */
export type Counts = Pick<Replicas, 'active' | 'ready' | 'fullyLabeled' | 'terminating'> & { available: number };

/** A write of a pod. Without `after`, the pod is gone or is not the set's. */
export interface PodWrite {
  key: string;
  after: Replica | undefined;
}

export function podWrites(set: KubeObject, operation: Operation): PodWrite[] {
  const { namespace = '', uid } = set.metadata;
  if (!('key' in operation) || !operation.key.startsWith(collectionPrefix(pods, namespace, []))) return [];
  const pod = operation.type === 'put' && decodeStored({ ...operation, createRevision: 0, modRevision: 0 });
  const isOwn =
    pod && controllerOf(pod)?.uid === uid && matchesLabelSelector(selectorOf(set), pod.metadata.labels ?? {});
  return [{ key: operation.key, after: isOwn ? replicaOf(set, pod) : undefined }];
}

/** The counts once these writes have committed, which create pods or delete some of the `surplus`. */
export function countsAfter(
  set: KubeObject,
  own: Replicas,
  surplus: readonly KubeObject[],
  writes: readonly PodWrite[],
  now: number,
): Counts {
  const before = new Map(surplus.map((pod) => [keyOf(pods, set.metadata.namespace!, pod.metadata.name!), pod]));
  const [added, removed] = [new Replicas(false), new Replicas(false)];
  // A deletion writes its pod twice.
  for (const [key, after] of new Map(writes.map(({ key, after }) => [key, after]))) {
    const old = before.get(key);
    if (old) removed.count(replicaOf(set, old), 1);
    if (after) added.count(after, 1);
  }
  const total = (count: (replicas: Replicas) => number): number => count(own) + count(added) - count(removed);
  return {
    active: total(({ active }) => active),
    ready: total(({ ready }) => ready),
    fullyLabeled: total(({ fullyLabeled }) => fullyLabeled),
    terminating: total(({ terminating }) => terminating),
    available: total((replicas) => replicas.availability(now).available),
  };
}

class OwnPods {
  readonly dependents = new Dependents<Replica>();
  readonly replicas: Replicas;

  constructor(usesCost: boolean) {
    this.replicas = new Replicas(usesCost);
  }

  get bytes(): number {
    return BYTES.state + BYTES.pod * this.replicas.owned + this.dependents.bytes;
  }
}

/** Adopts and releases, and returns the pods that the set controls afterwards. */
export async function claimReplicas(cluster: ControllerClient, set: KubeObject): Promise<Replicas> {
  const claimant = new Claimant(set, { resource: pods, summarize: (pod) => replicaOf(set, pod) });
  const usesCost = isEnabled(cluster.connection.config, 'PodDeletionCost');
  const own = await keptState(cluster, {
    id: `replicas ${set.metadata.uid}`,
    version: `${usesCost} ${claimant.version}`,
    create: () => new OwnPods(usesCost),
    async update({ dependents, replicas }) {
      for (const { before, after } of await dependents.update(cluster, claimant)) {
        if (before !== undefined) replicas.count(before, -1);
        if (after !== undefined) replicas.count(after, 1);
      }
    },
  });
  const adopted = await own.dependents.settle(cluster, claimant);
  if (adopted.length === 0) return own.replicas;
  const all = new Replicas(usesCost);
  for (const replica of [...(await own.dependents.controlled(cluster)), ...adopted]) all.count(replica, 1);
  return all;
}

/** The active pods of one set, by node. */
class PodsByNode {
  readonly cursor = new ViewCursor<string>();
  readonly counts = new Map<string, number>();

  get bytes(): number {
    return BYTES.state + BYTES.pod * this.counts.size;
  }
}

function podsOfSibling(cluster: ControllerClient, { metadata }: KubeObject, sibling: string): Promise<PodsByNode> {
  return keptState(cluster, {
    id: `sibling ${sibling} of ${metadata.uid}`,
    create: () => new PodsByNode(),
    async update(state) {
      const differences = await state.cursor.advance(cluster, {
        name: 'nodes of active pods',
        resource: pods,
        filter: { namespace: metadata.namespace ?? '', term: `owner:${sibling}` },
        summarize: (pod) => (isActive(pod) ? nodeNameOf(pod) : undefined),
      });
      for (const { before, after } of differences) {
        if (before !== undefined) increase(state.counts, before, -1);
        if (after !== undefined) increase(state.counts, after, 1);
      }
    },
  });
}

/** Counts a node's active pods of all sets with the same controller, so that a rollout keeps its pods spread. */
export async function readCrowding(
  cluster: ControllerClient,
  set: KubeObject,
  { order }: Replicas,
): Promise<(node: string) => number> {
  const { namespace = '', uid } = set.metadata;
  const parent = controllerOf(set);
  if (parent === undefined) return () => 0;
  const sets = await readView(cluster, {
    name: 'sets with pods',
    resource: resourceOf(set),
    filter: { namespace, term: `owner:${parent.uid}` },
    summarize: (one) =>
      int(at(one, 'spec', 'replicas')) + int(at(one, 'status', 'replicas')) > 0 ? one.metadata.uid : undefined,
  });
  const siblings: PodsByNode[] = [];
  for (const sibling of sets.values()) if (sibling !== uid) siblings.push(await podsOfSibling(cluster, set, sibling));
  return (node) => siblings.reduce((sum, { counts }) => sum + (counts.get(node) ?? 0), order.countOn(node));
}
