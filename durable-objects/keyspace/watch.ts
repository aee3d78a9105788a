/**
 * The watchers of a replica. A watcher is a cursor: one that has everything is *live* and shares every encoded frame with
 * the others of its group (same prefix, same selector); one that lags reads on from history as credit and memory allow.
 * Pure: frames leave through the sink.
 */
import type { Revision, Selector } from '../../src/protocol/storage/keyspace.ts';
import { encodeFrame, FRAME_BYTES, WATCH_WINDOW } from '../../src/protocol/wire/watch.ts';
import { membersOf, withMember, withoutMember } from './few.ts';
import type { Change, StateMachine } from './state.ts';
import {
  changeBytes,
  eventsFrame,
  eventType,
  historyFrame,
  type MatchedChange,
  stateFrame,
  takeFrame,
} from './watch-frames.ts';
import { type Group as GroupOf, Groups, scopeOf } from './watch-groups.ts';

/** Bytes that one pump reads for lagging watchers, and bytes of changes that may wait for it. */
const PUMP_BYTES = 1 << 20;
/** What a query costs besides the bytes it reads. */
const QUERY_BYTES = 8 << 10;
/** Idle watchers get a progress frame once in this much log time, so many per pump. */
const PROGRESS_MS = 30_000;
const PROGRESS_BATCH = 256;

/** Where a watcher stands: reading the state of `revision` (keys above `after` are missing), or events above `revision`. */
export type Cursor = { phase: 'state'; revision: Revision; after: string } | { phase: 'events'; revision: Revision };

/** Whatever the hub's owner knows a watcher by. */
export type WatcherId = string | object;

type Group = GroupOf<Watcher>;

interface Watcher {
  id: WatcherId;
  group: Group;
  /** Undefined while it is live. */
  cursor: Cursor | undefined;
  credit: number;
  /** Revision that the watcher knows to be complete. */
  told: Revision;
  wantsProgress: boolean;
}

/** What the hub asks its owner to do. */
export interface HubSink {
  send(id: WatcherId, frame: Uint8Array): void;
  /** The stream ends after what was sent. */
  end(id: WatcherId): void;
  /** The state has changed in a way that watchers may need to know. */
  changed?(): void;
  /** Every live watcher has everything up to `revision`. Without it, each gets a frame of its own before a sleep. */
  complete?(revision: Revision): void;
  /** Something could go out at once; call {@link Hub.pump} soon, which is asked for once until then. */
  wake(): void;
  /** No memory is left for frames. The hub tries again at the next pump. */
  readonly isFull?: boolean;
}

export class Hub {
  readonly #state: StateMachine;
  readonly #sink: HubSink;
  readonly #watchers = new Map<WatcherId, Watcher>();
  readonly #groups = new Groups<Watcher>();
  /** Lagging watchers that have credit, in the order of their turns. */
  readonly #ready = new Set<Watcher>();
  /** Bytes read for lagging watchers since the last pump. */
  #spent = 0;
  /** Changes that live watchers have not been sent: those of a moment share a frame. */
  #held: Change[] = [];
  #heldBytes = 0;
  /** Watchers that the current round of progress frames has yet to reach, and when the last round began. */
  #round: Watcher[] = [];
  #roundRevision = 0;
  #completeRevision = 0;
  #roundPeriod: number;
  #woken = false;
  #advancedTo: Revision = 0;

  constructor(state: StateMachine, sink: HubSink) {
    this.#state = state;
    this.#sink = sink;
    this.#roundPeriod = this.#period();
  }

  get size(): number {
    return this.#watchers.size;
  }

  /** Adds a watcher and sends it its first frame. `cursor.revision` must not lie ahead of the state. */
  open(id: WatcherId, prefix: string, selector: Selector | undefined, cursor: Cursor, credit = WATCH_WINDOW): void {
    this.close(id);
    this.#release();
    const group = this.#groups.join({ prefix, selector });
    const told = cursor.phase === 'events' ? cursor.revision : 0;
    const watcher = { id, group, cursor, credit, told, wantsProgress: false };
    this.#watchers.set(id, watcher);
    this.#resume(watcher);
  }

  /** Forgets a watcher. */
  close(id: WatcherId): void {
    const watcher = this.#watchers.get(id);
    if (watcher === undefined) return;
    this.#watchers.delete(id);
    this.#ready.delete(watcher);
    const { group } = watcher;
    group.live = withoutMember(group.live, watcher);
    // A round of progress frames may still have it.
    watcher.told = Infinity;
    this.#groups.leave(group);
  }

