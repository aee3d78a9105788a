import {
  type Batch,
  type Condition,
  type Consistency,
  type GetResult,
  isPolicyKey,
  type Keyspace,
  OutcomeUnknownError,
  type ProposeResult,
  type Revision,
  type StoredRecord,
} from '../../protocol/keyspace.ts';
import {
  type Basis,
  type Clock,
  notCommitted,
  revisionOf,
  type Send,
  type WriteBatch,
  WriteQueue,
} from './write-queue.ts';

const DEADLINE_MS = 8_000;

/** What the turns of an isolate need of the platform. */
export interface Platform extends Clock {
  /** Keeps work going when the request that does it is over. */
  keep(work: Promise<void>): void;
}

/** Lines of one shard's records in this isolate, by key. */
export type WriteQueues = Map<string, WriteQueue>;

/**
 * A request's view of the keyspace in which changes that name no version take turns within the isolate: each is decided
 * on the record that the one before made, committed or not, and all that come together commit as one batch. Every change
 * is conditioned on the one before it, so what is answered was committed, and nothing is decided on what was not.
 */
export class KeyLocking implements Partial<Keyspace> {
  readonly #inner: Keyspace;
  readonly #queues: WriteQueues;
  readonly #platform: Platform;
  #held: { key: string; queue: WriteQueue } | undefined;
  #read: { record: StoredRecord; basis: Basis | undefined } | undefined;

  constructor(inner: Keyspace, queues: WriteQueues, platform: Platform) {
    this.#inner = inner;
    this.#queues = queues;
    this.#platform = platform;
  }

  async get(keys: string[], consistency: Consistency): Promise<GetResult> {
    if (consistency.type === 'lock') return this.#lock(keys[0] ?? '', consistency);
    if (this.#held !== undefined && keys.includes(this.#held.key)) this.unlock();
    return this.#inner.get(keys, consistency);
  }

  async propose(batch: Batch, policyRevision?: Revision): Promise<ProposeResult> {
    const held = this.#held;
    const put = held && this.#read && soleChange(batch, this.#read.record);
    if (held !== undefined && put !== undefined) {
      const record = await this.#current();
      const joined = record && held.queue.join(this, record, put, policyRevision, batch.conditions);
      if (joined !== undefined) {
        this.#held = undefined;
        return this.#deliver(held.queue, joined.group, joined.outcome);
      }
    }
    try {
      return await this.#proposeAlone(batch, policyRevision);
    } finally {
      this.unlock();
    }
  }

  async #lock(key: string, consistency: Consistency): Promise<GetResult> {
    this.unlock();
    const queue = this.#queueOf(key);
    const { record, basis } = await queue.enter(this);
    this.#held = { key, queue };
    if (record !== undefined) {
      this.#read = { record, basis };
      return { records: [record], revision: 0, policyRevision: 0 };
    }
    try {
      const result = await this.#inner.get([key], consistency);
      const found = result.records[0];
      this.#read = found && { record: found, basis: undefined };
      return result;
    } catch (error) {
      this.unlock();
      throw error;
    }
  }

  #queueOf(key: string): WriteQueue {
    const known = this.#queues.get(key);
    if (known !== undefined) return known;
    const queue = new WriteQueue(this.#platform, () => {
      if (this.#queues.get(key) === queue) this.#queues.delete(key);
    });
    this.#queues.set(key, queue);
    return queue;
  }

  /** The record that was read, under its own revision where that is known by now; undefined when it was never committed. */
  async #current(): Promise<StoredRecord | undefined> {
    const { record, basis } = this.#read!;
    if (basis?.group.result === undefined) return record;
    const modRevision = await revisionOf(basis);
    return modRevision === undefined ? undefined : { ...record, modRevision };
  }

  /** Replaces the placeholder revision of an uncommitted record with its real one. */
  async #proposeAlone(batch: Batch, policyRevision: Revision | undefined): Promise<ProposeResult> {
    const { record, basis } = this.#read ?? {};
    const isPending = (one: Condition): boolean => one.type === 'revision' && one.revision === record?.modRevision;
    const pending = basis && batch.conditions.find(isPending);
    if (basis === undefined || pending === undefined) return this.#inner.propose(batch, policyRevision);
    const revision = await revisionOf(basis);
    if (revision === undefined) return notCommitted(pending);
    const real: Condition = { type: 'revision', key: pending.key, revision };
    const conditions = batch.conditions.map((one) => (isPending(one) ? real : one));
    const result = await this.#inner.propose({ ...batch, conditions }, policyRevision);
    return 'failed' in result && result.failed === real ? { ...result, failed: pending } : result;
  }

  /** Sees a change through: waits for its group's turn, sends the group if nobody else does, and waits for the outcome. */
  async #deliver(queue: WriteQueue, group: WriteBatch, outcome: Promise<ProposeResult>): Promise<ProposeResult> {
    const stop = this.#platform.timeout(DEADLINE_MS, () =>
      group.fail(new OutcomeUnknownError('the shard did not answer in time; the write may have happened')),
    );
    try {
      await Promise.race([Promise.all([group.base, group.flushed]), outcome]);
      if (queue.take(group)) {
        const { key } = group.changes[0]!.put;
        const send: Send = (base, operations, policyRevision, others) =>
          this.#inner.propose(
            { conditions: [{ type: 'revision', key, revision: base }, ...others], operations },
            policyRevision,
          );
        this.#platform.keep(group.commit(send));
      }
      return await outcome;
    } finally {
      stop();
    }
  }

  unlock(): void {
    this.#held?.queue.leave(this);
    this.#held = undefined;
  }
}

/** The only put of a batch that changes one record. Policy writes are grouped by `policy/group-commit.ts` instead. */
function soleChange({ conditions, operations }: Batch, { key, modRevision }: StoredRecord) {
  const [condition, operation] = [conditions[0], operations[0]];
  if (operations.length !== 1 || isPolicyKey(key)) return undefined;
  if (conditions.some((other, i) => i > 0 && other.key === key)) return undefined;
  if (condition?.type !== 'revision' || condition.key !== key || condition.revision !== modRevision) return undefined;
  return operation?.type === 'put' && operation.key === key ? operation : undefined;
}
