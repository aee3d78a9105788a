/** Counts placed pods by node, at a cost that follows the pods that match. */

import { increase } from '../../../util/counts.ts';
import { spend } from '../../../util/work-meter.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { HEAP, type PodCounts } from './counts.ts';
import { type Clue, LabelIndex } from './label-index.ts';
import type { Node, Pod, Shape } from './summaries.ts';

/** Indexed like labels. No label's key has a space. */
export const TRAITS = { namespace: ' namespace', hostPort: ' port', claim: ' claim', disks: ' disks' } as const;

type PodTest = (pod: Pick<Pod, 'shape' | 'terminating'>) => boolean;

/** Bounds the memory of cached counts, and the cost of each placement. */
const MAX_COUNTERS = 64;
const MAX_COUNTER_BYTES = 256 << 10;
/** Between runs. The length of a key stands for the cost of its test, which every later pod would pay. */
const MAX_KEPT = { bytes: 256 << 10, key: 2 << 10 } as const;

interface Counter {
  test: PodTest;
  counts: PodCounts;
}

/** The test holds about as much as the key, in objects. */
const bytesOf = (key: string, { counts }: Counter): number =>
  3 * HEAP.collection + 4 * key.length + HEAP.mapEntry * counts.size;

function labelsOf({ namespace, labels, hostPorts, claims, disks }: Shape): [string, string][] {
  const all = Object.entries(labels);
  all.push([TRAITS.namespace, namespace]);
  for (const { hostPort } of hostPorts) all.push([TRAITS.hostPort, String(hostPort)]);
  for (const { name } of claims) all.push([TRAITS.claim, name]);
  if (disks.length > 0) all.push([TRAITS.disks, '']);
  return all;
}

/** Where the pods of one shape are. Most shapes have few, and a list of their nodes takes a third of a Map's memory. */
type Hosts = readonly Node[] | PodCounts;
const MAX_LISTED = 64;

const sizeOf = (hosts: Hosts): number => (hosts instanceof Map ? hosts.size : hosts.length);

function hostBytes(hosts: Hosts): number {
  if (sizeOf(hosts) === 0) return 0;
  return HEAP.mapEntry + (hosts instanceof Map ? HEAP.collection + HEAP.mapEntry * hosts.size : 48 + 8 * hosts.length);
}

function addHosts(counts: PodCounts, hosts: Hosts): PodCounts {
  spend(8 * sizeOf(hosts));
  if (hosts instanceof Map) for (const [node, count] of hosts) increase(counts, node, count);
  else for (const node of hosts) increase(counts, node, 1);
  return counts;
}

function withHost(hosts: Hosts, node: Node, sign: number): Hosts {
  if (hosts instanceof Map) {
    increase(hosts, node, sign);
    return hosts;
  }
  const list = sign > 0 ? hosts.toSpliced(hosts.length, 0, node) : hosts.toSpliced(hosts.lastIndexOf(node), 1);
  return list.length > MAX_LISTED ? addHosts(new Map(), list) : list;
}

export class PlacedPods {
  readonly #running = new Map<Shape, Hosts>();
  readonly #terminating = new Map<Shape, Hosts>();
  readonly #shapes = new LabelIndex<Shape>();
  #hostBytes = 0;
  readonly #counters = new Map<string, Counter>();
  #counterBytes = 0;

  get bytes(): number {
    let bytes = this.#shapes.bytes + this.#hostBytes;
    for (const [key, counter] of this.#counters) bytes += bytesOf(key, counter);
    return bytes;
  }

  account(pod: Pod, node: Node, sign: number): void {
    spend(15 + 5 * this.#counters.size);
    const { shape } = pod;
    const [own, other] = pod.terminating ? [this.#terminating, this.#running] : [this.#running, this.#terminating];
    const before = own.get(shape) ?? [];
    if (sizeOf(before) === 0 && !other.has(shape))
      for (const [key, value] of labelsOf(shape)) this.#shapes.add(key, value, shape);
    this.#hostBytes -= hostBytes(before);
    const hosts = withHost(before, node, sign);
    this.#hostBytes += hostBytes(hosts);
    if (sizeOf(hosts) > 0) own.set(shape, hosts);
    else {
      own.delete(shape);
      if (!other.has(shape)) for (const [key, value] of labelsOf(shape)) this.#shapes.delete(key, value, shape);
    }
    for (const counter of this.#counters.values()) if (counter.test(pod)) increase(counter.counts, node, sign);
  }

  /**
   * The pods that pass a test, by node. Every such pod must meet all `clues`, of which the rarest is searched. The result is
   * kept up to date under `key`.
   */
  *count(key: string, clues: readonly Clue[], test: PodTest): Sliced<PodCounts> {
    yield key.length;
    const known = this.#counters.get(key);
    if (known !== undefined) return known.counts;
    const counts: PodCounts = new Map();
    for (const shape of yield* this.#candidates(clues)) {
      for (const terminating of [false, true]) {
        const own = (terminating ? this.#terminating : this.#running).get(shape);
        if (own === undefined) continue;
        yield 0;
        if (test({ shape, terminating })) addHosts(counts, own);
      }
    }
    if (this.#counters.size >= MAX_COUNTERS || this.#counterBytes >= MAX_COUNTER_BYTES) this.forgetCounts();
    this.#counterBytes += key.length;
    this.#counters.set(key, { test, counts });
    return counts;
  }

  forgetCounts(): void {
    this.#counters.clear();
    this.#counterBytes = 0;
  }

  /** Leaves the newest counts that are small enough to keep until the next run. */
  trimCounts(): void {
    let room: number = MAX_KEPT.bytes;
    for (const [key, counter] of [...this.#counters].reverse()) {
      if (key.length <= MAX_KEPT.key && bytesOf(key, counter) <= room) room -= bytesOf(key, counter);
      else {
        this.#counters.delete(key);
        this.#counterBytes -= key.length;
      }
    }
  }

  *#candidates(clues: readonly Clue[]): Sliced<Set<Shape>> {
    if (clues.length === 0) {
      yield 5 * (this.#running.size + this.#terminating.size);
      return new Set([...this.#running.keys(), ...this.#terminating.keys()]);
    }
    const sizes = clues.map((clue) => this.#shapes.sizeOf(clue));
    const [key, values] = clues[sizes.indexOf(sizes.reduce((a, b) => Math.min(a, b)))]!;
    const shapes = new Set<Shape>();
    for (const value of new Set(values)) {
      yield 5 * this.#shapes.sizeOf([key, [value]]);
      for (const shape of this.#shapes.get(key, value)) shapes.add(shape);
    }
    return shapes;
  }
}
