import {
  encodeCompact,
  encodeExpire,
  encodeLevel,
  KIND,
  PROPOSAL_WINDOW_MS,
  stampOf,
} from '../../../src/protocol/storage/commands.ts';
import type { Pins } from '../../keyspace/pins.ts';
import { Retention, type RetentionLimits } from '../../keyspace/retention.ts';
import { SPARE_LIMIT } from '../sql/spare-rows.ts';
import type { Core } from './core.ts';

const INTERVAL_MS = 5_000;
/** The retry interval of compaction while a new leader still probes a responsive member's log. */
const PROBING_MS = 100;
/** The retry interval of an expiry proposal, which may be lost. */
const EXPIRY_MS = 1_000;
/** The most records that one entry expires. */
const EXPIRE_BATCH = 500;
/** Entries that must have become superfluous before a compaction is proposed for the log's sake alone. */
const LOG_SLACK = 5_000;
/** The same in bytes: few enough that the rows can all be reused. */
const LOG_SLACK_BYTES = SPARE_LIMIT.bytes / 2;

/**
 * What a leader proposes by itself: expiry of records, compaction of history and log, the feature level. All of it goes
 * through the log, so that it happens at the same index on every replica.
 */
export class Housekeeping {
  readonly #core: Core;
  readonly #retention: Retention;
  readonly #freeBytes: () => number;
  #dueAt: number;
  #askedExpiry = 0;
  #probingSince: number | undefined;
  #raisedAt = Number.NEGATIVE_INFINITY;

  constructor(core: Core, limits: RetentionLimits | undefined, freeBytes: () => number) {
    this.#freeBytes = freeBytes;
    this.#core = core;
    this.#retention = new Retention(limits);
    this.#dueAt = core.now() + INTERVAL_MS;
    const { revision, compacted } = core.state().scalars;
    if (revision > compacted) this.inherited();
  }

  /**
   * For history from a state transfer or from before a restart, of whose times only upper bounds are known. A
   * proposal's stamp bounds the older half: a group that is evicted between writes would otherwise never compact.
   */
  inherited(): void {
    const state = this.#core.state();
    const { time, revision, compacted } = state.scalars;
    const middle = state.version(Math.ceil((compacted + revision) / 2));
    if (middle?.proposal)
      this.#retention.note(Math.min(time, stampOf(middle.proposal) + PROPOSAL_WINDOW_MS), middle.revision, 0);
    this.#retention.note(time, revision, 0);
  }

  grown(bytes: number): void {
    const { time, revision, compacted } = this.#core.state().scalars;
    this.#retention.forget(compacted);
    this.#retention.note(time, revision, bytes);
  }

  /** When a leader that is awake next has something to do. */
  get deadline(): number {
    return Math.min(this.#dueAt, this.expiresAt ?? Number.POSITIVE_INFINITY);
  }

  /** When all of the present history may be compacted. */
  get compactsAt(): number | undefined {
    return this.#retention.due;
  }

  /** When the next expiry may be proposed. An alarm before then would repeat without a pause. */
  get expiresAt(): number | undefined {
    const { nextExpiry } = this.#core.state();
    return nextExpiry === undefined ? undefined : Math.max(nextExpiry, this.#askedExpiry + EXPIRY_MS);
  }

  /** Whether {@link run} has something to do, on a leader. */
  isDue(now: number): boolean {
    return now >= this.#dueAt || this.#expiryDue(now);
  }

  /** Expires records and compacts history and log, as far as due; only a leader does. `time` is the log's. */
  run(now: number, time: number): void {
    this.#dueAt = now + INTERVAL_MS;
    const { node, log } = this.#core;
    if (!node.isLeader) return;
    if (this.#expiryDue(now)) {
      this.#askedExpiry = now;
      const due = this.#core.state().due(time, EXPIRE_BATCH);
      const keys = due.map(({ key }) => key);
      if (due.length > 0) this.#core.propose(KIND.expire, encodeExpire(due), now, keys);
    }
    if (this.#isProbing(now)) {
      this.#dueAt = now + PROBING_MS;
      return;
    }
    const { compacted, logFloor } = this.#core.state().scalars;
    this.holdPaged();
    const floor = this.#unneeded();
    const entryBytes = log.bytes / Math.max(1, log.lastIndex() - log.firstIndex() + 1);
    const superfluous = floor - logFloor >= Math.min(LOG_SLACK, LOG_SLACK_BYTES / entryBytes);
    if (!superfluous && !this.#retention.isDue(time)) return;
    const target = Math.max(this.#retention.take(time), compacted);
    if (target === compacted && !superfluous) return;
    this.#core.propose(KIND.compact, encodeCompact(target, floor), now);
  }

  /** See `Driver.sweep`. The log floor reaches `index` once every member has that entry. */
  sweep(index: number): boolean {
    const { node, log, transfer } = this.#core;
    const state = this.#core.state();
    const { compacted, logFloor } = state.scalars;
    if (logFloor < index && node.isLeader && this.#unneeded() >= index)
      this.#core.propose(KIND.compact, encodeCompact(compacted, index), this.#core.now());
    state.pinned = transfer.pinned;
    if (logFloor < index || state.pinned) return false;
    const moreVersions = state.sweep(true);
    return !log.truncate(index) && !moreVersions;
  }

  /** Holds the oldest revision that lists here have read since the last call, and returns it for the peers. */
  holdPaged(): number | undefined {
    const revision = this.#core.state().takeOldestPaged();
    this.hold(revision);
    return revision;
  }

  /** See {@link Retention.hold}. */
  hold(revision: number | undefined): void {
    if (revision !== undefined) this.#retention.hold(this.#time, revision);
  }

  get pins(): Pins {
    return this.#retention.pins;
  }

  get #time(): number {
    return Math.max(this.#core.now(), this.#core.state().scalars.time);
  }

  /** Proposes the feature level that all members know, where it is higher than the one in force. */
  raiseLevel(level: number, now: number): void {
    if (level <= this.#core.state().scalars.level || now - this.#raisedAt < INTERVAL_MS) return;
    this.#raisedAt = now;
    this.#core.propose(KIND.level, encodeLevel(level), now);
  }

  #expiryDue(now: number): boolean {
    return this.#core.node.isLeader && now >= (this.expiresAt ?? Number.POSITIVE_INFINITY);
  }

  /**
   * Whether a responsive member is still being probed, as after an election. Its match index is unknown, so a
   * compaction now would free no log. True for one interval at most.
   */
  #isProbing(now: number): boolean {
    const { peers } = this.#core.node.status();
    const unknown = peers.some(({ state, recentlyActive }) => state === 'probe' && recentlyActive);
    this.#probingSince = unknown ? (this.#probingSince ?? now) : undefined;
    return now - (this.#probingSince ?? Number.NEGATIVE_INFINITY) < INTERVAL_MS;
  }

  /** The index up to which no member needs the log: each has it, or is so far behind that it gets a state transfer. */
  #unneeded(): number {
    const { node, log, transfer } = this.#core;
    const { peers, applied } = node.status();
    transfer.note(peers);
    // The log counts against the quota, which a member that is down must not use up.
    const present = peers.filter(({ state, recentlyActive }) => recentlyActive || state !== 'probe');
    const awaited = present.length < peers.length && this.#freeBytes() < log.bytes ? present : peers;
    const everywhere = awaited.reduce((least, { match }) => Math.min(least, match), applied);
    return Math.max(everywhere, Math.min(applied, log.keptAfter));
  }
}
