import type { MemoryBudget } from '../../../src/util/memory-budget.ts';
import { checksum } from '../../keyspace/checksum.ts';
import type { Entry, HardState, LogMark, LogStorage, Membership, SnapshotMetadata } from '../../raft/types.ts';
import { DamagedError, verify } from './damage.ts';
import { LogCache } from './log-cache.ts';
import { decodeMark, encodeMark } from './log-marks.ts';
import { planDeletion, SPARE_LIMIT, type SpareLimit, STEP_ROWS } from './spare-rows.ts';
import { blob, firstPart, firstRow, furtherParts, joinParts, reusingInsert, type Sql } from './sql.ts';

const TYPES = ['normal', 'membership'] as const;
const PARTS = 'SELECT data FROM log_parts WHERE entry = ? ORDER BY part';
const insertEntries = reusingInsert('log', ['entry', 'term', 'type', 'data', 'checksum', 'mark']);
const DEAD = 'SELECT entry, length(data) FROM log WHERE entry <= ? ORDER BY entry LIMIT ?';
const LAST_CHANGE = 'SELECT max(entry) FROM log WHERE entry > ? AND type <> 0';
const STATE = 'term, vote, committed, membership, highest_id, before_index, before_term';
const WRITE_STATE = `INSERT OR REPLACE INTO raft (one, ${STATE}, checksum) VALUES (1, ?, ?, ?, ?, ?, ?, ?, ?)`;
const NEW_STATE: [number, number, number, string, number, number, number] = [0, 0, 0, '', 0, 0, 0];

/** How much log is retained for a member that is down. One that needs more gets a state transfer. */
export interface LogLimits {
  entries: number;
  bytes: number;
}

const LOG_LIMITS: LogLimits = { entries: 20_000, bytes: 64 << 20 };

/**
 * The Raft log, term, vote and membership in SQLite. The log has no gaps and every row is verified when read: a missing
 * or corrupt entry throws, because applying or replicating it would make replicas diverge.
 */
export class RaftLog implements LogStorage {
  readonly #sql: Sql;
  readonly #limits: LogLimits;
  #hardState: HardState;
  /** The hard state as last written. */
  #stored: HardState;
  #highestId: number;
  #membership!: Membership;
  /** Derived from the membership: its stored text, and the distinct member ids. */
  #membershipText = '';
  #members: readonly number[] = [];
  #before: { index: number; term: number };
  #last: number;
  /** No entry after this index changes the membership. */
  #lastChange: number;
  readonly cache: LogCache;
  /** All entries from this index on have this term. */
  #lastRun: { index: number; term: number } | undefined;
  /** Rows before the log's start. The oldest go first: the highest row must stay the last entry. */
  #spares: number[];
  /** Bytes of all entries' data. */
  #bytes: number;
  /** That of the last entry. */
  #mark: LogMark | undefined;

  /** `voters` are the first members of a new group. A stored membership overrides them. */
  constructor(sql: Sql, voters: readonly number[], limits = LOG_LIMITS, memory?: MemoryBudget) {
    this.cache = new LogCache(memory);
    this.#sql = sql;
    this.#limits = limits;
    const row = firstRow(sql, `SELECT ${STATE}, checksum FROM raft`);
    const [term, vote, commit, text, highest, index, beforeTerm] = (row ?? NEW_STATE) as typeof NEW_STATE;
    if (row !== undefined) verify('raft', 0, row[7], checksum(row.slice(0, 7).join()));
    this.#stored = { term, vote, commit };
    this.#before = { index, term: beforeTerm };
    this.#cacheMembership(row === undefined ? firstMembership(voters) : (JSON.parse(text) as Membership));
    this.#highestId = Math.max(highest, highestOf(this.#membership));
    const [last, sum, mark] = firstRow(sql, 'SELECT entry, checksum, mark FROM log ORDER BY entry DESC LIMIT 1') ?? [];
    this.#last = Number(last ?? this.#before.index);
    this.#mark = decodeMark(this.#last, sum, mark);
    this.#hardState = { term, vote, commit: this.storedCommit };
    this.#lastChange = Number(firstRow(sql, LAST_CHANGE, commit)?.[0] ?? 0);
    this.#bytes = this.#bytesBetween(index + 1, this.#last);
    const dead = this.#deadRows(SPARE_LIMIT);
    this.#spares = dead.count === 0 ? dead.indexes : [];
    if (row === undefined) this.#writeState(this.#stored);
  }

  /** The membership as of the last applied change. */
  get membership(): Membership {
    return this.#membership;
  }

  /** Voters, outgoing voters and learners. */
  get members(): readonly number[] {
    return this.#members;
  }

