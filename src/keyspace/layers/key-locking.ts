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
} from '../../protocol/storage/keyspace.ts';
import { timeoutScaleFor } from '../../protocol/wire/timeouts.ts';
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

/** What locks and shared lists need from the runtime. */
export interface Platform extends Clock {
  /** The runtime's `waitUntil`. */
  keep(work: Promise<void>): void;
}

/** One shard's write queues in this isolate, by key. */
export type WriteQueues = Map<string, WriteQueue>;

/**
 * Serializes an isolate's updates of one key that name no version, which would otherwise keep conflicting. Each starts
 * from its predecessor's record, committed or not, and concurrent ones commit as one batch. Each is conditional on its
 * predecessor, so no update that builds on a failed one is committed or acknowledged. One instance per request.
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
      const joined = record && held.queue.join(this, record, put, policyRevision, batch);
      if (joined !== undefined) {
        this.#held = undefined;
        joined.batch.returnsPrevious ??= batch.returnsPrevious;
        return this.#deliver(held.queue, joined.batch, joined.outcome);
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

  /** The record that was read, with its real revision if that is known. Undefined if its batch failed. */
  async #current(): Promise<StoredRecord | undefined> {
    const { record, basis } = this.#read!;
    if (basis?.batch.result === undefined) return record;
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

  /** Waits until the batch is ready, sends it unless another request has, and returns this change's outcome. */
  async #deliver(queue: WriteQueue, batch: WriteBatch, outcome: Promise<ProposeResult>): Promise<ProposeResult> {
    const { key } = batch.changes[0]!.put;
    const stop = this.#startDeadline(batch);
    try {
      await Promise.race([Promise.all([batch.base, batch.flushed]), outcome]);
      if (queue.take(batch)) {
        const send: Send = (base, puts, policyRevision) =>
          this.#inner.propose(
            { ...puts, conditions: [{ type: 'revision', key, revision: base }, ...puts.conditions] },
            policyRevision,
          );
        this.#platform.keep(batch.commit(send));
      }
      return await outcome;
    } finally {
      stop();
    }
  }

  /** Fails the batch unless the returned function is called in time. Changes that join later extend the deadline. */
  #startDeadline(batch: WriteBatch): () => void {
    let stop: () => void;
    const waitFrom = (elapsedMs: number): void => {
      const deadlineMs = DEADLINE_MS * timeoutScaleFor(Math.max(batch.bytes, batch.bytesAhead));
      if (elapsedMs < deadlineMs) stop = this.#platform.timeout(deadlineMs - elapsedMs, () => waitFrom(deadlineMs));
      else batch.fail(new OutcomeUnknownError('the shard did not answer in time; the write may have happened'));
    };
    waitFrom(0);
    return () => stop();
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
