import type { Condition, Operation, ProposeResult, Revision, StoredRecord } from '../../protocol/keyspace.ts';
import { settledElsewhere } from '../../util/settled-elsewhere.ts';

type Put = Extract<Operation, { type: 'put' }>;

/** How long a turn lasts, at most. */
const LOCK_MS = 1_000;
/** How long a group waits for the changes of those who are in line. */
const GATHER_MS = 20;
/** What one group may hold; the next turn waits until a full one is on its way. */
const MAX_CHANGES = 64;
const MAX_BYTES = 1 << 20;
/**
 * Where the revisions of records begin that are not committed yet. They name a record within this isolate only, and no
 * revision of a shard comes near them.
 */
const FIRST_PLACEHOLDER = 2 ** 52;

/** What a line needs of its surroundings. */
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

/** A change that waits to be committed with its group. */
interface Change {
  put: Put;
  /** The condition on the record's revision. */
  own: Condition;
  /** Conditions on other records. */
  others: Condition[];
  policyRevision: Revision | undefined;
  resolve: (result: ProposeResult) => void;
  reject: (error: unknown) => void;
}

/** Sends a batch of puts on condition that the first replaces revision `base` and that `others` hold. */
export type Send = (
  base: Revision,
  puts: Put[],
  policyRevision: Revision | undefined,
  others: Condition[],
) => Promise<ProposeResult>;

/** Successive changes of one record that commit as one batch, each on what the one before made. */
export class WriteBatch {
  /** The revision that the first change replaces; undefined when that record was never committed. */
  readonly base: Promise<Revision | undefined>;
  readonly changes: Change[] = [];
  bytes = 0;
  taken = false;
  /** Revisions of the puts once committed; `'failed'` once they certainly or possibly are not. */
  result: Revision[] | 'failed' | undefined;
  readonly #settled = settledElsewhere();
  readonly #flushed = settledElsewhere();

  constructor(base: Promise<Revision | undefined>) {
    this.base = base;
  }

  /** Resolves when {@link result} is there. */
  get settled(): Promise<void> {
    return this.#settled.promise;
  }

  /** Resolves when nobody is about to add a change. */
  get flushed(): Promise<void> {
    return this.#flushed.promise;
  }

  /** Nobody is about to add a change, or it has waited for that long enough. */
  flush(): void {
    this.#flushed.resolve();
  }

  get full(): boolean {
    return this.changes.length >= MAX_CHANGES || this.bytes >= MAX_BYTES;
  }

  /** Adds a change; resolves with its own part of the group's result. */
  add(put: Put, policyRevision: Revision | undefined, [own, ...others]: Condition[]): Promise<ProposeResult> {
    this.bytes += put.value.length;
    const { promise, resolve, reject } = settledElsewhere<ProposeResult>();
    this.changes.push({ put, own: own!, others, policyRevision, resolve, reject });
    return promise;
  }

  /** Commits the changes, whoever's they are. Never rejects: errors go to the changes. */
  async commit(send: Send): Promise<void> {
    const base = await this.base;
    if (base === undefined) {
      this.finish(notCommitted(this.changes[0]!.own));
      return;
    }
    const policies = this.changes.flatMap(({ policyRevision }) => (policyRevision === undefined ? [] : policyRevision));
    const puts = this.changes.map(({ put }) => put);
    const others = this.changes.flatMap((change) => change.others);
    try {
      this.finish(await send(base, puts, policies.length === 0 ? undefined : Math.min(...policies), others));
    } catch (error) {
      this.fail(error);
    }
  }

  /** Tells every change what became of the batch. */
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

  /** Tells every change that the outcome is an error. */
  fail(error: unknown): void {
    if (this.result !== undefined) return;
    this.result = 'failed';
    this.#settled.resolve();
    for (const { reject } of this.changes) reject(error);
  }
}

