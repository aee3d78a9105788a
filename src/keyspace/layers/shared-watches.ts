import {
  CompactedError,
  type Consistency,
  type Keyspace,
  type ListPage,
  type Revision,
  type WatchEvent,
  type WatchRequest,
  type WatchStream,
} from '../../protocol/storage/keyspace.ts';
import { onHeartbeat } from '../../util/heartbeat.ts';
import { settledElsewhere } from '../../util/settled-elsewhere.ts';
import { type Pages, pagesOf } from '../shared/pages.ts';
import { type Feed, type FeedDependencies, type FeedEnd, type Follower, revisionOf } from './feed.ts';
import { above, type ChangeEvent } from './feed-log.ts';
import type { Feeds } from './feeds.ts';

/** The position of a watch that is still reading its initial state. */
const NOWHERE = -1;

/** Where a watch that is not shared reads. */
interface Source {
  keyspace: Pick<Keyspace, 'get' | 'watch'>;
  lists: Pick<Keyspace, 'list'>;
}

/**
 * Lets an isolate's watches with the same interest share one {@link Feed}. Each still gets every event once, in order
 * and at its reader's pace: it lists its own initial state, and opens its own stream for events that the feed has
 * dropped.
 */
export class SharedWatches implements Pick<Keyspace, 'watch'> {
  readonly #source: Source;
  readonly #feeds: Feeds;
  readonly #deps: FeedDependencies;

  constructor(keyspace: Source['keyspace'], lists: Source['lists'], feeds: Feeds, deps: FeedDependencies) {
    this.#source = { keyspace, lists };
    this.#feeds = feeds;
    this.#deps = deps;
  }

  async watch(request: WatchRequest, signal: AbortSignal): Promise<WatchStream> {
    const watch = new SharedWatch(this.#source, this.#feeds, this.#deps, request, signal);
    try {
      await watch.begin();
    } catch (error) {
      watch.close();
      throw error;
    }
    return watch;
  }
}

class SharedWatch implements WatchStream, Follower {
  readonly #source: Source;
  readonly #feeds: Feeds;
  readonly #deps: FeedDependencies;
  readonly #request: WatchRequest;
  readonly #signal: AbortSignal;
  key: string | undefined;
  #position: Revision = NOWHERE;
  /** Whether the position was the shard's current revision a moment ago. */
  #isRecent = false;
  /** The rest of the initial state, where a list reads it. */
  #pages: Pages | undefined;
  /** An unshared stream, for events that no feed has. */
  #own: WatchStream | undefined;
  #feed: Feed | undefined;
  /** Events that the reader is about to take. */
  #handed: WatchEvent[] | undefined;
  /** The last revision that the reader got from a feed, and the feed's count of progress reports by then. */
  #reported: Revision = NOWHERE;
  #progressCount = 0;
  #wantsProgress = false;
  #closed = false;
  #wakeReader: (() => void) | undefined;
  readonly #stopHeartbeat: () => void;

  constructor(source: Source, feeds: Feeds, deps: FeedDependencies, request: WatchRequest, signal: AbortSignal) {
    this.#source = source;
    this.#feeds = feeds;
    this.#deps = deps;
    this.#request = request;
    this.#signal = signal;
    this.#stopHeartbeat = onHeartbeat(signal, () => this.#feed?.beat(this));
    signal.addEventListener('abort', () => this.close(), { once: true });
    if (signal.aborted) this.close();
  }

