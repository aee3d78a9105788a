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
import { type Basis, type Clock, type Group, Line, notCommitted, revisionOf, type Send } from './write-queue.ts';

const DEADLINE_MS = 8_000;

/** What the turns of an isolate need of the platform. */
export interface Platform extends Clock {
  /** Keeps work going when the request that does it is over. */
  keep(work: Promise<void>): void;
}

/** Lines of one shard's records in this isolate, by key. */
export type Lines = Map<string, Line>;

/**
 * A request's view of the keyspace in which changes that name no version take turns within the isolate: each is decided
 * on the record that the one before made, committed or not, and all that come together commit as one batch. Every change
 * is conditioned on the one before it, so what is answered was committed, and nothing is decided on what was not.
 */
export class InTurn implements Partial<Keyspace> {
  readonly #inner: Keyspace;
  readonly #lines: Lines;
  readonly #platform: Platform;
  #held: { key: string; line: Line } | undefined;
  #read: { record: StoredRecord; basis: Basis | undefined } | undefined;

  constructor(inner: Keyspace, lines: Lines, platform: Platform) {
    this.#inner = inner;
    this.#lines = lines;
    this.#platform = platform;
  }

  async get(keys: string[], consistency: Consistency): Promise<GetResult> {
    if (consistency.type === 'turn') return this.#turn(keys[0] ?? '', consistency);
    if (this.#held !== undefined && keys.includes(this.#held.key)) this.endTurn();
    return this.#inner.get(keys, consistency);
  }

  async propose(batch: Batch, policyRevision?: Revision): Promise<ProposeResult> {
    const held = this.#held;
    const put = held && this.#read && soleChange(batch, this.#read.record);
    if (held !== undefined && put !== undefined) {
      const record = await this.#current();
      const joined = record && held.line.join(this, record, put, policyRevision, batch.conditions);
      if (joined !== undefined) {
        this.#held = undefined;
        return this.#deliver(held.line, joined.group, joined.outcome);
      }
    }
    try {
      return await this.#proposeAlone(batch, policyRevision);
    } finally {
      this.endTurn();
    }
  }

  async #turn(key: string, consistency: Consistency): Promise<GetResult> {
    this.endTurn();
    const line = this.#lineOf(key);
    const { record, basis } = await line.enter(this);
    this.#held = { key, line };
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
      this.endTurn();
      throw error;
    }
  }

  #lineOf(key: string): Line {
    const known = this.#lines.get(key);
    if (known !== undefined) return known;
    const line = new Line(this.#platform, () => {
      if (this.#lines.get(key) === line) this.#lines.delete(key);
    });
    this.#lines.set(key, line);
    return line;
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
  async #deliver(line: Line, group: Group, outcome: Promise<ProposeResult>): Promise<ProposeResult> {
    const stop = this.#platform.timeout(DEADLINE_MS, () =>
      group.fail(new OutcomeUnknownError('the shard did not answer in time; the write may have happened')),
    );
    try {
      await Promise.race([Promise.all([group.base, group.ripe]), outcome]);
      if (line.take(group)) {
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

  endTurn(): void {
    this.#held?.line.leave(this);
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
