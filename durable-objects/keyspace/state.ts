/**
 * The state machine of a shard: a multi-version map from keys to records, driven by log entries. Deterministic: the same
 * entries give the same state on every replica. Changes are held in memory over the store until {@link flush}; every
 * answer includes them.
 */

import {
  type BatchCommand,
  type Command,
  type ExpireCommand,
  FORMAT,
  type Format,
  levelOf,
} from '../../src/protocol/storage/commands.ts';
import type { Compaction, Condition, Revision, Selector, WorkItem } from '../../src/protocol/storage/keyspace.ts';
import { isPolicyKey } from '../../src/protocol/storage/keyspace.ts';
import { createRevisionOf, metaBytesOf, metaOf, stampRecord, termsOf } from '../../src/protocol/storage/records.ts';
import type { MemoryBudget } from '../../src/util/memory-budget.ts';
import { RecordCache } from './cache.ts';
import { Checkpoints } from './checkpoints.ts';
import { checksum, minus, plus, shareOf } from './checksum.ts';
import { HistoryIndex } from './history-index.ts';
import { KeyFilter } from './key-filter.ts';
import { type Answer, type Answered, Outcomes, type StampRange } from './outcomes.ts';
import { PolicyLog } from './policy-log.ts';
import { RangeCache } from './ranges.ts';
import { between, Recent } from './recent.ts';
import { type SelectedVersion, selectedHistory } from './selected-history.ts';
import { Snapshots } from './snapshots.ts';
import {
  EVERYTHING,
  type KeyChange,
  type Range,
  type Scalars,
  type Storage,
  type Version,
  type WorkRow,
} from './storage.ts';
import { Unwritten } from './unwritten.ts';

/** What became of a proposal. */
export type Outcome =
  | { type: 'done'; revisions: Revision[]; previous: (Version | undefined)[]; riders?: Map<string, Outcome> }
  | { type: 'failed'; failed: number; current: Version | undefined }
  | { type: 'policyMoved' }
  /** Too old to tell whether it was applied before, or stamped in the future; `time` is the log's. */
  | { type: 'expired'; time: number };

/** A version just applied with the live version that it replaced. */
export interface Change {
  version: Version;
  replaced: Version | undefined;
}

/** Bytes of live records kept in memory for point reads and conditions. */
const CACHE_BYTES = 4 << 20;
/** Bytes of live records kept in memory as whole lists. */
const RANGES_BYTES = 4 << 20;
/** Bytes of recent history kept in memory for watchers that lag a little. */
const RECENT_BYTES = 2 << 20;
/** Finished outbox rows that a read of the outbox skips before it has them deleted. */
const MAX_DONE_ROWS = 256;

export class StateMachine {
  readonly #storage: Storage;
  /** While true nothing is swept away: somebody copies the history. */
  pinned = false;
  readonly #scalars: Scalars;
  #unwritten: Unwritten;
  #unflushed = false;
  #nextExpiry: number | undefined;
  readonly #cache: RecordCache;
  readonly #filter = new KeyFilter();
  readonly ranges: RangeCache;
  readonly snapshots: Snapshots;
  readonly historyIndex: HistoryIndex;
  #oldestPaged: Revision | undefined;
  #isIndexed: boolean;
  readonly #recent: Recent;
  readonly #outcomes = new Outcomes((range) => this.#answers(range));
  #fresh: Change[] = [];
  #wroteWork = false;
  /** Where the revision last jumped to since this replica started. No watch continues across it. */
  advancedTo: Revision = 0;
  /** Where that jump began. */
  advancedFrom: Revision = 0;

  /** Digests of the state at certain log indexes, to be compared with other replicas'. */
  readonly checkpoints = new Checkpoints();
  /** Which records of policy changed since this replica started. */
  readonly policyLog: PolicyLog;
  readonly #format: Format;
  readonly #transaction: (write: () => void) => void;

