import type {
  Batch,
  Condition,
  Operation,
  ProposeResult,
  Revision,
  StoredRecord,
} from '../../protocol/storage/keyspace.ts';
import { DeadlineExceededError, deadlinesOf, requireInTime } from '../../protocol/storage/write-deadline.ts';
import { settledElsewhere } from '../../util/settled-elsewhere.ts';

type Put = Extract<Operation, { type: 'put' }>;

/** How long a request waits for the lock before it takes it over. */
const LOCK_MS = 1_000;
/** How long a batch waits for the changes of queued requests. */
const GATHER_MS = 20;
/** The limits of one batch. The lock is held until a full batch is sent. */
const MAX_CHANGES = 64;
const MAX_BYTES = 1 << 20;
/** Uncommitted records get placeholder revisions from here on, far above any real one. They never leave the isolate. */
const FIRST_PLACEHOLDER = 2 ** 52;

export interface Clock {
  /** Calls back after `ms`, unless the returned function is called before. */
  timeout(ms: number, callback: () => void): () => void;
}

const STEP_MS = 1_000;

/** Counts in steps, so that a stall of this process, during which no response could be read, uses up only one. */
export const realTime: Clock = {
  timeout: (ms, callback) => {
    let timer: ReturnType<typeof setTimeout>;
    const wait = (left: number): void => {
      timer = left > STEP_MS ? setTimeout(() => wait(left - STEP_MS), STEP_MS) : setTimeout(callback, left);
    };
    wait(ms);
    return () => clearTimeout(timer);
  },
};

/** A change that waits to be committed with its batch. */
interface Change extends Pick<Batch, 'deadlines'> {
  put: Put;
  /** The condition on the record's revision. */
  own: Condition;
  /** Conditions on other records. */
  others: Condition[];
  policyRevision: Revision | undefined;
  resolve: (result: ProposeResult) => void;
  reject: (error: unknown) => void;
}

/** Sends a batch of puts on the further condition that the first replaces revision `base`. */
export type Send = (base: Revision, batch: Batch, policyRevision: Revision | undefined) => Promise<ProposeResult>;

/** Successive changes of one record. They commit atomically, because each builds on the one before. */
export class WriteBatch {
  /** The revision that the first change replaces; undefined when that record was never committed. */
  readonly base: Promise<Revision | undefined>;
  readonly changes: Change[] = [];
  bytes = 0;
  /** The size of the batch that must commit before this one is sent. */
  readonly bytesAhead: number;
  taken = false;
  /** Whether any change asks for it. */
  returnsPrevious: true | undefined;
  /** Revisions of the puts once committed; `'failed'` once they certainly or possibly are not. */
  result: Revision[] | 'failed' | undefined;
  readonly #settled = settledElsewhere();
  readonly #flushed = settledElsewhere();

  constructor(base: Promise<Revision | undefined>, bytesAhead = 0) {
    this.base = base;
    this.bytesAhead = bytesAhead;
  }

  /** Resolves when {@link result} is set. */
  get settled(): Promise<void> {
    return this.#settled.promise;
  }

  /** Resolves when the batch may be sent. */
  get flushed(): Promise<void> {
    return this.#flushed.promise;
  }

  /** Call it when no request is queued, the batch is full, or {@link GATHER_MS} have passed. */
  flush(): void {
    this.#flushed.resolve();
  }

  get full(): boolean {
    return this.changes.length >= MAX_CHANGES || this.bytes >= MAX_BYTES;
  }

  /** Adds a change; resolves with its own part of the batch's result. */
  add(put: Put, policyRevision: Revision | undefined, { conditions, deadlines }: Batch): Promise<ProposeResult> {
    const [own, ...others] = conditions;
    this.bytes += put.value.length;
    const { promise, resolve, reject } = settledElsewhere<ProposeResult>();
    this.changes.push({ put, own: own!, others, deadlines, policyRevision, resolve, reject });
    return promise;
  }

  /** Commits the changes of all requests. Never rejects: errors go to the changes. */
  async commit(send: Send): Promise<void> {
    const base = await this.base;
    if (base === undefined) {
      this.finish(notCommitted(this.changes[0]!.own));
      return;
    }
    const policies = this.changes.flatMap(({ policyRevision }) => (policyRevision === undefined ? [] : policyRevision));
    const batch: Batch = {
      conditions: this.changes.flatMap(({ others }) => others),
      operations: this.changes.map(({ put }) => put),
      returnsPrevious: this.returnsPrevious,
      deadlines: deadlinesOf(this.changes),
    };
    try {
      requireInTime(batch);
      this.finish(await send(base, batch, policies.length === 0 ? undefined : Math.min(...policies)));
    } catch (error) {
      // Each change builds on the one before, so none can be left out. The requests that have time try again.
      if (error instanceof DeadlineExceededError) this.finish(notCommitted(this.changes[0]!.own));
      else this.fail(error);
    }
  }

  /** Resolves each change with its part of the result. */
  finish(result: ProposeResult): void {
    if (this.result !== undefined) return;
    this.result = result.ok ? result.revisions : 'failed';
    this.#settled.resolve();
    const isOther = 'failed' in result && result.failed.key !== this.changes[0]!.put.key;
    for (const [i, { resolve, own, others }] of this.changes.entries()) {
      if (isOther) resolve(others.includes(result.failed) ? result : notCommitted(own));
      else if (!result.ok) resolve('failed' in result ? { ...result, failed: own } : result);
      else resolve({ ...result, revisions: [result.revisions[i]!], previous: [result.previous[i]] });
    }
  }

