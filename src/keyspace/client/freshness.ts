/**
 * Finds replicas that miss writes without knowing it: an idle one runs no timer, so it never notices that it is cut off.
 * While an isolate has watches on a shard, it compares the replicas' revisions by passive reads.
 */

import type { Revision } from '../../protocol/storage/keyspace.ts';
import { elapsedSince } from '../../util/elapsed.ts';
import { appliedRevisions } from '../routing/passive.ts';
import type { Route } from '../routing/route.ts';
import type { Dependencies } from '../shared/dependencies.ts';

/** A socket asks every 10 s, so every second time. The replicas hibernate in between. */
const INTERVAL_MS = 19_000;
const CATCH_UP_MS = 2_000;
/** From the start of a comparison that reached no majority, until the watches end unless they have found one. */
const SEARCH_MS = 28_000;

const revisionOf = async (route: Route, id: number): Promise<Revision> =>
  (await appliedRevisions(route, id))?.revision ?? -1;

/** The replicas that have every write that was acknowledged before the call. None without a majority. */
async function currentReplicas(route: Route, sleep: Dependencies['sleep']): Promise<number[]> {
  const { members } = route;
  const first = await Promise.all(members.map((id) => revisionOf(route, id)));
  const seen = Math.max(0, ...first);
  const second = await Promise.all(
    members.map((id, i) => (first[i] === seen ? seen : sleep(CATCH_UP_MS).then(() => revisionOf(route, id)))),
  );
  const isMajority = (revisions: Revision[]): boolean =>
    2 * revisions.filter((one) => one >= 0).length > members.length;
  const newest = Math.max(...([first, second].find(isMajority) ?? [Infinity]));
  return members.filter((_, i) => second[i]! >= newest);
}

/** One per shard and isolate. It holds no promise, because the request that runs a comparison can be cancelled. */
export class Freshness {
  static readonly #all = new WeakMap<Route['memory'], Freshness>();
  #startedAt = -Infinity;
  #last: { startedAt: number; current: number[] } | undefined;

  static of({ memory }: Route): Freshness {
    if (!Freshness.#all.has(memory)) Freshness.#all.set(memory, new Freshness());
    return Freshness.#all.get(memory)!;
  }

  /** Whether a watch that a replica has served since `openedAt` may have missed a write. Compares if that is due. */
  async isStale(route: Route, { now, sleep }: Dependencies, id: number, openedAt: number): Promise<boolean> {
    if (route.together || route.members.length === 1) return false;
    const startedAt = now();
    if (elapsedSince(this.#startedAt, startedAt) >= INTERVAL_MS) {
      this.#startedAt = startedAt;
      const comparison = currentReplicas(route, sleep).then((current) => {
        this.#last = { startedAt, current };
      });
      route.keep?.(comparison);
      await comparison;
    }
    return this.#last !== undefined && this.#last.startedAt > openedAt && !this.#last.current.includes(id);
  }

  /** Until when a watch that has lost its replica may look for another. */
  searchDeadline(now: number): number {
    const deadline = this.#last?.current.length === 0 ? this.#last.startedAt + SEARCH_MS : 0;
    return deadline > now ? deadline : Infinity;
  }
}