  /** Gives bytes of credit back. */
  credit(id: WatcherId, bytes: number): void {
    const watcher = this.#watchers.get(id);
    if (watcher === undefined) return;
    watcher.credit = Math.min(watcher.credit + bytes, WATCH_WINDOW);
    if (isLive(watcher)) return;
    this.#release();
    this.#resume(watcher);
  }

  /** Tells a watcher how far it is complete, as soon as it has everything. */
  progress(id: WatcherId): void {
    this.#release();
    const watcher = this.#watchers.get(id);
    if (watcher === undefined) return;
    if (isLive(watcher)) this.#tell(watcher);
    else watcher.wantsProgress = true;
  }

  /** History now begins at `compacted`. Keeps live watchers in its newer half, so that they can resume after the next step. */
  progressBelow(compacted: Revision): void {
    if (this.#roundRevision < (compacted + this.#state.scalars.revision) / 2) this.#startRound();
  }

  /** Tells idle watchers of writes since the last round: by `now` if its period is over, and always before a sleep. */
  catchUp(now: number, sleeping: boolean): void {
    const period = Math.floor(now / PROGRESS_MS);
    const { revision } = this.#state.scalars;
    if (this.#roundRevision >= revision || (!sleeping && period <= this.#roundPeriod)) return;
    if (sleeping && this.#sink.complete !== undefined) {
      if (this.#completeRevision >= revision) return;
      this.#completeRevision = revision;
      this.#release();
      this.#sink.complete(revision);
      return;
    }
    this.#startRound();
    if (!sleeping) this.#roundPeriod = period;
  }

  isLive(id: WatcherId): boolean {
    const watcher = this.#watchers.get(id);
    return watcher !== undefined && isLive(watcher);
  }

  /** Takes in what was just applied; call it directly after apply, with every version since the last call. */
  publish(changes: readonly Change[]): void {
    if (this.#state.advancedTo > this.#advancedTo) this.#expireAll();
    if (changes.length === 0) return;
    this.#sink.changed?.();
    if (this.#period() > this.#roundPeriod) this.#startRound();
    if (this.#watchers.size === 0) return;
    for (const change of changes) {
      this.#held.push(change);
      this.#heldBytes += changeBytes(change);
    }
    if (this.#heldBytes >= PUMP_BYTES) this.#release();
    this.#wake();
  }

  /** Sends what is held, and a bounded part of what lagging and idle watchers are due. */
  pump(): void {
    this.#woken = false;
    this.#release();
    this.#spent = 0;
    for (const watcher of this.#ready) {
      if (!this.#canFeed) break;
      this.#feed(watcher);
    }
    for (const watcher of this.#round.splice(0, PROGRESS_BATCH))
      if (watcher.told < this.#roundRevision && isLive(watcher)) this.#tell(watcher);
    if (this.#ready.size > 0 || this.#round.length > 0) this.#wake();
  }

  #period(): number {
    return Math.floor(this.#state.scalars.time / PROGRESS_MS);
  }

  #startRound(): void {
    this.#roundPeriod = this.#period();
    this.#roundRevision = this.#state.scalars.revision;
    this.#round = [...this.#watchers.values()];
    if (this.#round.length > 0) this.#wake();
  }

  #wake(): void {
    if (this.#woken) return;
    this.#woken = true;
    this.#sink.wake();
  }

  /** Sends what is held; whatever depends on which watchers are live, or changes that, comes after it. */
  #release(): void {
    if (this.#held.length === 0) return;
    const touched = new Map<Group, MatchedChange[]>();
    const selectors = new Map<Group, Selector | undefined>();
    for (const change of this.#held) this.#match(change, touched, selectors);
    this.#held = [];
    this.#heldBytes = 0;
    for (const [group, changes] of touched) while (changes.length > 0) this.#deliver(group, changes);
  }

  #match(change: Change, touched: Map<Group, MatchedChange[]>, selectors: Map<Group, Selector | undefined>): void {
    const { version, replaced } = change;
    const records = version.deleted ? [] : [version.record];
    if (replaced !== undefined) records.push(replaced.record);
    for (const group of this.#groups.candidates(version.key, records)) {
      if (group.live === undefined) continue;
      if (!selectors.has(group)) selectors.set(group, scopeOf(group).selector);
      const type = eventType(change, selectors.get(group));
      if (type === undefined) continue;
      const changes = touched.get(group) ?? [];
      changes.push({ version, replaced, type });
      touched.set(group, changes);
    }
  }

  /** Sends the first frame of `pending`. Watchers that cannot take it continue from history. */
  #deliver(group: Group, pending: MatchedChange[]): void {
    const changes = takeFrame(pending);
    const before = changes[0]!.version.revision - 1;
    const through = pending.length > 0 ? changes.at(-1)!.version.revision : this.#state.scalars.revision;
    let frame: Uint8Array | undefined;
    for (const watcher of membersOf(group.live)) {
      if (watcher.credit > 0 && !this.#sink.isFull) {
        frame ??= eventsFrame(changes, through);
        this.#send(watcher, frame, through);
      } else {
        group.live = withoutMember(group.live, watcher);
        watcher.cursor = { phase: 'events', revision: before };
        this.#schedule(watcher);
      }
    }
  }

  #expireAll(): void {
    this.#advancedTo = this.#state.advancedTo;
    this.#sink.changed?.();
    for (const watcher of this.#watchers.values()) this.#expire(watcher);
  }

  #expire(watcher: Watcher): void {
    this.#send(watcher, encodeFrame('compacted', this.#state.scalars.compacted));
    this.close(watcher.id);
    this.#sink.end(watcher.id);
  }

  #tell(watcher: Watcher): void {
    const { revision } = this.#state.scalars;
    watcher.wantsProgress = false;
    this.#send(watcher, encodeFrame('progress', revision), revision);
  }

  #send(watcher: Watcher, frame: Uint8Array, told = watcher.told): void {
    watcher.credit -= frame.length;
    watcher.told = told;
    this.#sink.send(watcher.id, frame);
  }

  get #canFeed(): boolean {
    return this.#spent < PUMP_BYTES && !this.#sink.isFull;
  }

  /** Serves a lagging watcher at once, unless others wait for their turn or one message opens thousands. */
  #resume(watcher: Watcher): void {
    const others = this.#ready.size - (this.#ready.has(watcher) ? 1 : 0);
    if (others === 0 && watcher.credit > 0 && this.#canFeed) this.#feed(watcher);
    else this.#schedule(watcher);
  }

  #schedule(watcher: Watcher): void {
    if (watcher.credit <= 0 || isLive(watcher)) return;
    this.#ready.add(watcher);
    this.#wake();
  }

  /** Sends a lagging watcher its next frame. */
  #feed(watcher: Watcher): void {
    const cursor = watcher.cursor!;
    const { compacted, revision } = this.#state.scalars;
    this.#ready.delete(watcher);
    this.#spent += QUERY_BYTES;
    if (cursor.revision < compacted) {
      this.#expire(watcher);
      return;
    }
    this.#spent += cursor.phase === 'state' ? this.#feedState(watcher, cursor) : this.#feedEvents(watcher, cursor);
    if (watcher.cursor?.phase === 'events' && watcher.cursor.revision === revision) {
      watcher.cursor = undefined;
      watcher.group.live = withMember(watcher.group.live, watcher);
      const announced = Math.max(this.#roundRevision, this.#completeRevision);
      if (watcher.wantsProgress || watcher.told < announced) this.#tell(watcher);
    }
    this.#schedule(watcher);
  }

  #feedState(watcher: Watcher, { revision, after }: Extract<Cursor, { phase: 'state' }>): number {
    const { frame, next } = stateFrame(this.#state, scopeOf(watcher.group), revision, after);
    if (frame !== undefined) this.#send(watcher, frame);
    if (next !== undefined) watcher.cursor = { phase: 'state', revision, after: next };
    else {
      watcher.cursor = { phase: 'events', revision };
      this.#send(watcher, encodeFrame('synced', revision), revision);
    }
    // A page that the selector left short has cost as much as a full one.
    return Math.max(frame?.length ?? 0, next === undefined ? 0 : FRAME_BYTES);
  }

  #feedEvents(watcher: Watcher, { revision }: Cursor): number {
    const { frame, through, scanned } = historyFrame(this.#state, scopeOf(watcher.group), revision);
    if (frame !== undefined) this.#send(watcher, frame, through);
    watcher.cursor = { phase: 'events', revision: through };
    return scanned;
  }
}

const isLive = (watcher: Watcher): boolean => watcher.cursor === undefined;
