/**
 * Slows a cluster's controllers while commits are slow. They take a slow call for a slow webhook and start more beside it,
 * which would overload storage further. The limit follows the commits that remove outbox rows, which no webhook delays.
 */
import type { Queue } from '../../protocol/services/control-loops.ts';
import { elapsedSince } from '../../util/elapsed.ts';

/** A commit that takes this long halves the limit, at most once in this time. Calls to a replica time out after 2 to 4 s. */
export const SLOW_COMMIT_MS = 1_500;
/** The limit always grows at this rate, which leaves time for a kubelet's calls for a new pod to show in the commits. */
export const DOUBLING_MS = 5_000;
/** A step or a binding counts against the limit only this long, so that a large item or a slow webhook blocks no other. */
export const COUNTED_MS = 5_000;
/**
 * For these, a late run has another result: a CronJob misses its starting deadline, and the others take the delay for downtime.
 * The limit still applies to the writes of each item.
 */
const UNLIMITED: readonly string[] = [
  'cronjob',
  'node-lifecycle',
  'pod-readiness',
  'taint-eviction',
  'pod-eviction',
] satisfies Queue[];
const FIRST_LIMIT = 16;
const MIN_LIMIT = 2;

export class Congestion {
  readonly #now: () => number;
  /** Oldest first. */
  readonly #commits = new Set<{ startedAt: number }>();
  #reduced: { at: number; limit: number } | undefined;

  constructor(now: () => number) {
    this.#now = now;
  }

  /** How many writes an item may have in flight. Infinity until a commit has been slow. */
  get limit(): number {
    this.#review();
    return Math.floor(this.#grown());
  }

  /** How many recent steps a controller may have. */
  stepLimitOf(queue: string): number {
    return UNLIMITED.includes(queue) ? Infinity : this.limit;
  }

  /** Times a commit. It counts as slow while it is still pending. */
  async observe(pending: Promise<void>): Promise<void> {
    const commit = { startedAt: this.#now() };
    this.#commits.add(commit);
    try {
      await pending;
    } finally {
      this.#review();
      this.#commits.delete(commit);
    }
  }

  #grown(): number {
    const reduced = this.#reduced;
    return reduced === undefined ? Infinity : reduced.limit * 2 ** (this.#since(reduced.at) / DOUBLING_MS);
  }

  #review(): void {
    const [oldest] = this.#commits;
    const reduced = this.#reduced;
    if (oldest === undefined || this.#now() - oldest.startedAt < SLOW_COMMIT_MS) return;
    if (reduced !== undefined && this.#since(reduced.at) < SLOW_COMMIT_MS) return;
    const limit = Math.max(MIN_LIMIT, Math.min(FIRST_LIMIT, this.#grown() / 2));
    this.#reduced = { at: this.#now(), limit };
  }

  #since(time: number): number {
    return elapsedSince(time, this.#now());
  }
}
