import type { Revision, Selector, WatchEvent, WatchStream } from '../../protocol/storage/keyspace.ts';
import type { MemoryBudget } from '../../util/memory-budget.ts';
import { settledElsewhere } from '../../util/settled-elsewhere.ts';
import type { Dependencies } from '../shared/dependencies.ts';
import { type ChangeEvent, FeedLog } from './feed-log.ts';

/** Size of the log while every follower keeps up, and while one does not. */
const RECENT_BYTES = 256 << 10;
const LAGGING_BYTES = 4 << 20;
/** How long a feed retries opening its stream. */
const RESUME_MS = 30_000;
const RETRY_MS = 200;
/** A carrier without a heartbeat for this long counts as cancelled. */
const SILENCE_MS = 30_000;
/** Followers woken to replace a carrier: more than one, since a request may have been cancelled. */
const SUCCESSORS = 4;
/**
 * Waking a request and writing to its client costs more than the events do. While batches follow each other closely, the
 * feed pauses to collect more events: 1 ms at first, doubling up to so long for each woken follower.
 */
const PAUSE_PER_FOLLOWER_MS = 0.5;
const MAX_PAUSE_MS = 50;
/** A batch of this size is worth its writes. */
const FULL_BATCH_BYTES = 64 << 10;

export type FeedEnd = { type: 'lost' } | { type: 'compacted'; revision: Revision };

/** A watch that reads from a feed. */
export interface Follower {
  /** The only key that it wants; undefined: all of the feed. */
  readonly key: string | undefined;
  /** Hands events to an idle follower. Returns whether any was new to it. */
  take(events: ChangeEvent[]): boolean;
  /** Ends its wait. It has missed nothing up to `revision`. */
  wake(revision: Revision): void;
}

/** Opens the stream from the replicas, in the request of the carrier. */
export type Open = (after: Revision) => Promise<WatchStream>;

export const revisionOf = (event: WatchEvent): Revision =>
  'record' in event ? event.record.modRevision : event.revision;

/** What a watch selects: a prefix that ends in `/`, or one whole key. */
export interface Interest {
  prefix: string;
  selector?: Selector;
}

export type FeedDependencies = Pick<Dependencies, 'now' | 'sleep'>;

/**
 * One stream from the replicas for all of an isolate's watches with the same interest, so an event is sent and decoded
 * once. A socket belongs to a request, so one follower is the *carrier*; when its request ends, another resumes from
 * the feed's position. Followers have no queues, so a slow one holds no memory: idle ones are handed each batch, and
 * the others read the log later or drop out. While none is idle, the feed and the replica wait.
 */
export class Feed {
  readonly interest: Interest;
  readonly #deps: FeedDependencies;
  readonly #budget: MemoryBudget;
  readonly #ended: (feed: Feed) => void;
  /** Followers that have everything and wait for more, by key. */
  readonly #idle = new Map<string | undefined, Set<Follower>>();
  #idleCount = 0;
  #followers = 0;
  #position: Revision;
  /** Absent as long as a single follower takes each batch directly. */
  #log: FeedLog | undefined;
  #lastChange: Revision;
  #carrier: Follower | undefined;
  #stream: WatchStream | undefined;
  #heardAt = 0;
  #pauseMs = 0;
  /** When it began to wait for the current batch. */
  #askedAt = 0;
  #progress: 'wanted' | 'requested' | undefined;
  #progressCount = 0;
  #resume: (() => void) | undefined;
  #end: FeedEnd | undefined;

  /** `ended` is called when the last follower leaves or the stream ends. */
  constructor(
    interest: Interest,
    position: Revision,
    deps: FeedDependencies,
    budget: MemoryBudget,
    ended: (feed: Feed) => void,
  ) {
    this.interest = interest;
    this.#position = position;
    this.#lastChange = position;
    this.#deps = deps;
    this.#budget = budget;
    this.#ended = ended;
  }

  get end(): FeedEnd | undefined {
    return this.#end;
  }

  get position(): Revision {
    return this.#position;
  }

  /** How often the replica has reported progress. */
  get progressCount(): number {
    return this.#progressCount;
  }

  /** Whether the feed needs a new carrier. */
  get isOrphan(): boolean {
    return this.#carrier === undefined && this.#end === undefined;
  }

