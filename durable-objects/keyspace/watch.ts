/**
 * The watchers of a replica. A watcher is a cursor: one that has everything is *live* and shares every encoded frame with
 * the others of its group (same prefix, same selector); one that lags reads on from history as credit and memory allow.
 * Pure: frames leave through the sink.
 */
import type { Revision, Selector } from '../../src/protocol/storage/keyspace.ts';
import { encodeFrame, FRAME_BYTES, WATCH_WINDOW } from '../../src/protocol/wire/watch.ts';
import type { Change, StateMachine } from './state.ts';
import {
  changeBytes,
  eventsFrame,
  eventType,
  historyFrame,
  type MatchedChange,
  type Scope,
  stateFrame,
  takeFrame,
} from './watch-frames.ts';
import { WatchIndex } from './watch-index.ts';

/** Bytes that one pump reads for lagging watchers, and bytes of changes that may wait for it. */
const PUMP_BYTES = 1 << 20;
/** What a query costs besides the bytes it reads. */
const QUERY_BYTES = 8 << 10;
/** Idle watchers get a progress frame once in this much log time, so many per pump. */
const PROGRESS_MS = 30_000;
const PROGRESS_BATCH = 256;

/** Where a watcher stands: reading the state of `revision` (keys above `after` are missing), or events above `revision`. */
export type Cursor = { phase: 'state'; revision: Revision; after: string } | { phase: 'events'; revision: Revision };

/** What of a watcher outlives a sleep. */
export interface WatcherState {
  id: string;
  cursor: Cursor;
  credit: number;
  /** It has everything, also what was committed after `cursor`, until {@link Hub.takeChanged} returns it again. */
  live?: boolean;
}

interface Group extends Scope {
  name: string;
  terms: string[];
  members: number;
  live: Set<Watcher>;
}

interface Watcher {
  id: string;
  group: Group;
  cursor: Cursor;
  credit: number;
  /** Revision that the watcher knows to be complete. */
  told: Revision;
  wantsProgress: boolean;
}

/** What the hub asks its owner to do. */
export interface HubSink {
  send(id: string, frame: Uint8Array): void;
  /** The stream ends after what was sent. */
  end(id: string): void;
  /** Something could go out at once; call {@link Hub.pump} soon, which is asked for once until then. */
  wake(): void;
  /** No memory is left for frames. The hub tries again at the next pump. */
  readonly isFull?: boolean;
}

export class Hub {
  readonly #state: StateMachine;
  readonly #sink: HubSink;
  readonly #watchers = new Map<string, Watcher>();
  readonly #groups = new Map<string, Group>();
  readonly #index = new WatchIndex<Group>();
  /** Lagging watchers that have credit, in the order of their turns. */
  readonly #ready = new Set<Watcher>();
  readonly #changed = new Set<Watcher>();
  /** Changes that live watchers have not been sent: those of a moment share a frame. */
  #held: Change[] = [];
  #heldBytes = 0;
  /** Watchers that the current round of progress frames has yet to reach, and when the last round began. */
  #round: Watcher[] = [];
  #roundRevision = 0;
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
  open(id: string, prefix: string, selector: Selector | undefined, cursor: Cursor, credit = WATCH_WINDOW): void {
    this.#resume(this.#add({ prefix, selector }, { id, cursor, credit }));
  }

  /** Adds a watcher as it was saved before the replica was evicted. */
  restore(scope: Scope, saved: WatcherState): void {
    const watcher = this.#add(scope, saved);
    if (saved.live) watcher.group.live.add(watcher);
    else this.#schedule(watcher);
  }

  /** Forgets a watcher. */
  close(id: string): void {
    const watcher = this.#watchers.get(id);
    if (watcher === undefined) return;
    this.#watchers.delete(id);
    this.#ready.delete(watcher);
    this.#changed.delete(watcher);
    const { group } = watcher;
    group.live.delete(watcher);
    if (--group.members > 0) return;
    this.#groups.delete(group.name);
    this.#index.delete(group, group.prefix, group.terms);
  }

  /** Gives bytes of credit back. */
  credit(id: string, bytes: number): void {
    const watcher = this.#watchers.get(id);
    if (watcher === undefined) return;
    watcher.credit = Math.min(watcher.credit + bytes, WATCH_WINDOW);
    this.#changed.add(watcher);
    if (isLive(watcher)) return;
    this.#release();
    this.#resume(watcher);
  }

