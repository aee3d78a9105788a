/** Which pods a scale-down removes first: unscheduled, unready, cheap, crowded, young. */
import { isReady, nodeNameOf, phaseOf } from '../../apiserver/resources/controlled.ts';
import { at, int, objects } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { compareKeys } from '../../protocol/storage/key-order.ts';
import { ownValue } from '../../util/own.ts';
import { DELETION_COST, readySince } from './pods.ts';

const PHASE_ORDER: Readonly<Record<string, number>> = { Pending: 0, Unknown: 1, Running: 2 };
/** Ages only count by their order of magnitude, so they are taken anew no more often than this. */
const AGES_MS = 10_000;
/** The position of a node's crowding in a rank. */
const CROWDING = 4;

interface Ranked {
  pod: KubeObject;
  node: string;
  rank: number[];
}

interface Group {
  pods: Set<KubeObject>;
  /** Undefined after a change. */
  sorted?: Ranked[] | undefined;
}

function rankOf(pod: KubeObject, now: number, usesCost: boolean): number[] {
  const magnitude = (since: number): number => Math.floor(Math.log2(Math.max(1, now - since || 0) * 1e6));
  return [
    Number(nodeNameOf(pod) !== ''),
    ownValue(PHASE_ORDER, phaseOf(pod)) ?? 0,
    Number(isReady(pod)),
    (usesCost && Number(pod.metadata.annotations?.[DELETION_COST])) || 0,
    0,
    isReady(pod) ? magnitude(readySince(pod)) : 0,
    -int(objects(at(pod, 'status', 'containerStatuses'))[0]?.restartCount),
    magnitude(Date.parse(pod.metadata.creationTimestamp ?? '')),
  ];
}

function byRank(a: Ranked, b: Ranked): number {
  for (let i = 0; i < a.rank.length; i++) if (a.rank[i] !== b.rank[i]) return a.rank[i]! - b.rank[i]!;
  return compareKeys(a.pod.metadata.name ?? '', b.pod.metadata.name ?? '');
}

/** Keeps each node's pods sorted, so that choosing some looks at one pod of each node, and at the nodes that changed. */
export class DeletionOrder {
  readonly #usesCost: boolean;
  readonly #byNode = new Map<string, Group>();
  #agesAt = -Infinity;

  constructor(usesCost: boolean) {
    this.#usesCost = usesCost;
  }

  add(pod: KubeObject): void {
    const pods = this.#byNode.get(nodeNameOf(pod))?.pods ?? new Set();
    this.#byNode.set(nodeNameOf(pod), { pods: pods.add(pod) });
  }

  remove(pod: KubeObject): void {
    const group = this.#byNode.get(nodeNameOf(pod))!;
    group.pods.delete(pod);
    group.sorted = undefined;
    if (group.pods.size === 0) this.#byNode.delete(nodeNameOf(pod));
  }

  countOn(node: string): number {
    return this.#byNode.get(node)?.pods.size ?? 0;
  }

  /** `crowding` gives the number of related pods on a node. */
  first(count: number, now: number, crowding: (node: string) => number): KubeObject[] {
    const areAgesOld = Math.abs(now - this.#agesAt) >= AGES_MS;
    if (areAgesOld) this.#agesAt = now;
    const crowded = (one: Ranked): Ranked => ({ ...one, rank: one.rank.with(CROWDING, -crowding(one.node)) });
    const heads = Array.from(this.#byNode, ([node, group]) => {
      if (areAgesOld || group.sorted === undefined)
        group.sorted = Array.from(group.pods, (pod) => ({
          pod,
          node,
          rank: rankOf(pod, this.#agesAt, this.#usesCost),
        })).sort(byRank);
      return crowded(group.sorted[0]!);
    });
    return heads
      .sort(byRank)
      .slice(0, count)
      .flatMap(({ node }, i) =>
        this.#byNode
          .get(node)!
          .sorted!.slice(0, count - i)
          .map(crowded),
      )
      .sort(byRank)
      .slice(0, count)
      .map(({ pod }) => pod);
  }
}
