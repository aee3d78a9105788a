/** Spaces out the writes of an object that is expensive and changes often. */
import { LRUCache } from 'lru-cache';
import type { ControllerClient } from './client.ts';

export const PACE_MS = 1_000;
/** For one pace and cluster. A subject that is forgotten is written at once. */
const MAX_SUBJECTS = 256;

interface Interval<T> {
  start: number;
  postponed?: T;
}

/** It lives in memory, so the first write after a restart or a restore is never postponed. `T` must be small. */
export class Pace<T extends {}> {
  /** By the cluster's views, which have that lifetime. */
  readonly #clusters = new WeakMap<object, LRUCache<string, Interval<T>>>();

  /** Starts an interval. Call it only after a success, since a postponed retry would reset the item's backoff. */
  start(cluster: ControllerClient, subject: string): void {
    const { views } = cluster.connection.run;
    if (!this.#clusters.has(views)) this.#clusters.set(views, new LRUCache({ max: MAX_SUBJECTS }));
    this.#clusters.get(views)!.set(subject, { start: cluster.now });
  }

  /** The milliseconds left of the interval. A step back of the clock ends it. */
  remaining(cluster: ControllerClient, subject: string): number {
    const elapsed = cluster.now - (this.#intervalOf(cluster, subject)?.start ?? -Infinity);
    return elapsed < 0 ? 0 : Math.max(0, PACE_MS - elapsed);
  }

  /** As {@link remaining}. Unless that is 0, it notes what was postponed, and the caller must run again by then. */
  postpone(cluster: ControllerClient, subject: string, what: T): number {
    const remaining = this.remaining(cluster, subject);
    if (remaining > 0) this.#intervalOf(cluster, subject)!.postponed = what;
    return remaining;
  }

  /** What was last postponed since {@link start}. */
  postponed(cluster: ControllerClient, subject: string): T | undefined {
    return this.#intervalOf(cluster, subject)?.postponed;
  }

  /** Returns whether the subject was known. */
  forget(cluster: ControllerClient, subject: string): boolean {
    return this.#clusters.get(cluster.connection.run.views)?.delete(subject) ?? false;
  }

  #intervalOf(cluster: ControllerClient, subject: string): Interval<T> | undefined {
    return this.#clusters.get(cluster.connection.run.views)?.get(subject);
  }
}
