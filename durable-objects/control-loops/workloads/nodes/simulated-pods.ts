/** The kubelet of a simulated node. The item is the node, so that one run at a time hands out its addresses. */
import { at, objects, text } from '../../../../src/api/fields.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../../../src/api/object.ts';
import { parseTree, stringifyJson } from '../../../../src/codec/json.ts';
import { familiesOf } from '../../../../src/config/fields/pod-ranges.ts';
import {
  isSimulated,
  simulatedIndex,
  simulatedNodeAddress,
  simulatedPodAddress,
} from '../../../../src/meta/simulation.ts';
import { isDeleting, isShutDown, isTerminal, readinessOf } from '../../../../src/resources/controlled.ts';
import type { Cluster } from '../../cluster.ts';
import { againIn, type Outcome } from '../../outcome.ts';
import { pods } from '../pods.ts';
import { attempt, inBatches, KUBELET, nodes } from './objects.ts';
import { type Addresses, simulatedStatus } from './pod-status.ts';

/** 2 to 254. */
const HOSTS = Array.from({ length: 253 }, (_, i) => i + 2);
const OUT_OF_PODS = { phase: 'Failed', reason: 'OutOfpods', message: 'Pod was rejected: the node has no free address' };

const addressesOf = (pod: KubeObject): string[] => objects(at(pod, 'status', 'podIPs')).map(({ ip }) => text(ip));

/** The addresses of one node. */
class AddressPool {
  readonly #node: number;
  readonly #families: readonly (4 | 6)[];
  readonly #taken = new Set<string>();
  readonly #released = new Set<string>();
  readonly #free = this.#freeHosts();

  constructor(node: number, families: readonly (4 | 6)[]) {
    this.#node = node;
    this.#families = families;
  }

  note(pod: KubeObject): void {
    for (const address of addressesOf(pod)) (isTerminal(pod) ? this.#released : this.#taken).add(address);
  }

  /** Undefined if none is left. All pods must be noted before the first new address is given. */
  assign(pod: KubeObject): Addresses | undefined {
    const host = this.#families.map((family) => simulatedNodeAddress(family, this.#node));
    if (addressesOf(pod).length > 0 || isDeleting(pod)) return { host, pod: addressesOf(pod) };
    if (at(pod, 'spec', 'hostNetwork') === true) return { host, pod: host };
    const number = this.#free.next().value;
    return number === undefined ? undefined : { host, pod: this.#addresses(number) };
  }

  #addresses(host: number): string[] {
    return this.#families.map((family) => simulatedPodAddress(family, this.#node, host));
  }

  /** The addresses that finished pods still show come last. */
  *#freeHosts(): Generator<number, undefined> {
    const shown: number[] = [];
    for (const host of HOSTS) {
      const addresses = this.#addresses(host);
      if (addresses.some((one) => this.#taken.has(one))) continue;
      if (addresses.some((one) => this.#released.has(one))) shown.push(host);
      else yield host;
    }
    yield* shown;
  }
}

/** Returns when the pod is due again. */
async function syncPod(cluster: Cluster, pod: KubeObject, pool: AddressPool): Promise<number> {
  let next: { status?: JsonObject; due: number } = { due: Infinity };
  if (!isTerminal(pod)) {
    const addresses = pool.assign(pod);
    next = addresses
      ? simulatedStatus(pod, addresses, cluster.now)
      : { status: { ...(pod.status as JsonObject), ...OUT_OF_PODS }, due: Infinity };
  }
  const { status, due } = next;
  const retry = await attempt(cluster, pod, KUBELET, async () => {
    // Spares most pods of a node the costlier comparison of `updateStatus`.
    if (status !== undefined && !deepEqual(parseTree(stringifyJson(status)), pod.status))
      await cluster.updateStatus(pods, pod, status);
    if (isDeleting(pod) && !isShutDown(pod)) await cluster.delete(pods, pod, { gracePeriodSeconds: 0 });
  });
  return Math.min(due, retry);
}

/** Pods that are held in memory before they are written. */
const HELD = 32;

export async function syncSimulatedPods(cluster: Cluster, name: string): Promise<Outcome> {
  const [node, index] = [await cluster.get(nodes, '', name), simulatedIndex(name)];
  if (node === undefined || index === undefined || !isSimulated(node)) return 'done';
  const pool = new AddressPool(index, familiesOf(cluster.connection.config));
  const filter = { term: `node:${name}` };
  const held: KubeObject[] = [];
  let due = Infinity;
  const flush = async (): Promise<void> => {
    due = Math.min(due, await inBatches(held.splice(0), (pod) => syncPod(cluster, pod, pool)));
  };
  // The node lifecycle controller has the last word on the pods of an unreachable node.
  const isDue = (pod: KubeObject): boolean => isDeleting(pod) || (!isTerminal(pod) && readinessOf(node) !== 'Unknown');
  const needsAddress = (pod: KubeObject): boolean => !isDeleting(pod) && addressesOf(pod).length === 0;
  const waiting: string[][] = [];
  await cluster.each(pods, filter, (pod) => {
    pool.note(pod);
    if (isDue(pod) && needsAddress(pod)) waiting.push([pod.metadata.namespace!, pod.metadata.name!]);
    else if (isDue(pod)) held.push(pod);
    return held.length >= HELD && flush();
  });
  await flush();
  // New pods come last, when it is known which addresses are taken.
  const later = await inBatches(waiting, async ([namespace, podName]) => {
    const pod = await cluster.get(pods, namespace!, podName!);
    return pod !== undefined && at(pod, 'spec', 'nodeName') === name ? syncPod(cluster, pod, pool) : Infinity;
  });
  return againIn(Math.min(due, later) - cluster.now);
}