/** The answer to a change that was decided on a record which never came to be. */
export const notCommitted = (failed: Condition): ProposeResult => ({
  ok: false,
  failed,
  current: undefined,
  policyRevision: 0,
  aborted: true,
});

/** Where a record that is not committed yet will come from: change `index` of a group. */
export interface Basis {
  group: WriteBatch;
  index: number;
}

/** A record for whose change it is somebody's turn; without `basis` the leader is to be asked for it. */
export interface Lock {
  basis: Basis | undefined;
  record: StoredRecord | undefined;
}

/** Those who want to change one record, one deciding at a time. */
export class WriteQueue {
  readonly #clock: Clock;
  readonly #empty: () => void;
  readonly #waiting: ((lock: Lock) => void)[] = [];
  #holder: object | undefined;
  #tip: { basis: Basis; record: StoredRecord } | undefined;
  #open: WriteBatch | undefined;
  #placeholder = FIRST_PLACEHOLDER;

  /** `empty` is called when nobody is left. */
  constructor(clock: Clock, empty: () => void) {
    this.#clock = clock;
    this.#empty = empty;
  }

  /** Resolves when it is the holder's turn, or has waited for a second. */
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

  /** Ends a turn; the next begins. */
  leave(holder: object): void {
    if (this.#holder !== holder) return;
    this.#holder = undefined;
    const next = this.#waiting.shift();
    if (next !== undefined) next(this.#lock());
    else if (this.#tip === undefined) this.#empty();
    else this.#open?.flush();
  }

  /**
   * Puts the holder's change of `record` (see {@link Lock}) into a group and ends the turn. `undefined` where the turn was
   * lost meanwhile.
   */
  join(
    holder: object,
    record: StoredRecord,
    put: Put,
    policyRevision: Revision | undefined,
    conditions: Condition[],
  ): { group: WriteBatch; outcome: Promise<ProposeResult> } | undefined {
    const tip = this.#tip;
    const current = tip === undefined ? record.modRevision < FIRST_PLACEHOLDER : record === tip.record;
    if (this.#holder !== holder || !current) return undefined;
    const group =
      this.#open ?? this.#begin(tip === undefined ? Promise.resolve(record.modRevision) : revisionOf(tip.basis));
    const basis = { group, index: group.changes.length };
    const outcome = group.add(put, policyRevision, conditions);
    const { key, value, meta } = put;
    const { createRevision } = record;
    this.#tip = { basis, record: { key, value, meta, createRevision, modRevision: ++this.#placeholder } };
    if (group.full) group.flush();
    else this.leave(holder);
    return { group, outcome };
  }

  /** Whether the caller is to send a group: the first that asks is. */
  take(group: WriteBatch): boolean {
    if (group.taken) return false;
    group.taken = true;
    if (this.#open === group) this.#open = undefined;
    if (group.full && this.#holder !== undefined) this.leave(this.#holder);
    return true;
  }

  #begin(base: Promise<Revision | undefined>): WriteBatch {
    const committed = settledElsewhere<Revision | undefined>();
    committed.resolve(base);
    const group = new WriteBatch(committed.promise);
    // With nobody waiting, the end of this turn ripens the group at once.
    if (this.#waiting.length > 0) void group.flushed.then(this.#clock.timeout(GATHER_MS, () => group.flush()));
    this.#open = group;
    void group.settled.then(() => this.#settled(group));
    return group;
  }

  #settled(group: WriteBatch): void {
    if (this.#open === group) this.#open = undefined;
    if (this.#tip?.basis.group !== group) return;
    this.#tip = undefined;
    if (this.#holder === undefined && this.#waiting.length === 0) this.#empty();
  }

  #lock(): Lock {
    return { basis: this.#tip?.basis, record: this.#tip?.record };
  }
}

/** The revision under which a record was committed; undefined when it was not. */
export async function revisionOf({ group, index }: Basis): Promise<Revision | undefined> {
  await group.settled;
  return Array.isArray(group.result) ? group.result[index] : undefined;
}
