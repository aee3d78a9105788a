import type {
  Batch,
  Consistency,
  GetResult,
  Keyspace,
  ProposeResult,
  Revision,
  StoredRecord,
} from '../../protocol/keyspace.ts';
import { decodeRecord, encodeBody, stampRecord } from '../../protocol/records.ts';
import { BudgetedCache } from '../../util/budgeted-cache.ts';

const MAX_BYTES = 2 << 20;
const ENTRY_OVERHEAD = 500;
const NO_VALUE = new Uint8Array();
/** A record that somebody else changed is asked of the leader for so long, since that may go on. */
const CONTESTED_MS = 10_000;

/** The record that an isolate saw last, or until when nothing is remembered of it. */
type Entry = { record: StoredRecord; bytes: number } | { contestedUntil: number };

/**
 * The records that an isolate read or wrote last, by key. What is decided on one of them is committed on condition that it
 * is still the present one, so being stale costs another try and never correctness (kube-apiserver decides on its watch
 * cache in the same way).
 */
export class RecentRecords {
  readonly #entries = new BudgetedCache<string, Entry>(MAX_BYTES, sizeOf);

  get(key: string): StoredRecord | undefined {
    const entry = this.#entries.get(key);
    return entry !== undefined && 'record' in entry ? entry.record : undefined;
  }

  /** Remembers a record, unless a later state of it is known or others change it too. */
  note(record: StoredRecord, now: number): void {
    const known = this.#entries.get(record.key);
    if (
      known !== undefined &&
      ('record' in known ? known.record.modRevision >= record.modRevision : known.contestedUntil > now)
    )
      return;
    if (record.value.length > MAX_BYTES) this.#entries.delete(record.key);
    else {
      const entry = detached(record);
      this.#entries.set(entry.record.key, entry);
    }
  }

  /** Somebody else changed it meanwhile. */
  contest(key: string, now: number): void {
    this.#entries.set(key, { contestedUntil: now + CONTESTED_MS });
  }

  isContested(key: string, now: number): boolean {
    const entry = this.#entries.get(key);
    return entry !== undefined && 'contestedUntil' in entry && entry.contestedUntil > now;
  }

  forget(key: string): void {
    if (this.get(key) !== undefined) this.#entries.delete(key);
  }
}

const sizeOf = (entry: Entry, key: string): number =>
  ENTRY_OVERHEAD + key.length + ('record' in entry ? entry.bytes : 0);

/** A copy that keeps nothing else alive: a record's bytes may be views of a whole frame, and its strings slices of a request. */
export function detached({ key, meta, value, createRevision, modRevision }: StoredRecord): {
  record: StoredRecord;
  bytes: number;
} {
  const head = stampRecord(encodeBody(key, meta, NO_VALUE), createRevision, modRevision);
  const record = decodeRecord(head);
  record.value = value.length === value.buffer.byteLength ? value : value.slice();
  return { record, bytes: head.length + value.length };
}

/** A shard's keyspace that answers reads of a `cached` record from memory where it can, and takes note of the rest. */
export class CachingKeyspace implements Partial<Keyspace> {
  readonly #inner: Keyspace;
  readonly #recent: RecentRecords;
  readonly #now: () => number;
  readonly #hasNearbyReplica: () => boolean;

  constructor(inner: Keyspace, recent: RecentRecords, now: () => number, hasNearbyReplica = () => false) {
    this.#hasNearbyReplica = hasNearbyReplica;
    this.#inner = inner;
    this.#recent = recent;
    this.#now = now;
  }

  async get(keys: string[], consistency: Consistency): Promise<GetResult> {
    const [key] = keys;
    if (key === undefined || keys.length > 1 || consistency.type === 'any') return this.#inner.get(keys, consistency);
    const cached = 'cached' in consistency && consistency.cached;
    if (cached === true || (cached && !this.#hasNearbyReplica())) {
      const record = this.#recent.get(key);
      if (record !== undefined) return { records: [record], revision: 0, policyRevision: 0 };
    }
    // Only the leader hands out turns.
    const needsLock = consistency.type === 'lock' && this.#recent.isContested(key, this.#now());
    const result = await this.#inner.get(keys, needsLock ? { type: 'lock' } : consistency);
    const [record] = result.records;
    if (record === undefined) this.#recent.forget(key);
    else this.#recent.note(record, this.#now());
    return result;
  }

  async propose(batch: Batch, policyRevision?: Revision): Promise<ProposeResult> {
    try {
      const result = await this.#inner.propose(batch, policyRevision);
      if (result.ok) this.#wrote(batch, result.revisions);
      else if ('failed' in result) this.#recent.contest(result.failed.key, this.#now());
      return result;
    } catch (error) {
      for (const operation of batch.operations) if (operation.type !== 'done') this.#recent.forget(operation.key);
      throw error;
    }
  }

  #wrote({ conditions, operations }: Batch, revisions: readonly Revision[]): void {
    for (const [i, operation] of operations.entries()) {
      if (operation.type === 'done') continue;
      const { key } = operation;
      const isNew = conditions.some((condition) => condition.type === 'absent' && condition.key === key);
      const createRevision = isNew ? revisions[i] : this.#recent.get(key)?.createRevision;
      if (operation.type !== 'put' || createRevision === undefined) this.#recent.forget(key);
      else {
        const { value, meta } = operation;
        this.#recent.note({ key, value, meta, createRevision, modRevision: revisions[i]! }, this.#now());
      }
    }
  }
}