  /** Finds the start position or reads the first page. Throws as {@link Keyspace.watch} does. */
  async begin(): Promise<void> {
    const { start } = this.#request;
    if (start.type === 'after') this.#position = start.revision;
    if (this.#closed || this.#canFollow()) return;
    if (start.type === 'after' || this.#feeds.find(this.#request) === undefined) await this.#openOwn(start);
    else if (start.type === 'initial') await this.#list(start.consistency);
    else this.#caughtUpTo((await this.#source.keyspace.get([], start.consistency)).revision);
  }

  async next(): Promise<WatchEvent[] | undefined> {
    while (!this.#closed && this.#handed === undefined) await this.#advance();
    const events = this.#handed;
    this.#handed = undefined;
    if (events?.at(-1)?.type === 'compacted') this.close();
    return events;
  }

  progress(): void {
    if (this.#own !== undefined) this.#own.progress();
    else if (this.#feed !== undefined) this.#feed.progress();
    else this.#wantsProgress = true;
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#stopHeartbeat();
    this.#own?.close();
    this.#pages?.close();
    this.#leave();
    this.#handed = undefined;
    this.#wakeReader?.();
  }

  take(batch: ChangeEvent[]): boolean {
    const events = above(batch, this.#position);
    if (events.length === 0) return false;
    this.#position = this.#reported = events.at(-1)!.record.modRevision;
    this.#handed = events;
    return true;
  }

  wake(revision: Revision): void {
    this.#position = Math.max(this.#position, revision);
    this.#wakeReader?.();
  }

  /** One step toward the next events. */
  #advance(): Promise<void> | undefined {
    if (this.#pages !== undefined) return this.#nextPage(this.#pages);
    if (this.#feed !== undefined) return this.#follow(this.#feed);
    return this.#canFollow() ? this.#follow(this.#join()) : this.#readOn();
  }

  async #list(consistency: Consistency): Promise<void> {
    const { prefix, selector } = this.#request;
    const request = { prefix, limit: 0, consistency, ...(selector && { selector }) };
    this.#pages = pagesOf(this.#source.lists, request, { signal: this.#signal, budget: this.#feeds.budget });
    await this.#nextPage(this.#pages);
  }

  async #nextPage(pages: Pages): Promise<void> {
    try {
      const { value: page } = await pages.next();
      if (page === undefined) this.#pages = undefined;
      else this.#handPage(page);
    } catch (error) {
      if (error instanceof CompactedError) this.#handed = [{ type: 'compacted', revision: error.compacted }];
      else if (!this.#closed) throw error;
    }
  }

  #handPage({ records, revision, more }: ListPage): void {
    this.#caughtUpTo(revision);
    const events = records.map((record): WatchEvent => ({ type: 'added', record }));
    if (!more) events.push({ type: 'synced', revision });
    if (events.length > 0) this.#handed = events;
  }

  /** Whether a feed has, or a new one will have, all that comes after the position. */
  #canFollow(): boolean {
    if (this.#position === NOWHERE) return false;
    const feed = this.#feeds.find(this.#request);
    return feed === undefined ? this.#isRecent : feed.covers(this.#position);
  }

  /** Takes what the feed has, or waits for more. */
  #follow(feed: Feed): Promise<void> | undefined {
    const covered = feed.covers(this.#position);
    const missed = covered ? feed.after(this.#position, this.key) : undefined;
    if (missed !== undefined) this.take(missed);
    else if (!covered) this.#leave();
    else if (feed.end !== undefined) this.#ended(feed.end);
    else {
      if (feed.isOrphan) feed.carry(this, (revision) => this.#openFeed(feed, revision));
      if (!this.#takeProgress(feed)) return this.#wait(feed);
    }
    return undefined;
  }

  #takeProgress({ position: revision, progressCount }: Feed): boolean {
    const isNews = revision > this.#reported || progressCount !== this.#progressCount;
    if (!isNews || revision < this.#position) return false;
    this.#position = this.#reported = revision;
    this.#progressCount = progressCount;
    this.#handed = [{ type: 'progress', revision }];
    return true;
  }

  #wait(feed: Feed): Promise<void> {
    const { promise, resolve } = settledElsewhere();
    this.#wakeReader = resolve;
    feed.wait(this);
    return promise;
  }

  /** Joins the existing feed, or starts one, which takes over the watch's own stream if it can. */
  #join(): Feed {
    const { prefix } = this.#request;
    const known = this.#feeds.find(this.#request);
    const feed = known ?? this.#feeds.begin(this.#request, this.#position, this.#deps);
    const own = this.#own;
    this.#own = undefined;
    this.#feed = feed;
    this.key = feed.interest.prefix === prefix ? undefined : prefix;
    this.#reported = this.#position;
    this.#progressCount = feed.progressCount;
    feed.follow();
    if (own !== undefined && known === undefined && this.key === undefined) feed.carry(this, own);
    else own?.close();
    if (this.#wantsProgress) feed.progress();
    this.#wantsProgress = false;
    return feed;
  }

  #leave(): void {
    this.#feed?.leave(this);
    this.#feed = undefined;
    this.#isRecent = false;
  }

  /** Ends the watch with its feed, unless the feed ended for a compaction that this watch has already passed. */
  #ended(end: FeedEnd): void {
    this.#leave();
    if (end.type === 'lost') this.close();
    else if (end.revision > this.#position) this.#handed = [end];
  }

  #openFeed({ interest }: Feed, revision: Revision): Promise<WatchStream> {
    return this.#source.keyspace.watch({ ...interest, start: { type: 'after', revision } }, this.#signal);
  }

  async #openOwn(start: WatchRequest['start']): Promise<void> {
    const own = await this.#source.keyspace.watch({ ...this.#request, start }, this.#signal);
    if (this.#closed) own.close();
    this.#own = own;
    if (start.type !== 'initial') own.progress();
  }

  /** Reads from the watch's own stream until a feed covers its position. */
  async #readOn(): Promise<void> {
    const own = this.#own;
    if (own === undefined) return this.#openOwn({ type: 'after', revision: this.#position });
    const events = await own.next();
    if (events === undefined) return this.close();
    for (const event of events) this.#passed(event);
    if (!this.#isRecent && this.#position !== NOWHERE) own.progress();
    this.#handed = events;
  }

  /** Moves the position past an event of the own stream. Events before `synced` show the state and are in order of keys. */
  #passed(event: WatchEvent): void {
    if (event.type === 'synced' || event.type === 'progress') this.#caughtUpTo(event.revision);
    else if (this.#position !== NOWHERE) this.#position = Math.max(this.#position, revisionOf(event));
  }

  /** Moves the position to a revision that was current a moment ago. */
  #caughtUpTo(revision: Revision): void {
    this.#position = Math.max(this.#position, revision);
    this.#isRecent = true;
  }
}
