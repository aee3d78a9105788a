/** The recent changes of `main`, in the order in which the controllers have learned of them. */
import type { Revision, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { type CacheAccount, isolateMemory, type MemoryBudget } from '../../util/memory-budget.ts';

const MAX_BYTES = 6 << 20;
/** Estimated heap of a change besides its key and value, and of a record's decoded metadata. */
const BYTES = { change: 120, meta: 900 } as const;

export interface Change {
  key: string;
  /** Undefined if it is deleted, or if its value was not asked for. */
  record: StoredRecord | undefined;
  /** Of the step that brought it. The change itself is no later. */
  revision: Revision;
}

interface Step {
  revision: Revision;
  changes: Change[];
  bytes: number;
}

/** It has the last change of each key between two revisions. Older steps go when memory is short. */
export class Journal {
  /** It has nothing of this revision or before. */
  start: Revision = 0;
  /** 0 until it has begun. */
  end: Revision = 0;
  readonly #latest = new Map<string, Change>();
  readonly #byTerm = new Map<string, Set<Change>>();
  readonly #account: CacheAccount;
  #steps: Step[] = [];
  #bytes = 0;

  constructor(budget: MemoryBudget = isolateMemory) {
    this.#account = budget.cache(() => {
      this.#dropOldest();
      return this.#bytes;
    });
  }

  /** Forgets everything, and begins again at a revision. */
  restart(revision: Revision): void {
    while (this.#steps.length > 0) this.#dropOldest();
    this.start = this.end = revision;
    this.#account.update(0);
  }

  /** Takes the state at `revision` of every key that has changed since the end. */
  append(revision: Revision, records: readonly StoredRecord[], others: readonly string[]): void {
    const changes = [
      ...records.map((record): Change => ({ key: record.key, record, revision })),
      ...others.map((key): Change => ({ key, record: undefined, revision })),
    ];
    this.end = revision;
    if (changes.length === 0) return;
    let bytes = 0;
    for (const change of changes) {
      const { key, record } = change;
      bytes += BYTES.change + key.length + (record ? BYTES.meta + record.value.length : 0);
      this.#forget(this.#latest.get(key));
      this.#latest.set(key, change);
      for (const term of record?.meta.terms ?? [])
        this.#byTerm.set(term, (this.#byTerm.get(term) ?? new Set()).add(change));
    }
    this.#steps.push({ revision, changes, bytes });
    this.#bytes += bytes;
    while (this.#bytes > MAX_BYTES) this.#dropOldest();
    this.#account.update(this.#bytes);
  }

  latest(key: string): Change | undefined {
    return this.#latest.get(key);
  }

  /** The last changes whose records have an index term. */
  withTerm(term: string): Iterable<Change> {
    return this.#byTerm.get(term) ?? [];
  }

  /** The last changes of the steps after a revision. Undefined if those steps have more than `limit`. */
  after(revision: Revision, limit = Infinity): Change[] | undefined {
    const found: Change[] = [];
    for (let i = this.#steps.length - 1, count = 0; i >= 0 && this.#steps[i]!.revision > revision; i--) {
      const { changes } = this.#steps[i]!;
      count += changes.length;
      if (count > limit) return undefined;
      for (const change of changes) if (this.#latest.get(change.key) === change) found.push(change);
    }
    return found;
  }

  #dropOldest(): void {
    const step = this.#steps.shift();
    if (step === undefined) return;
    for (const change of step.changes) if (this.#latest.get(change.key) === change) this.#forget(change);
    this.start = step.revision;
    this.#bytes -= step.bytes;
  }

  #forget(change: Change | undefined): void {
    if (change === undefined) return;
    this.#latest.delete(change.key);
    for (const term of change.record?.meta.terms ?? []) {
      const changes = this.#byTerm.get(term);
      if (changes?.delete(change) && changes.size === 0) this.#byTerm.delete(term);
    }
  }
}
