import { isOverloaded } from '../../protocol/platform-errors.ts';
import {
  FutureRevisionError,
  OverloadedError,
  UnavailableError,
  type WatchEvent,
  type WatchRequest,
  type WatchStream,
} from '../../protocol/storage/keyspace.ts';
import { decodeFrame, WATCH_WINDOW, type WatchSpec, type WatchStart } from '../../protocol/wire/watch.ts';
import { backoff } from '../../util/delay.ts';
import { onHeartbeat } from '../../util/heartbeat.ts';
import { settledElsewhere } from '../../util/settled-elsewhere.ts';
import { locateReplicas } from '../routing/nearest.ts';
import type { Route } from '../routing/route.ts';
import { findGroup, lossOf } from '../routing/search.ts';
import { followTombstone } from '../routing/tombstone.ts';
import type { Dependencies } from '../shared/dependencies.ts';
import { Freshness } from './freshness.ts';
import { openStream, type Stream, type StreamListener } from './watch-connection.ts';
import { WatchInbox } from './watch-inbox.ts';
import { DialError } from './watch-socket.ts';

/** How long to try the replicas when opening a watch, and when resuming one. */
const OPEN_MS = 8_000;
const RESUME_MS = 30_000;
const MAX_BACKOFF_MS = 1_000;
/** Credit is given back in portions, since each costs a message. */
const CREDIT_PORTION = WATCH_WINDOW / 5;

/** Opens a watch on a replica that is fresh enough. Throws FutureRevisionError or UnavailableError. */
export async function openWatch(
  route: Route,
  deps: Dependencies,
  request: WatchRequest,
  signal: AbortSignal,
): Promise<WatchStream> {
  const watch = new ReplicaWatch(route, deps, request, signal);
  try {
    await watch.connect(deps.now() + OPEN_MS * route.timeoutScale);
  } catch (error) {
    watch.close();
    throw error;
  }
  return watch;
}

/**
 * Its cursor moves only past events that the reader has taken, so it resumes on any replica without a gap or repeat.
 */
class ReplicaWatch implements WatchStream, StreamListener {
  readonly #route: Route;
  readonly #deps: Dependencies;
  readonly #request: WatchRequest;
  readonly #signal: AbortSignal;
  readonly #inbox: WatchInbox;
  readonly #stopHeartbeat: () => void;
  /** The cursor: the position after the last event that the reader took. */
  #start: WatchStart;
  #stream: Stream | undefined;
  /** Bytes that the reader was given and the replica has no credit for yet. */
  #owed = 0;
  #ended = false;
  #wantsProgress = false;
  #wakeReader: (() => void) | undefined;

  constructor(route: Route, deps: Dependencies, request: WatchRequest, signal: AbortSignal) {
    this.#route = route;
    this.#deps = deps;
    this.#request = request;
    this.#start = request.start;
    this.#signal = signal;
    this.#inbox = new WatchInbox(route.memory.budget);
    this.#stopHeartbeat = onHeartbeat(signal, () => this.#stream?.heartbeat());
    signal.addEventListener('abort', this.close);
    if (signal.aborted) this.close();
  }