  fail(error: unknown): void {
    if (this.result !== undefined) return;
    this.result = 'failed';
    this.#settled.resolve();
    for (const { reject } of this.changes) reject(error);
  }
}

/** The result of a change that builds on a record which was never committed. */
export const notCommitted = (failed: Condition): ProposeResult => ({
  ok: false,
  failed,
  current: undefined,
  policyRevision: 0,
  aborted: true,
});

/** The change that will commit a pending record. */
export interface Basis {
  batch: WriteBatch;
  index: number;
}

/** What the lock's holder starts from: the last pending record, or none if it has to read the key. */
export interface Lock {
  basis: Basis | undefined;
  record: StoredRecord | undefined;
}

/**
 * The lock on one key and the requests that wait for it. Only the holder can add a change, and only on top of the last
 * one, so the changes form one chain. A request that has lost the lock proposes alone, under its own condition.
 */
export class WriteQueue {
  readonly #clock: Clock;
  readonly #empty: () => void;
  readonly #waiting: ((lock: Lock) => void)[] = [];
  #holder: object | undefined;
  #tip: { basis: Basis; record: StoredRecord } | undefined;
  #open: WriteBatch | undefined;
  #placeholder = FIRST_PLACEHOLDER;

  /** `empty` is called when no request or pending record is left. */
  constructor(clock: Clock, empty: () => void) {
    this.#clock = clock;
    this.#empty = empty;
  }

  /** Acquires the lock. After {@link LOCK_MS} it takes the lock over, since the holder may have been cancelled. */
  enter(holder: object): Promise<Lock> {
    if (this.#holder === undefined) {
      this.#holder = holder;
      return Promise.resolve(this.#lock());
    }
    const { promise, resolve } = settledElsewhere<Lock>();
    const go = (lock: Lock) => {
      stop();
      this.#holder = holder;
      resolve(lock);
    };
    const stop = this.#clock.timeout(LOCK_MS, () => {
      const at = this.#waiting.indexOf(go);
      if (at < 0) return;
      this.#waiting.splice(at, 1);
      go(this.#lock());
    });
    this.#waiting.push(go);
    return promise;
  }

  /** Releases the lock to the next request. */
  leave(holder: object): void {
    if (this.#holder !== holder) return;
    this.#holder = undefined;
    const next = this.#waiting.shift();
    if (next !== undefined) next(this.#lock());
    else if (this.#tip === undefined) this.#empty();
    else this.#open?.flush();
  }

  /**
   * Adds the holder's change to the open batch and releases the lock. Undefined if the lock or `record` is outdated.
   */
  join(
    holder: object,
    record: StoredRecord,
    put: Put,
    policyRevision: Revision | undefined,
    write: Batch,
  ): { batch: WriteBatch; outcome: Promise<ProposeResult> } | undefined {
    const tip = this.#tip;
    const current = tip === undefined ? record.modRevision < FIRST_PLACEHOLDER : record === tip.record;
    if (this.#holder !== holder || !current) return undefined;
    const batch =
      this.#open ?? this.#begin(tip === undefined ? Promise.resolve(record.modRevision) : revisionOf(tip.basis));
    const basis = { batch, index: batch.changes.length };
    const outcome = batch.add(put, policyRevision, write);
    const { key, value, meta } = put;
    const { createRevision } = record;
    this.#tip = { basis, record: { key, value, meta, createRevision, modRevision: ++this.#placeholder } };
    if (batch.full) batch.flush();
    else this.leave(holder);
    return { batch, outcome };
  }

  /** True for the first caller, which must send the batch. */
  take(batch: WriteBatch): boolean {
    if (batch.taken) return false;
    batch.taken = true;
    if (this.#open === batch) this.#open = undefined;
    if (batch.full && this.#holder !== undefined) this.leave(this.#holder);
    return true;
  }

  #begin(base: Promise<Revision | undefined>): WriteBatch {
    const committed = settledElsewhere<Revision | undefined>();
    committed.resolve(base);
    const batch = new WriteBatch(committed.promise, this.#tip?.basis.batch.bytes);
    // With an empty queue, releasing the lock flushes the batch at once.
    if (this.#waiting.length > 0) void batch.flushed.then(this.#clock.timeout(GATHER_MS, () => batch.flush()));
    this.#open = batch;
    void batch.settled.then(() => this.#settled(batch));
    return batch;
  }

  #settled(batch: WriteBatch): void {
    if (this.#open === batch) this.#open = undefined;
    if (this.#tip?.basis.batch !== batch) return;
    this.#tip = undefined;
    if (this.#holder === undefined && this.#waiting.length === 0) this.#empty();
  }

  #lock(): Lock {
    return { basis: this.#tip?.basis, record: this.#tip?.record };
  }
}

/** The revision under which a record was committed; undefined when it was not. */
export async function revisionOf({ batch, index }: Basis): Promise<Revision | undefined> {
  await batch.settled;
  return Array.isArray(batch.result) ? batch.result[index] : undefined;
}