  /** Whether the feed can supply every event above a revision. */
  covers(revision: Revision): boolean {
    return revision >= (this.#log?.floor ?? this.#lastChange);
  }

  /** The next events above a revision that the feed {@link covers}. */
  after(revision: Revision, key: string | undefined): ChangeEvent[] | undefined {
    return this.#log?.after(revision, key);
  }

  follow(): void {
    this.#followers++;
  }

  /** A follower has everything up to {@link position} and waits. Called in its request. */
  wait(follower: Follower): void {
    this.#idle.set(follower.key, (this.#idle.get(follower.key) ?? new Set<Follower>()).add(follower));
    this.#idleCount++;
    if (follower === this.#carrier) this.#requestProgress();
    this.#resume?.();
    this.#resume = undefined;
  }

  /** Called in the request of the follower. */
  leave(follower: Follower): void {
    this.#stopWaiting(follower);
    if (this.#carrier === follower) this.#stream?.close();
    if (this.#carrier === follower || this.isOrphan) this.#abandon();
    if (--this.#followers > 0) return;
    this.#finish({ type: 'lost' });
    this.#log?.trim(0);
  }

  /** Makes a follower the carrier, which calls this in its own request. */
  carry(carrier: Follower, source: Open | WatchStream): void {
    this.#carrier = carrier;
    this.#heardAt = this.#deps.now();
    this.#progress &&= 'wanted';
    void this.#run(carrier, source);
  }

  /** From the carrier, a heartbeat. From any other follower, a check that the carrier is alive. */
  beat(follower: Follower): void {
    const now = this.#deps.now();
    if (follower === this.#carrier) {
      this.#heardAt = now;
      this.#requestProgress();
    } else if (this.#carrier !== undefined && now - this.#heardAt > SILENCE_MS) this.#abandon();
    // This is how the follower of one key learns the position that other keys' events have brought.
    if (this.isOrphan || follower.key !== undefined) this.#wake(follower);
  }

  /** Requests a progress event, which every follower gets. */
  progress(): void {
    this.#progress = 'wanted';
    if (this.#carrier !== undefined) this.#wake(this.#carrier);
  }

  /** Only the carrier's request may use the stream. */
  #requestProgress(): void {
    if (this.#progress !== 'wanted' || this.#stream === undefined) return;
    this.#progress = 'requested';
    this.#stream.progress();
  }

  #stopWaiting(follower: Follower): boolean {
    const same = this.#idle.get(follower.key);
    if (!same?.delete(follower)) return false;
    if (same.size === 0) this.#idle.delete(follower.key);
    this.#idleCount--;
    return true;
  }

  #wake(follower: Follower): void {
    if (this.#stopWaiting(follower)) follower.wake(this.#position);
  }

  #wakeIdle(limit = Infinity): void {
    let woken = 0;
    for (const same of this.#idle.values()) {
      for (const follower of same) {
        if (woken++ === limit) return;
        this.#wake(follower);
      }
    }
  }

  #abandon(): void {
    this.#carrier = undefined;
    this.#stream = undefined;
    this.#resume?.();
    this.#wakeIdle(SUCCESSORS);
  }

  /** Reads and distributes the stream until `carrier` is replaced or the feed ends. */
  async #run(carrier: Follower, source: Open | WatchStream): Promise<void> {
    let stream: WatchStream | undefined;
    try {
      stream = typeof source === 'function' ? await this.#opened(carrier, source) : source;
      if (this.#carrier === carrier) this.#stream ??= stream;
      while (this.#stream === stream && this.#end === undefined) await this.#step(stream);
    } catch {
      // The followers' watches end, and their clients resume.
      if (this.#carrier === carrier) this.#finish({ type: 'lost' });
    }
    stream?.close();
  }

  /** Opens the stream, and retries for up to {@link RESUME_MS}. */
  async #opened(carrier: Follower, open: Open): Promise<WatchStream> {
    const { now, sleep } = this.#deps;
    const deadline = now() + RESUME_MS;
    for (;;) {
      try {
        return await open(this.#position);
      } catch (error) {
        if (this.#carrier !== carrier || now() >= deadline) throw error;
      }
      await sleep(RETRY_MS);
    }
  }

  /** Waits for an idle follower, or distributes one batch. Not `async`: a suspended function would retain the batch. */
  #step(stream: WatchStream): Promise<void> {
    this.#requestProgress();
    if (this.#idleCount > 0) {
      this.#askedAt = this.#deps.now();
      return stream.next().then((events) => (this.#stream === stream ? this.#received(events) : undefined));
    }
    const { promise, resolve } = settledElsewhere();
    this.#resume = resolve;
    return promise;
  }

  #received(events: WatchEvent[] = []): Promise<void> | undefined {
    this.#heardAt = this.#deps.now();
    const changes = events.filter(
      (event): event is ChangeEvent => 'record' in event && event.record.modRevision > this.#position,
    );
    const woken = changes.length > 0 ? this.#distribute(changes) : 0;
    const last = events.at(-1);
    if (last === undefined || last.type === 'compacted') this.#finish(last ?? { type: 'lost' });
    else if (changes.length < events.length) this.#progressed(revisionOf(last));
    return this.#pause(woken, changes);
  }

  #progressed(revision: Revision): void {
    this.#position = Math.max(this.#position, revision);
    this.#progressCount++;
    if (this.#progress === 'requested') this.#progress = undefined;
    this.#wakeIdle();
  }

  /** Returns how many requests it woke. */
  #distribute(changes: ChangeEvent[]): number {
    const lagging = this.#idleCount < this.#followers;
    if (lagging || this.#followers > 1) this.#log ??= new FeedLog(this.#lastChange, this.#budget);
    this.#log?.append(changes, lagging ? LAGGING_BYTES : RECENT_BYTES);
    this.#position = this.#lastChange = changes.at(-1)!.record.modRevision;
    let woken = this.#give(undefined, changes);
    if (this.#idle.size > (this.#idle.has(undefined) ? 1 : 0))
      for (const [key, events] of Map.groupBy(changes, ({ record }) => record.key)) woken += this.#give(key, events);
    return woken;
  }

  #give(key: string | undefined, events: ChangeEvent[]): number {
    const same = this.#idle.get(key);
    if (same === undefined) return 0;
    const count = same.size;
    for (const follower of same) if (follower.take(events)) this.#wake(follower);
    return count - same.size;
  }

  #pause(woken: number, changes: ChangeEvent[]): Promise<void> | undefined {
    const longest = Math.min(woken * PAUSE_PER_FOLLOWER_MS, MAX_PAUSE_MS);
    // Only the wait for the replica counts: a pause that ends late is a sign of load, not of a quiet stream.
    const busy = this.#heardAt - this.#askedAt < longest;
    this.#pauseMs = busy ? Math.min(2 * this.#pauseMs || 1, longest) : 0;
    if (this.#pauseMs < 1) return undefined;
    const bytes = changes.reduce((sum, { record }) => sum + record.value.length, 0);
    return bytes < FULL_BATCH_BYTES ? this.#deps.sleep(this.#pauseMs) : undefined;
  }

  #finish(end: FeedEnd): void {
    if (this.#end !== undefined) return;
    this.#end = end;
    this.#ended(this);
    this.#wakeIdle();
  }
}
