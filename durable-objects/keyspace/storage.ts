import { BASE_LEVEL } from '../../src/protocol/storage/commands.ts';
import type { Revision, WorkItem } from '../../src/protocol/storage/keyspace.ts';
import type { Lookup } from './index-terms.ts';
import type { Answered, StampRange } from './outcomes.ts';

/** One put or delete of one key: an entry of the history. */
export interface Version {
  revision: Revision;
  key: string;
  /** The revision of the live version that this one replaced; 0 when the key was absent. */
  previous: Revision;
  deleted: boolean;
  /** Log time in ms at which the record expires; 0 for never. */
  expires: number;
  /** Id of the proposal, on the first version that it made; else empty. */
  proposal: string;
  /** Number of versions that the proposal made, on the first of them; else 0. */
  made: number;
  /** Stored form (`src/protocol/storage/records.ts`); empty for a tombstone. */
  record: Uint8Array;
  /** CRC-32 of the record. */
  checksum: number;
}

/** The numbers of the state machine; they are persisted with every flush. */
export interface Scalars {
  /** Index of the last log entry applied. */
  applied: number;
  revision: Revision;
  /** History up to here is gone; the state at exactly this revision can still be read. */
  compacted: Revision;
  /** Highest revision of a put or delete of policy. */
  policy: Revision;
  /** Log time in ms; never falls. */
  time: number;
  /** Id of the next outbox row. */
  nextWork: number;
  /** Every member holds the log up to this index. */
  logFloor: number;
  /** Feature level of the group: the format in which entries may be written. It only rises. */
  level: number;
  /** Sum of the shares of all live records (`checksum.ts`). */
  digest: number;
}

export const FIRST_SCALARS: Readonly<Scalars> = {
  applied: 0,
  revision: 0,
  compacted: 0,
  policy: 0,
  time: 0,
  nextWork: 1,
  logFloor: 0,
  level: BASE_LEVEL,
  digest: 0,
};

/** Keys `from <= key < end`. */
export interface Range {
  from: string;
  end: string;
}

/** All keys there may be. */
export const EVERYTHING: Range = { from: '', end: '\u{10ffff}' };

/** A key, and the revision of its live version. */
export type LiveKey = Pick<Version, 'key' | 'revision'>;

/** What is known of a record before it is loaded. */
export interface RecordRef extends LiveKey {
  size?: number | undefined;
  /** CRC-32 of the record. */
  checksum?: number | undefined;
  /** Encoded metadata. */
  meta?: Uint8Array | undefined;
  /** Present if the record is already in memory. */
  record?: Uint8Array | undefined;
}

/** Rows that one query of a list reads. */
export const BATCH_ROWS = 64;

/** The keys from the start of a range up to `end`, in order. */
export interface KeyBatch {
  keys: string[];
  end: string;
}

export type KeyChange = Pick<Version, 'revision' | 'key' | 'previous' | 'deleted'>;

export interface WorkRow {
  id: number;
  loop: WorkItem['loop'];
  item: string;
}

export interface Expiry {
  at: number;
  key: string;
  /** Present if the store needs it to continue after this one. */
  revision?: Revision;
}

/** What a flush writes, all in one transaction. */
export interface Changes {
  scalars: Scalars;
  /** In revision order. */
  versions: readonly Version[];
  /** The newest version of every changed key; a tombstone takes the key out of the live index. */
  live: ReadonlyMap<string, Version>;
  /**
   * Stored versions that compaction has made unreadable, and whose successors may be missing from `versions`. If there are
   * any, all stored history is compacted.
   */
  obsolete: readonly Revision[];
  /** Per term and key whether the live record carries it now. */
  terms: ReadonlyMap<string, ReadonlyMap<string, boolean>>;
  /** In order; later ones win. */
  expiries: readonly (Expiry & { present: boolean })[];
  work: readonly WorkRow[];
  done: readonly number[];
  /** Answers of proposals that no version carries. */
  answers: readonly Answered[];
}

/**
 * What the state machine needs of a store: synchronous, and written by {@link Storage.write} only. Iterators are
 * consumed before the next write.
 */
export interface Storage {
  scalars(): Scalars;
  /** The live version of a key. */
  newest(key: string): Version | undefined;
  version(revision: Revision): Version | undefined;
  /** Live versions in key order. */
  scan(range: Range): Iterable<Version>;
  /** Live keys in order, with their revisions; at most `limit`. */
  keys(range: Range, limit?: number): Iterable<LiveKey>;
  /** Counts live keys from the start of a range up to `end`, which it chooses so that they are at most `limit`. */
  count(range: Range, limit: number): { count: number; end: string };
  /** The first {@link BATCH_ROWS} live records of a range. */
  refs(range: Range, withMeta: boolean): RecordRef[];
  /** The live records among `keys`, in that order, with their metadata where the store keeps a copy. */
  refsOf(keys: readonly string[]): RecordRef[];
  /** Completes a ref from its version. */
  describe(revision: Revision, withMeta: boolean): Pick<RecordRef, 'size' | 'meta'>;
  records(refs: readonly RecordRef[]): Uint8Array[];
  /** Whether the label index covers a range. */
  isIndexed(range: Range): boolean;
  /** Extends the label index by a bounded amount. */
  buildIndex(): void;
  /** Returns a function that reads a lookup's first keys in a range. It is valid until the next write. */
  indexReader(): (lookup: Lookup, range: Range) => KeyBatch;
  /** Keys indexed under a term. */
  termKeys(term: string): Iterable<string>;
  /** History in revision order, revisions above `after` up to `through`, keys in the range. */
  history(after: Revision, range: Range, through?: Revision): Iterable<Version>;
  /** History of `after < revision <= through` in revision order, without records. */
  changes(after: Revision, through: Revision, range: Range): KeyChange[];
  /** {@link Version.proposal} without loading the record; empty for a version that is gone. */
  proposalAt(revision: Revision): string;
  /** The expiries that are due at `time`, in order of time. A store may round the times of events up, by 2 s at most. */
  due(time: number, limit: number, after?: Expiry): Expiry[];
  /** Oldest first. */
  work(limit: number, after?: number): WorkRow[];
  /**
   * Every answer to a proposal that may still be asked for again, whether a version carries it or not; and older ones.
   * With `only`, answers outside of it may be left out.
   */
  answers(only?: StampRange): Iterable<Answered>;
  /** `reuse`: the store may save rows, as by overwriting the versions that compaction has made unreadable. */
  write(changes: Changes, reuse?: boolean): void;
  /** Drops a bounded amount of what compaction made unreadable. Returns whether another call is due. */
  sweep(scalars: Readonly<Scalars>, dropSpares?: boolean): boolean;
}

/** The range of keys below a prefix that ends in `/`, or of the one key that does not. */
export function rangeOf(prefix: string): Range {
  return { from: prefix, end: prefix.endsWith('/') ? `${prefix.slice(0, -1)}0` : `${prefix}\0` };
}