  /**
   * `transaction` runs writes as a whole: reads may find that they need what is unwritten on disk, and a disk may fill in
   * the midst of it. Throws RangeError when the group has gone on to a feature level that `format` does not know.
   */
  constructor(storage: Storage, format = FORMAT, transaction = (write: () => void) => write(), budget?: MemoryBudget) {
    this.#cache = new RecordCache(CACHE_BYTES, budget);
    this.ranges = new RangeCache(RANGES_BYTES, budget);
    this.#recent = new Recent(RECENT_BYTES, budget);
    this.snapshots = new Snapshots(storage, () => this.#unwritten, budget);
    this.historyIndex = new HistoryIndex(
      { changes: (...span) => [...this.#changes(...span)], meta: (revision) => this.#meta(revision) },
      budget,
    );
    this.#isIndexed = storage.isIndexed(EVERYTHING);
    this.#storage = storage;
    this.#format = format;
    this.#transaction = transaction;
    this.#scalars = storage.scalars();
    this.#unwritten = new Unwritten(this.#scalars.revision);
    this.#checkLevel(this.#scalars.level);
    this.policyLog = new PolicyLog(this.#scalars.policy);
    for (const answered of storage.answers()) {
      if (Outcomes.accepts(answered.id, this.#scalars.time)) this.#outcomes.set(answered);
    }
    this.#nextExpiry = this.#unwritten.expiries.earliest(storage);
    if (this.#scalars.applied === 0) this.#filter.learn(storage);
  }

  get scalars(): Readonly<Scalars> {
    return this.#scalars;
  }

  /** Whether {@link flush} has something to write. */
  get unflushed(): boolean {
    return this.#unflushed;
  }

  /** Size of the records that {@link flush} has to write. */
  get unflushedBytes(): number {
    return this.#unwritten.bytes;
  }

  get unflushedEntries(): number {
    return this.#unwritten.entries;
  }

  /** The revision of the last flush. */
  get storedRevision(): Revision {
    return this.#unwritten.stored;
  }

  /** Memory taken by the answers to recent proposals. */
  get outcomeBytes(): number {
    return this.#outcomes.bytes;
  }

  /** Log time of the earliest expiry, a lower bound; none when no record expires. */
  get nextExpiry(): number | undefined {
    return this.#nextExpiry;
  }

  /**
   * Applies the log entry at `index`, which must be the next one; an empty one only moves the index. Returns what became
   * of a proposal. The entry may be reused by the caller afterwards. Throws RangeError, before anything changes, for an
   * entry that this code does not know: the replica must stop.
   */
  apply(index: number, entry: Uint8Array): Outcome | undefined {
    const command = entry.length === 0 ? undefined : this.#format.decode(entry);
    this.#scalars.applied = index;
    this.#unflushed = true;
    this.#unwritten.entries++;
    const outcome = command && this.#execute(command);
    this.checkpoints.note(this.#scalars);
    return outcome;
  }

  #execute(command: Command): Outcome | undefined {
    this.#scalars.time = Math.max(this.#scalars.time, command.time);
    if (command.kind === 'batch') return this.#batch(command);
    if (command.kind === 'expire') this.#expire(command);
    else if (command.kind === 'compact') this.#compact(command.revision, command.logFloor);
    else {
      this.#checkLevel(command.level);
      this.#scalars.level = Math.max(this.#scalars.level, command.level);
    }
    return undefined;
  }

  #checkLevel(level: number): void {
    if (level <= this.#format.level) return;
    throw new RangeError(`the group has feature level ${level}, this code knows ${this.#format.level}`);
  }

  /** Versions made since the last call, in revision order. */
  takeFresh(): Change[] {
    const fresh = this.#fresh;
    if (fresh.length > 0) this.#fresh = [];
    return fresh;
  }

  /** Whether outbox rows were written since the last call. */
  takeWork(): boolean {
    const wrote = this.#wroteWork;
    this.#wroteWork = false;
    return wrote;
  }

  /** Writes what {@link apply} changed, as a whole. */
  flush(): void {
    if (!this.#unflushed) return;
    const changes = this.#unwritten.changes({ ...this.#scalars });
    this.#transaction(() => {
      this.#storage.write(changes, !this.pinned);
      if (!this.pinned) this.#storage.sweep(this.#scalars);
    });
    this.#unwritten = new Unwritten(this.#scalars.revision);
    if (this.#nextExpiry !== undefined) this.#nextExpiry = this.#unwritten.expiries.earliest(this.#storage);
    this.#unflushed = false;
    this.#filter.learn(this.#storage);
  }

  /** Drops the compacted history that is only in memory. The next flush then deletes all stored history in one step. */
  prune(): void {
    this.#unwritten.prune(this.#scalars);
  }

  /** Flushes, and drops some of the compacted history. Returns whether another call is due. */
  sweep(dropSpares = false): boolean {
    this.flush();
    let more = false;
    this.#transaction(() => {
      more = !this.pinned && this.#storage.sweep(this.#scalars, dropSpares);
    });
    return more;
  }

  *#answers(range: StampRange): Iterable<Answered> {
    yield* this.#storage.answers(range);
    yield* this.#unwritten.allAnswers();
  }

  /** The live version of a key. */
  get(key: string): Version | undefined {
    const dirty = this.#unwritten.live.get(key);
    if (dirty !== undefined) return dirty.deleted ? undefined : dirty;
    const cached = this.#cache.get(key);
    if (cached !== undefined) return cached;
    if (this.#filter.isAbsent(key)) return undefined;
    const stored = this.#storage.newest(key);
    if (stored !== undefined) this.#cache.set(stored);
    return stored;
  }

  /** A version of history by its revision; undefined once swept away. */
  version(revision: Revision): Version | undefined {
    return this.#unwritten.version(revision) ?? this.#recent.get(revision) ?? this.#storage.version(revision);
  }

  /** Notes that a list of several pages or steps still reads a revision. */
  notePaged(revision: Revision): void {
    this.#oldestPaged = Math.min(this.#oldestPaged ?? revision, revision);
  }

  /** The lowest revision noted since the last call. */
  takeOldestPaged(): Revision | undefined {
    const oldest = this.#oldestPaged;
    this.#oldestPaged = undefined;
    return oldest;
  }

  /** Whether {@link buildIndex} has nothing left to do. Until then, lists of the remaining keys scan. */
  get isIndexed(): boolean {
    return this.#isIndexed;
  }

  buildIndex(): void {
    this.#transaction(() => this.#storage.buildIndex());
    this.#isIndexed = this.#storage.isIndexed(EVERYTHING);
  }

  /** History of `after < revision <= through` in a range of keys, in revision order. */
  *history(
    after: Revision,
    range: Range,
    selector?: Selector,
    through = this.#scalars.revision,
  ): Iterable<SelectedVersion> {
    const recent = this.#recent.after(after, range, through);
    const stored = Math.min(through, this.#unwritten.stored);
    if (recent === undefined && after < stored) {
      if (selector === undefined) yield* this.#storage.history(after, range, stored);
      else yield* selectedHistory(this.#storage, after, stored, range, selector);
    }
    yield* recent ?? between(this.#unwritten.versions, after, through, range);
  }

  #changes(after: Revision, through: Revision, range: Range): Iterable<KeyChange> {
    return this.#recent.after(after, range, through) ?? this.snapshots.changes(after, through, range);
  }

  #meta(revision: Revision): Uint8Array {
    const version = this.#unwritten.version(revision) ?? this.#recent.get(revision);
    return version === undefined ? this.#storage.describe(revision, true).meta! : metaBytesOf(version.record);
  }

  /** The keys of a range that changed after a revision, once for each change. Loads no records. */
  changedKeys(after: Revision, range: Range): Iterable<Pick<Version, 'key'>> {
    return this.#changes(after, this.#scalars.revision, range);
  }

  /** Whether nothing in a range of keys has changed after a revision; false where that cannot be told at once. */
  isUnchanged(after: Revision, range: Range): boolean {
    if (after >= this.#scalars.revision) return after === this.#scalars.revision;
    // A revision before a jump may be that of members that a recovery left behind.
    if (after < this.#scalars.compacted) return false;
    for (const _ of this.#recent.after(after, range) ?? [undefined]) return false;
    return true;
  }

  /** Outbox rows, oldest first. */
  work(limit: number, after = 0): WorkRow[] {
    if (this.#unwritten.doneRows > MAX_DONE_ROWS) this.flush();
    return this.#unwritten.work(this.#storage, limit, after);
  }

  hasWork(): boolean {
    return this.#unwritten.work(this.#storage, 1).length > 0;
  }

  /** What the leader should expire at `time`: keys with the revisions that carry the expiry. */
  due(time: number, limit: number): ExpireCommand['items'] {
    if (this.#nextExpiry === undefined || this.#nextExpiry > time) return [];
    const { expiries } = this.#unwritten;
    this.#nextExpiry = expiries.earliest(this.#storage);
    return expiries.due(this.#storage, time, limit).flatMap(({ key }) => {
      const version = this.get(key);
      return version === undefined ? [] : [{ key, revision: version.revision }];
    });
  }

  /** Whether a proposal may have been applied or have failed a condition. */
  mayHaveDecided(proposal: string): boolean {
    return Outcomes.forgets(proposal, this.#scalars.time) || this.#outcomes.get(proposal) !== undefined;
  }

  #batch(command: BatchCommand): Outcome {
    const { proposal } = command;
    this.#scalars.level = Math.max(this.#scalars.level, levelOf(command));
    if (proposal === '') return this.#decide(command);
    const { time } = this.#scalars;
    this.#outcomes.forget(time);
    if (!Outcomes.accepts(proposal, time)) return { type: 'expired', time };
    const first = this.#outcomes.get(proposal);
    return first === undefined ? this.#decide(command) : (this.#repeat(command, first) ?? { type: 'expired', time });
  }

  /** A refusal by policy needs no memory: policy only moves on, so a repeated proposal is refused again. */
  #decide(command: BatchCommand): Outcome {
    if (command.policyRevision !== undefined && command.policyRevision < this.#scalars.policy)
      return { type: 'policyMoved' };
    for (let i = 0; i < command.conditions.length; i++) {
      const condition = command.conditions[i]!;
      const current = this.get(condition.key);
      if (holds(condition, current)) continue;
      this.#remember(command, { type: 'failed', failed: i, revision: current?.revision ?? 0 });
      return { type: 'failed', failed: i, current };
    }
    return this.#carryOut(command);
  }

  #carryOut(command: BatchCommand): Outcome {
    const before = this.#scalars.revision;
    const { versions } = this.#unwritten;
    const first = versions.length;
    const revisions: Revision[] = [];
    const previous: (Version | undefined)[] = [];
    for (const operation of command.operations) {
      let replaced: Version | undefined;
      if (operation.type === 'done') this.#unwritten.finishWork(operation.id);
      else if (operation.type === 'delete') replaced = this.#delete(operation.key);
      else if (operation.type === 'put')
        replaced = this.#put(operation.key, operation.body, this.#deadline(operation.ttlSeconds));
      revisions.push(this.#scalars.revision);
      previous.push(replaced);
    }
    for (const operation of command.operations) if ('work' in operation) this.#addWork(operation.work);
    const { riders = [] } = command;
    const made = this.#scalars.revision - before - riders.length;
    this.#remember(command, { type: 'done', first: before + 1, made }, made > 0 ? versions[first] : undefined);
    for (const operation of command.operations) if (operation.type === 'compact') this.#compactAll(operation);
    if (riders.length === 0) return { type: 'done', revisions, previous };
    const own = revisions.length - riders.length;
    const outcomes = riders.map((proposal, i): [string, Outcome] => {
      const revision = revisions[own + i]!;
      this.#remember({ proposal }, { type: 'done', first: revision, made: 1 }, versions[first + made + i]);
      return [proposal, { type: 'done', revisions: [revision], previous: [previous[own + i]] }];
    });
    return {
      type: 'done',
      revisions: revisions.slice(0, own),
      previous: previous.slice(0, own),
      riders: new Map(outcomes),
    };
  }

  /** Keeps the answer to a proposal: on the first version that it made, where there is one. */
  #remember({ proposal }: Pick<BatchCommand, 'proposal'>, answer: Answer, carrier?: Version): void {
    if (proposal === '') return;
    this.#outcomes.set({ id: proposal, answer });
    if (carrier === undefined || answer.type === 'failed') this.#unwritten.answers.push({ id: proposal, answer });
    else {
      carrier.proposal = proposal;
      carrier.made = answer.made;
    }
  }

  /** The first answer to a proposal once more; undefined when records that belong to it are gone from history. */
  #repeat(command: BatchCommand, first: Answer): Outcome | undefined {
    if (first.type === 'failed') {
      const current = first.revision === 0 ? undefined : this.version(first.revision);
      if (current === undefined && first.revision > 0) return undefined;
      return { type: 'failed', failed: first.failed, current };
    }
    const revisions: Revision[] = [];
    const previous: (Version | undefined)[] = [];
    let revision = first.first - 1;
    for (const operation of command.operations.slice(0, command.operations.length - (command.riders?.length ?? 0))) {
      const made = revision + 1 < first.first + first.made ? this.version(revision + 1) : undefined;
      const deletes = operation.type === 'delete';
      const mine = 'work' in operation && made?.key === operation.key && made.deleted === deletes;
      if (operation.type === 'put' && !mine) return undefined;
      const replaced = mine && made.previous > 0 ? this.version(made.previous) : undefined;
      if (mine && made.previous > 0 && replaced === undefined) return undefined;
      if (mine) revision++;
      revisions.push(revision);
      previous.push(replaced);
    }
    return revision + 1 < first.first + first.made ? undefined : { type: 'done', revisions, previous };
  }

  #deadline(ttlSeconds: number): number {
    return ttlSeconds === 0 ? 0 : this.#scalars.time + ttlSeconds * 1000;
  }

  #put(key: string, body: Uint8Array, expires: number): Version | undefined {
    const replaced = this.get(key);
    const revision = ++this.#scalars.revision;
    const created = replaced === undefined ? revision : createRevisionOf(replaced.record);
    const record = stampRecord(body, created, revision);
    const previous = replaced?.revision ?? 0;
    const put = { deleted: false, expires, proposal: '', made: 0, record, checksum: checksum(record) };
    this.#record({ revision, key, previous, ...put }, replaced);
    return replaced;
  }

  #delete(key: string): Version | undefined {
    const replaced = this.get(key);
    if (replaced === undefined) return undefined;
    const revision = ++this.#scalars.revision;
    const tombstone = { deleted: true, expires: 0, proposal: '', made: 0, record: new Uint8Array(0), checksum: 0 };
    this.#record({ revision, key, previous: replaced.revision, ...tombstone }, replaced);
    return replaced;
  }

  #record(version: Version, replaced: Version | undefined): void {
    const { key, revision, expires, record } = version;
    if (replaced !== undefined) this.#scalars.digest = minus(this.#scalars.digest, shareOf(replaced));
    if (!version.deleted) this.#scalars.digest = plus(this.#scalars.digest, shareOf(version));
    this.#index(key, replaced, record);
    this.#unwritten.add(version, replaced);
    if (expires > 0) this.#nextExpiry = Math.min(this.#nextExpiry ?? expires, expires);
    if (isPolicyKey(key)) {
      this.#scalars.policy = revision;
      this.policyLog.push({ key, revision });
    }
    this.#fresh.push({ version, replaced });
    this.ranges.apply(version);
    if (version.deleted) {
      this.#cache.delete(key);
      this.#filter.delete();
    } else {
      this.#cache.set(version);
      if (replaced === undefined) this.#filter.add(key);
    }
    this.#recent.push(version);
  }

  #index(key: string, replaced: Version | undefined, record: Uint8Array): void {
    const before = new Set(replaced === undefined ? [] : termsOf(replaced.record));
    const after = new Set(termsOf(record));
    for (const term of before) if (!after.has(term)) this.#unwritten.setTerm(term, key, false);
    for (const term of after) if (!before.has(term)) this.#unwritten.setTerm(term, key, true);
  }

  #hasTerm(term: string): boolean {
    const changed = this.#unwritten.terms.get(term);
    if (changed !== undefined) for (const present of changed.values()) if (present) return true;
    for (const key of this.#storage.termKeys(term)) if (changed?.get(key) !== false) return true;
    return false;
  }

  #addWork(items: readonly WorkItem[]): void {
    for (const { loop, item, ifTerm } of items) {
      if (ifTerm !== undefined && !this.#hasTerm(ifTerm)) continue;
      this.#unwritten.addWork({ id: this.#scalars.nextWork++, loop, item });
      this.#wroteWork = true;
    }
  }

  #expire(command: ExpireCommand): void {
    for (const { key, revision } of command.items) if (this.get(key)?.revision === revision) this.#delete(key);
  }

  #compactAll({ advanceTo }: Compaction): void {
    if (advanceTo) this.advancedFrom = this.#scalars.revision;
    if (advanceTo) this.advancedTo = this.#scalars.revision = Math.max(advanceTo, this.#scalars.revision + 1);
    this.#compact(this.#scalars.revision, 0);
  }

  #compact(revision: Revision, logFloor: number): void {
    this.#scalars.compacted = Math.max(this.#scalars.compacted, Math.min(revision, this.#scalars.revision));
    this.#scalars.logFloor = Math.max(this.#scalars.logFloor, logFloor);
    this.snapshots.dropBelow(this.#scalars.compacted);
  }
}

export function holds(condition: Condition, current: Version | undefined): boolean {
  if (condition.type === 'absent') return current === undefined;
  if (current === undefined) return false;
  if (condition.type === 'revision') return current.revision === condition.revision;
  if (condition.type === 'field') {
    const { fields } = metaOf(current.record);
    return (Object.hasOwn(fields, condition.field) ? fields[condition.field] : '') === condition.value;
  }
  return true;
}
