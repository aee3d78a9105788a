/**
 * A feed's recent events, for followers that were busy or join late. Eviction raises `floor`, so no gap goes unnoticed.
 */
import type { Revision, WatchEvent } from '../../protocol/storage/keyspace.ts';
import type { CacheAccount, MemoryBudget } from '../../util/memory-budget.ts';

/** Memory of a decoded event besides its value. */
const EVENT_BYTES = 800;

export type ChangeEvent = Extract<WatchEvent, { record: unknown }>;

export class FeedLog {
  readonly #account: CacheAccount;
  readonly #batches: { events: ChangeEvent[]; bytes: number; last: Revision }[] = [];
  #bytes = 0;
  #floor: Revision;

  constructor(floor: Revision, budget: MemoryBudget) {
    this.#floor = floor;
    this.#account = budget.cache(() => this.#evictOldest());
  }

  /** Every event above this revision is in the log. */
  get floor(): Revision {
    return this.#floor;
  }

  append(events: ChangeEvent[], maxBytes: number): void {
    const bytes = events.reduce((sum, { record }) => sum + EVENT_BYTES + record.value.length, 0);
    this.#batches.push({ events, bytes, last: events.at(-1)!.record.modRevision });
    this.#bytes += bytes;
    this.trim(maxBytes);
  }

  trim(maxBytes: number): void {
    while (this.#bytes > maxBytes) this.#evictOldest();
    this.#account.update(this.#bytes);
  }

  /** The first batch above a revision, reduced to the events of `key` if there is one. */
  after(revision: Revision, key: string | undefined): ChangeEvent[] | undefined {
    for (let at = this.#batches.findLastIndex(({ last }) => last <= revision) + 1; at < this.#batches.length; at++) {
      const events = above(this.#batches[at]!.events, revision);
      const wanted = key === undefined ? events : events.filter(({ record }) => record.key === key);
      if (wanted.length > 0) return wanted;
    }
    return undefined;
  }

  #evictOldest(): number {
    const oldest = this.#batches.shift();
    this.#floor = oldest?.last ?? this.#floor;
    this.#bytes -= oldest?.bytes ?? 0;
    return this.#bytes;
  }
}

export const above = (events: ChangeEvent[], revision: Revision): ChangeEvent[] =>
  events[0]!.record.modRevision > revision ? events : events.filter(({ record }) => record.modRevision > revision);
