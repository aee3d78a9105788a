import {
  type Consistency,
  type Keyspace,
  keysOf,
  LEASES_PREFIX,
  type Revision,
} from '../../protocol/storage/keyspace.ts';
import { readFrom } from '../shared/read-from.ts';
import { mayLeaveMain } from '../shared/shards.ts';
import { type KeyspaceView, type LatestRevision, wrap } from '../shared/view.ts';

/**
 * Lets the linearizable reads of one task share the quorum round of its first read or write. The later ones accept any state
 * that is not older than what the task has seen or written. Such a state was the current one at some moment since the
 * task began, so each read is one that a quorum could have confirmed, with a response that took long to arrive.
 *
 * A lease is always read with a quorum, because the time of that read decides whether its holder is alive.
 */
export class SharedRound {
  readonly #latest: LatestRevision;
  readonly #nearby: boolean;
  /** Undefined while the next read needs a quorum. */
  #floor: Revision | undefined;
  #expiries = 0;

  /**
   * A read of another shard ends the round, and so does each write if `latest` knows no revision. With `nearby`, a follower
   * in this region may serve the later reads.
   */
  constructor(latest: LatestRevision, { nearby = false } = {}) {
    this.#nearby = nearby;
    this.#latest = latest;
  }

  /** The next read needs a quorum again. */
  expire(): void {
    this.#floor = undefined;
    this.#expiries++;
  }

  /** Skips the first round, so reads may be older than the task. False if no revision is known to read from. */
  skip(): boolean {
    this.#floor = this.#latest() || undefined;
    return this.#floor !== undefined;
  }

  /** Call it after a write that went another way than {@link over}. */
  wrote(): void {
    const latest = this.#latest();
    if (latest === undefined) this.expire();
    else this.#floor &&= Math.max(this.#floor, latest);
  }

  over(keyspace: Keyspace): Keyspace {
    return wrap(keyspace, {
      get: (keys, consistency) => this.#read(keys, consistency, (fresh) => keyspace.get(keys, fresh)),
      list: (request) =>
        this.#read([request.prefix], request.consistency, (consistency) => keyspace.list({ ...request, consistency })),
      propose: async (batch, policyRevision) => {
        const expiries = this.#expiries;
        const result = await keyspace.propose(batch, policyRevision).finally(() => this.wrote());
        if (result.ok && expiries === this.#expiries) this.#floor ??= this.#latest(keysOf(batch)) || undefined;
        return result;
      },
    });
  }

  /** As {@link over}. Reads of the outbox share the round too. */
  share(view: KeyspaceView): KeyspaceView {
    const work = (limit: number) => view.outbox.work(limit, this.#latest() && this.#required);
    return { ...view, records: this.over(view.records), outbox: { work } };
  }

  get #required(): Revision | undefined {
    return this.#floor && Math.max(this.#floor, this.#latest() ?? 0);
  }

  async #read<T extends { revision: Revision }>(
    paths: readonly string[],
    consistency: Consistency,
    read: (consistency: Consistency) => Promise<T>,
  ): Promise<T> {
    if (consistency.type !== 'linearizable') return read(consistency);
    if (paths.some(mayLeaveMain) && this.#latest(paths) === undefined)
      return read(consistency).finally(() => this.expire());
    const expiries = this.#expiries;
    const isLease = paths.some((path) => path.startsWith(LEASES_PREFIX));
    const result = await readFrom(isLease ? undefined : this.#required, (fresh) =>
      read(this.#nearby && fresh.type === 'notOlderThan' ? { ...fresh, nearby: true } : fresh),
    );
    if (expiries === this.#expiries) this.#floor = Math.max(this.#floor ?? 0, result.revision) || undefined;
    return result;
  }
}