  async next(): Promise<WatchEvent[] | undefined> {
    const inbox = this.#inbox;
    inbox.consumed();
    if (this.#owed >= CREDIT_PORTION && (!inbox.isBusy || inbox.tryExpect())) this.#giveCredit();
    while (inbox.isEmpty && !this.#ended) await this.#more();
    return this.#ended ? undefined : inbox.take().flatMap((frame) => this.#read(frame));
  }

  progress(): void {
    this.#wantsProgress = true;
    this.#stream?.send({ type: 'progress' });
  }

  readonly close = (): void => {
    this.#ended = true;
    this.#signal.removeEventListener('abort', this.close);
    this.#stopHeartbeat();
    this.#inbox.close();
    this.lost();
  };

  position(): WatchSpec | undefined {
    return this.#inbox.isEmpty && !this.#inbox.hasGap ? { ...this.#request, start: this.#start } : undefined;
  }

  started(stream: Stream, revision = 0): void {
    this.#stream = stream;
    this.#owed = 0;
    if (this.#start.type === 'now') this.#start = { type: 'after', revision };
    if (this.#start.type === 'initial') this.#start = { type: 'state', revision, after: '' };
    if (this.#ended) this.lost();
    else if (this.#wantsProgress) this.progress();
  }

  received(frame: Uint8Array): void {
    this.#inbox.push(frame);
    if (this.#inbox.hasGap) this.lost();
    else this.#wakeReader?.();
  }

  /** The reader opens another stream when it has emptied the inbox, so a client that does not read causes no traffic. */
  lost(): void {
    this.#stream?.close();
    this.#stream = undefined;
    this.#wakeReader?.();
  }

  /** Tries replicas until one serves the watch. */
  async connect(deadline: number): Promise<void> {
    const { now, random, sleep } = this.#deps;
    if (this.#route.multiRegion) await locateReplicas(this.#route, now);
    let order = this.#route.spread(now(), random);
    for (let failures = 0; !this.#ended; failures++) {
      try {
        await openStream(this.#route, this.#deps, order[failures % order.length]!, this);
        return;
      } catch (error) {
        if (isOverloaded(error) || (error instanceof DialError && error.status === 'overloaded')) {
          order.splice(failures-- % order.length, 1);
          if (order.length === 0) throw new OverloadedError('the shard is overloaded', { cause: error });
          continue;
        }
        const { status, revision, response } = error instanceof DialError ? error : new DialError('unavailable');
        if (response !== undefined && followTombstone(this.#route, response)) order = this.#route.spread(now(), random);
        else if (status === 'notReplica' && !(await findGroup(this.#route, now()))) {
          this.#route.failed(order[failures % order.length]!, now());
          const { members } = this.#route;
          await this.#route.learn(now());
          if (this.#route.members !== members) order = this.#route.spread(now(), random);
        }
        const exhausted = now() >= deadline && failures > 0;
        // A request for the initial state fails after one replica, like a list. A resuming watch tries them all.
        const asked = this.#start.type === 'initial' ? 1 : order.length;
        if (status === 'future' && (exhausted || failures + 1 >= asked)) {
          const wanted = 'revision' in this.#start ? this.#start.revision : revision;
          throw new FutureRevisionError(wanted, revision);
        }
        if (status === 'malformed') throw new TypeError('the replica could not read the watch', { cause: error });
        if (exhausted)
          throw (
            lossOf(this.#route, now()) ?? new UnavailableError('no replica could serve the watch', { cause: error })
          );
        const ceiling = backoff(20, failures, MAX_BACKOFF_MS);
        await sleep(random() * ceiling);
      }
    }
  }

  /** Waits for whatever keeps the inbox empty: a stream, memory for a window, or the replica. */
  #more(): Promise<void> {
    if (this.#stream === undefined || this.#inbox.hasGap) return this.#reconnect().catch(this.close);
    if (this.#owed >= WATCH_WINDOW) return this.#inbox.expect().then(() => this.#giveCredit());
    const { promise, resolve } = settledElsewhere();
    this.#wakeReader = resolve;
    return promise;
  }

  async #reconnect(): Promise<void> {
    this.lost();
    if (this.#inbox.hasGap) await this.#inbox.expect();
    this.#inbox.hasGap = false;
    const now = this.#deps.now();
    await this.connect(Math.min(now + RESUME_MS, Freshness.of(this.#route).searchDeadline(now)));
  }

  #giveCredit(): void {
    if (this.#owed > 0) this.#stream?.send({ type: 'credit', bytes: this.#owed });
    this.#owed = 0;
    // If the replica has nothing more, its response frees the reserved window.
    if (this.#inbox.isBusy && this.#start.type === 'after' && !this.#wantsProgress) this.progress();
  }

  /** Decodes a frame and advances the cursor. */
  #read(bytes: Uint8Array): WatchEvent[] {
    const frame = decodeFrame(bytes);
    this.#owed += bytes.length;
    if (frame.type === 'started') return [];
    if (frame.type === 'state') {
      const last = frame.events.at(-1);
      if (last !== undefined && 'record' in last) {
        this.#start = { type: 'state', revision: frame.revision, after: last.record.key };
      }
    } else this.#start = { type: 'after', revision: frame.type === 'events' ? frame.through : frame.revision };
    if (frame.type === 'progress') this.#wantsProgress = false;
    if (frame.type === 'compacted') this.close();
    return 'events' in frame ? frame.events : [{ type: frame.type, revision: frame.revision }];
  }
}
