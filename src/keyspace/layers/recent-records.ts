import type {
  Batch,
  Consistency,
  GetResult,
  Keyspace,
  ProposeResult,
  Revision,
  StoredRecord,
} from '../../protocol/storage/keyspace.ts';
import { decodeRecord, encodeBody, stampRecord } from '../../protocol/storage/records.ts';
import { BudgetedCache } from '../../util/budgeted-cache.ts';

const MAX_BYTES = 2 << 20;
const ENTRY_OVERHEAD = 500;
const NO_VALUE = new Uint8Array();
/** After a conflict, a key is not cached for this long, since more conflicts are likely. */
const CONTESTED_MS = 10_000;

/** A cached record, or the time until which the key is not cached. */
type Entry = { record: StoredRecord; bytes: number } | { contestedUntil: number };

/**
 * The records that an isolate last read or wrote. A write based on one is conditional on its revision, so a stale entry
 * costs a retry and never correctness. kube-apiserver uses its watch cache in the same way.
 */
export class RecentRecords {
  readonly #entries = new BudgetedCache<string, Entry>(MAX_BYTES, sizeOf);

  get(key: string): StoredRecord | undefined {
    const entry = this.#entries.get(key);
    return entry !== undefined && 'record' in entry ? entry.record : undefined;
  }

  /** Caches a record, unless a later revision is cached or the key is contested. */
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

  /** Records a conflict with another writer. */
  contest(key: string, now: number): void {
    this.#entries.set(key, { contestedUntil: now + CONTESTED_MS });
  }

  isContested(key: string, now: number): boolean {
    const entry = this.#entries.get(key);
    return entry !== undefined && 'contestedUntil' in entry && entry.contestedUntil > now;
  }

  evict(key: string): void {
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

/** Serves `cached` reads from {@link RecentRecords}, and fills it from other reads and from writes. */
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
    // Only the leader grants locks.
    const needsLock = consistency.type === 'lock' && this.#recent.isContested(key, this.#now());
    const result = await this.#inner.get(keys, needsLock ? { type: 'lock' } : consistency);
    const [record] = result.records;
    if (record === undefined) this.#recent.evict(key);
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
      for (const operation of batch.operations) if (operation.type !== 'done') this.#recent.evict(operation.key);
      throw error;
    }
  }

  #wrote({ conditions, operations }: Batch, revisions: readonly Revision[]): void {
    for (const [i, operation] of operations.entries()) {
      if (operation.type === 'done') continue;
      const { key } = operation;
      const isNew = conditions.some((condition) => condition.type === 'absent' && condition.key === key);
      const createRevision = isNew ? revisions[i] : this.#recent.get(key)?.createRevision;
      if (operation.type !== 'put' || createRevision === undefined) this.#recent.evict(key);
      else {
        const { value, meta } = operation;
        this.#recent.note({ key, value, meta, createRevision, modRevision: revisions[i]! }, this.#now());
      }
    }
  }
}