  #cacheMembership(membership: Membership): void {
    const { voters, learners, votersOutgoing } = membership;
    this.#membership = membership;
    this.#membershipText = JSON.stringify(membership);
    this.#members = [...new Set([...voters, ...learners, ...votersOutgoing])];
  }

  /** The highest id that has ever been a member's. */
  get highestId(): number {
    return this.#highestId;
  }

  /** Size of the entries, without their further parts. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Whether the log is larger than what is retained for a member that is down. */
  get overfull(): boolean {
    return this.#bytes > this.#limits.bytes;
  }

  /** What the last entry's row says. */
  get mark(): LogMark | undefined {
    return this.#mark;
  }

  /** The commit index that a restart would find in the log. */
  get storedCommit(): number {
    return Math.max(this.#stored.commit, this.#mark?.commit ?? 0);
  }

  initialState(): { hardState: HardState; membership: Membership } {
    return { hardState: { ...this.#hardState }, membership: this.#membership };
  }

  firstIndex(): number {
    return this.#before.index + 1;
  }

  lastIndex(): number {
    return this.#last;
  }

  term(index: number): number | undefined {
    if (index === this.#before.index) return this.#before.term;
    if (index < this.#before.index || index > this.#last) return undefined;
    if (this.#lastRun !== undefined && index >= this.#lastRun.index) return this.#lastRun.term;
    const { term } = this.entries(index, index + 1, 0)[0]!;
    if (index === this.#last) this.#lastRun = { index, term };
    return term;
  }

  entries(lo: number, hi: number, maxBytes: number): Entry[] {
    const entries: Entry[] = [];
    let bytes = 0;
    for (const entry of this.cache.slice(lo, hi) ?? this.#rows(lo, hi)) {
      bytes += entry.data.length;
      if (entries.length > 0 && bytes > maxBytes) break;
      entries.push(entry);
      if (bytes > maxBytes) break;
    }
    return entries;
  }

  snapshotMetadata(): SnapshotMetadata {
    return { index: this.#before.index, term: this.#before.term, membership: this.#membership };
  }

  /** Writes entries, replacing stored ones from the first of them on. `mark` goes with the last. */
  append(entries: readonly Entry[], mark?: LogMark): void {
    const first = entries[0];
    if (first === undefined) return;
    if (first.index <= this.#last) this.#cut(first.index);
    writeEntries(this.#sql, entries, this.#spares.splice(0, entries.length), mark);
    this.#mark = mark;
    for (const entry of entries) {
      const { index, term, type, data } = entry;
      if (type === 'membership') this.#lastChange = index;
      if (term !== this.#lastRun?.term) this.#lastRun = { index, term };
      this.#bytes += firstPart(data).length;
      this.#last = index;
    }
    this.cache.append(entries);
  }

  /** Buffers the hard state for {@link writeHardState}. */
  noteHardState(hardState: HardState): void {
    this.#hardState = hardState;
  }

  /**
   * Writes the buffered hard state if it must be durable. Call it after appending the entries of the same `Ready`, so
   * that the stored commit index never passes the stored log. A new commit index alone is written only until it covers
   * the last membership change, or a restarted replica would ask the old members for votes. Otherwise the leader sends
   * it again.
   */
  writeHardState(): void {
    const { term, vote, commit } = this.#hardState;
    const { term: oldTerm, vote: oldVote, commit: oldCommit } = this.#stored;
    const isForMembership = commit > oldCommit && oldCommit < this.#lastChange;
    if (term !== oldTerm || vote !== oldVote || isForMembership) this.#writeState(this.#hardState);
  }

  /** Lets a restart apply the log up to `index`, which is committed and stored, without a quorum. */
  writeCommit(index: number): void {
    if (index > this.storedCommit) this.#writeState({ ...this.#stored, commit: index });
  }

  /** Writes the membership, in the transaction that makes the entry applied. */
  setMembership(membership: Membership): void {
    this.#cacheMembership(membership);
    this.#highestId = Math.max(this.#highestId, highestOf(membership));
    this.#writeState(this.#stored);
  }

  /** Empties the log after a state transfer or a recovery. Call it in the transaction that replaces the state. */
  install({ index, term, membership }: SnapshotMetadata, highestId: number): void {
    this.#sql.exec('DELETE FROM log');
    this.#sql.exec('DELETE FROM log_parts');
    this.cache.clear();
    this.#lastRun = undefined;
    this.#spares = [];
    this.#mark = undefined;
    this.#bytes = 0;
    this.#before = { index, term };
    this.#last = index;
    this.#cacheMembership(membership);
    this.#highestId = Math.max(this.#highestId, highestId);
    this.#hardState = { ...this.#hardState, commit: index };
    this.#writeState(this.#hardState);
  }

  /** The approximate index up to which entries exceed the {@link LogLimits}. */
  get keptAfter(): number {
    const count = this.#last - this.#before.index;
    const share = this.overfull ? Math.floor((count * this.#limits.bytes) / this.#bytes) : count;
    return this.#last - Math.min(count, share, this.#limits.entries);
  }

  /**
   * Drops entries up to `index`, which the state machine must hold durably, and deletes some of their rows. Returns whether
   * another call is due. Needs no transaction: once the state says that the log begins later, rows from before are dead.
   */
  truncate(index: number, spares?: SpareLimit): boolean {
    const to = Math.min(index, this.#last);
    if (to > this.#before.index) {
      this.#bytes -= this.#bytesBetween(this.#before.index + 1, to);
      this.#before = { index: to, term: this.term(to)! };
      this.#writeState(this.#stored);
    } else if (spares && this.#spares.length > 0) return false;
    const { indexes, count, more } = this.#deadRows(spares);
    this.#spares = more ? [] : indexes.slice(count);
    const last = indexes[count - 1] ?? 0;
    // Spares lose their further parts too.
    this.#sql.exec('DELETE FROM log_parts WHERE entry <= ?', more ? last : this.#before.index);
    if (count > 0) this.#sql.exec('DELETE FROM log WHERE entry <= ?', last);
    return more;
  }

  #deadRows(spares?: SpareLimit): { indexes: number[]; count: number; more: boolean } {
    const rows = [...this.#sql.exec(DEAD, this.#before.index, spares?.rows ?? STEP_ROWS).raw()] as [number, number][];
    const sizes = rows.map(([, bytes]) => bytes);
    return { indexes: rows.map(([index]) => index), ...planDeletion(sizes, spares) };
  }

  #bytesBetween(from: number, to: number): number {
    return Number(
      firstRow(this.#sql, 'SELECT sum(length(data)) FROM log WHERE entry BETWEEN ? AND ?', from, to)?.[0] ?? 0,
    );
  }

  #cut(from: number): void {
    this.#bytes -= this.#bytesBetween(from, this.#last);
    this.#sql.exec('DELETE FROM log WHERE entry >= ?', from);
    this.#sql.exec('DELETE FROM log_parts WHERE entry >= ?', from);
    this.cache.clear();
    this.#lastRun = undefined;
    this.#last = from - 1;
  }

  *#rows(lo: number, hi: number): Iterable<Entry> {
    const query = 'SELECT entry, term, type, data, checksum FROM log WHERE entry >= ? AND entry < ? ORDER BY entry';
    let next = lo;
    for (const [index, term, type, data, stored] of this.#sql.exec(query, lo, hi).raw()) {
      if (index !== next) throw new DamagedError('log', next, 'the row is missing');
      const whole = joinParts(this.#sql, blob(data), PARTS, next);
      const entry: Entry = { index: next, term: term as number, type: TYPES[type as 0 | 1], data: whole };
      verify('log', next, stored, entryChecksum(entry));
      yield entry;
      next++;
    }
    if (next < hi) throw new DamagedError('log', next, 'the row is missing');
  }

  #writeState(hardState: HardState): void {
    const { term, vote, commit } = hardState;
    const { index, term: beforeTerm } = this.#before;
    const values = [term, vote, commit, this.#membershipText, this.#highestId, index, beforeTerm];
    this.#sql.exec(WRITE_STATE, ...values, checksum(values.join()));
    this.#stored = hardState;
  }
}

/** The stored voters and learners. Empty if the row cannot be read. */
export function storedMembers(sql: Sql): number[] {
  try {
    const { voters, learners } = JSON.parse(String(firstRow(sql, 'SELECT membership FROM raft')?.[0])) as Membership;
    return [...voters, ...learners];
  } catch {
    return [];
  }
}

/** Writes entries whose indexes have no rows yet. */
export function writeEntries(
  sql: Sql,
  entries: readonly Entry[],
  spares: readonly number[] = [],
  mark?: LogMark,
): void {
  const rows = entries.map((entry) => {
    const { index, term, type, data } = entry;
    const sum = entryChecksum(entry);
    const marked = mark !== undefined && entry === entries.at(-1) ? encodeMark(index, sum, mark) : null;
    return [index, term, TYPES.indexOf(type), firstPart(data), sum, marked];
  });
  insertEntries(sql, rows, spares);
  for (const { index, data } of entries) {
    for (const [part, bytes] of furtherParts(data)) {
      sql.exec('INSERT INTO log_parts (entry, part, data) VALUES (?, ?, ?)', index, part, bytes);
    }
  }
}

export function entryChecksum({ index, term, type, data }: Entry): number {
  return checksum(`${index} ${term} ${type}`, checksum(data));
}

function highestOf({ voters, learners, votersOutgoing }: Membership): number {
  return Math.max(0, ...voters, ...learners, ...votersOutgoing);
}

function firstMembership(voters: readonly number[]): Membership {
  const sorted = [...voters].sort((a, b) => a - b);
  return { voters: sorted, learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
}
