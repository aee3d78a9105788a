import { StatusError } from '../../machinery/status/status.ts';
import type { Batch, Condition, Consistency, Keyspace, Revision } from '../../protocol/storage/keyspace.ts';

const NEARBY: Consistency = { type: 'leader', nearby: true };

/** A follower's data was out of date. */
export class StaleReadError extends Error {}

/**
 * Lets a write read what it depends on from a nearby follower. The leader checks those reads when it gets the proposal, or
 * before a response that writes nothing. If one was stale, the write is decided once more, on reads from the leader.
 */
export class NearbyReads {
  /** What the request reads through. */
  readonly keyspace: Pick<Keyspace, 'get' | 'list'>;
  readonly #keyspace: Keyspace;
  /** The revision of each key, and of the shard for each prefix, when it was first read. */
  readonly #revisions = new Map<string, Revision>();
  #state: 'idle' | 'deciding' | 'stale' | 'off' = 'idle';
  /** Whether the reads so far are current; undefined until the leader is asked. */
  #check: Promise<boolean> | undefined;

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace;
    this.keyspace = {
      get: (keys, consistency) => {
        if (!this.#relaxes(consistency)) return keyspace.get(keys, consistency);
        return keyspace.get(keys, NEARBY).then((result) => {
          if (result.nearby)
            for (const [i, key] of keys.entries()) this.#note(key, result.records[i]?.modRevision ?? 0);
          return result;
        });
      },
      list: (request) => {
        if (!this.#relaxes(request.consistency)) return keyspace.list(request);
        return keyspace.list({ ...request, consistency: NEARBY }).then((page) => {
          if (page.nearby) this.#note(request.prefix, page.revision);
          return page;
        });
      },
    };
  }

  /** Starts a write's nearby reads. False if an enclosing write has started them, or they have ended. */
  begin(): boolean {
    if (this.#state !== 'idle') return false;
    this.#state = 'deciding';
    return true;
  }

  /** Holds back a result or a rejection until the reads are known to be current. Throws {@link StaleReadError}. */
  async verified<T>(outcome: Promise<T>): Promise<T> {
    const result = await outcome.catch(async (error: unknown) => {
      if (error instanceof StatusError) await this.#verify();
      throw error;
    });
    await this.#verify();
    return result;
  }

  /** Nothing depends on the reads so far. */
  discard(): void {
    this.#revisions.clear();
  }

  /** The counterpart of {@link begin}. */
  finish(): void {
    if (this.#state === 'deciding') this.#state = 'idle';
    this.discard();
  }

  /** Leaves out the records whose version the batch checks itself. */
  conditionsFor({ conditions }: Batch): Condition[] {
    if (this.#state === 'stale') throw new StaleReadError();
    if (this.#revisions.size === 0) return [];
    const checked = new Set(
      conditions.flatMap(({ type, key }) => (type === 'revision' || type === 'absent' ? key : [])),
    );
    const reads = [...this.#revisions].filter(([key]) => !checked.has(key));
    return reads.map(([key, revision]) => ({ type: 'unchanged', key, revision }));
  }

  /** The leader has checked the conditions. */
  checked(isCurrent: boolean): void {
    if (this.#state !== 'deciding') return;
    this.#check = Promise.resolve(isCurrent);
    if (isCurrent) return;
    this.#state = 'stale';
    throw new StaleReadError();
  }

  /** All further reads go to the leader. After a commit they must, since the write cannot be repeated. */
  end(): void {
    this.#state = 'off';
    this.#revisions.clear();
  }

  #relaxes(consistency: Consistency): boolean {
    if (this.#state !== 'deciding') return false;
    // A write that waits for a quorum may be about to respond without a proposal, so the check runs beside that read.
    if (consistency.type === 'linearizable') this.#isCurrent().catch(() => undefined);
    return consistency.type === 'leader' && !consistency.cached;
  }

  async #verify(): Promise<void> {
    if (this.#state === 'stale' || !(await this.#isCurrent())) throw new StaleReadError();
  }

  #isCurrent(): Promise<boolean> {
    if (this.#revisions.size === 0) return Promise.resolve(true);
    const empty: Batch = { conditions: [], operations: [] };
    this.#check ??= this.#keyspace.propose({ ...empty, conditions: this.conditionsFor(empty) }).then(({ ok }) => ok);
    return this.#check;
  }

  #note(key: string, revision: Revision): void {
    if (this.#state !== 'deciding' || this.#revisions.has(key)) return;
    this.#revisions.set(key, revision);
    this.#check = undefined;
  }
}