  /** Tells a watcher how far it is complete, as soon as it has everything. */
  progress(id: string): void {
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
    if (this.#roundRevision >= this.#state.scalars.revision || (!sleeping && period <= this.#roundPeriod)) return;
    this.#startRound();
    if (!sleeping) this.#roundPeriod = period;
  }

  /** Takes in what was just applied; call it directly after apply, with every version since the last call. */
  publish(changes: readonly Change[]): void {
    if (this.#state.advancedTo > this.#advancedTo) this.#expireAll();
    if (changes.length === 0) return;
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
    let bytes = 0;
    for (const watcher of this.#ready) {
      if (bytes >= PUMP_BYTES || this.#sink.isFull) break;
      bytes += this.#feed(watcher);
    }
    for (const watcher of this.#round.splice(0, PROGRESS_BATCH))
      if (watcher.told < this.#roundRevision && isLive(watcher)) this.#tell(watcher);
    if (this.#ready.size > 0 || this.#round.length > 0) this.#wake();
  }

  /** The watchers whose state has changed since the last call, to be saved before the replica sleeps. */
  takeChanged(): WatcherState[] {
    this.#release();
    const states = Array.from(this.#changed, stateOf);
    this.#changed.clear();
    return states;
  }

  #add(scope: Scope, { id, cursor, credit }: WatcherState): Watcher {
    this.close(id);
    this.#release();
    const group = this.#group(scope);
    group.members++;
    const told = cursor.phase === 'events' ? cursor.revision : 0;
    const watcher = { id, group, cursor, credit, told, wantsProgress: false };
    this.#watchers.set(id, watcher);
    return watcher;
  }

  #group({ prefix, selector: given }: Scope): Group {
    const selector = given !== undefined && given.labels.length + given.fields.length > 0 ? given : undefined;
    const name = JSON.stringify([prefix, selector]);
    let group = this.#groups.get(name);
    if (group === undefined) {
      group = { name, prefix, selector, terms: [], members: 0, live: new Set() };
      group.terms = this.#index.add(group, prefix, selector);
      this.#groups.set(name, group);
    }
    return group;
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
    for (const change of this.#held) this.#match(change, touched);
    this.#held = [];
    this.#heldBytes = 0;
    for (const [group, changes] of touched) while (changes.length > 0) this.#deliver(group, changes);
  }

  #match(change: Change, touched: Map<Group, MatchedChange[]>): void {
    const { version, replaced } = change;
    const records = version.deleted ? [] : [version.record];
    if (replaced !== undefined) records.push(replaced.record);
    for (const group of this.#index.candidates(version.key, records)) {
      const type = group.live.size > 0 ? eventType(change, group.selector) : undefined;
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
    for (const watcher of group.live) {
      if (watcher.credit > 0 && !this.#sink.isFull) {
        frame ??= eventsFrame(changes, through);
        this.#send(watcher, frame, through);
      } else {
        group.live.delete(watcher);
        watcher.cursor = { phase: 'events', revision: before };
        this.#schedule(watcher);
      }
    }
  }

  #expireAll(): void {
    this.#advancedTo = this.#state.advancedTo;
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
    this.#changed.add(watcher);
    this.#sink.send(watcher.id, frame);
  }

  /** Serves a lagging watcher at once unless others wait for their turn. */
  #resume(watcher: Watcher): void {
    const others = this.#ready.size - (this.#ready.has(watcher) ? 1 : 0);
    if (others === 0 && watcher.credit > 0 && !this.#sink.isFull) this.#feed(watcher);
    else this.#schedule(watcher);
  }

  #schedule(watcher: Watcher): void {
    this.#changed.add(watcher);
    if (watcher.credit <= 0 || isLive(watcher)) return;
    this.#ready.add(watcher);
    this.#wake();
  }

  /** Sends a lagging watcher its next frame. Returns the cost in bytes read. */
  #feed(watcher: Watcher): number {
    const { cursor } = watcher;
    const { compacted, revision } = this.#state.scalars;
    this.#ready.delete(watcher);
    if (cursor.revision < compacted) {
      this.#expire(watcher);
      return QUERY_BYTES;
    }
    const bytes = cursor.phase === 'state' ? this.#feedState(watcher, cursor) : this.#feedEvents(watcher, cursor);
    if (watcher.cursor.phase === 'events' && watcher.cursor.revision === revision) {
      watcher.group.live.add(watcher);
      if (watcher.wantsProgress || watcher.told < this.#roundRevision) this.#tell(watcher);
    }
    this.#schedule(watcher);
    return QUERY_BYTES + bytes;
  }

  #feedState(watcher: Watcher, { revision, after }: Extract<Cursor, { phase: 'state' }>): number {
    const { frame, next } = stateFrame(this.#state, watcher.group, revision, after);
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
    const { frame, through, scanned } = historyFrame(this.#state, watcher.group, revision);
    if (frame !== undefined) this.#send(watcher, frame, through);
    watcher.cursor = { phase: 'events', revision: through };
    return scanned;
  }
}

const isLive = (watcher: Watcher): boolean => watcher.group.live.has(watcher);

function stateOf(watcher: Watcher): WatcherState {
  const { id, credit, cursor, told } = watcher;
  const live = isLive(watcher);
  return { id, credit, live, cursor: live ? { phase: 'events', revision: told } : cursor };
}
