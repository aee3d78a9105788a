import { SharedRound } from '../../keyspace/layers/shared-round.ts';
import type { LatestRevision } from '../../keyspace/shared/view.ts';
import type { Keyspace } from '../../protocol/storage/keyspace.ts';

class UnconfirmedError extends Error {}

/** The reads of one run. Each step pays one quorum round for all of them, and an optimistic run none. */
export class RunReads {
  readonly #round: SharedRound;
  #isOptimistic = false;
  #wasStopped = false;

  constructor(latestRevision: LatestRevision) {
    this.#round = new SharedRound(latestRevision);
  }

  get isOptimistic(): boolean {
    return this.#isOptimistic;
  }

  /**
   * Runs a handler on reads that reflect its outbox row and the loops' own writes, but that no quorum confirms. If it comes
   * to a destructive decision, it is stopped there and runs again on confirmed reads. So it must keep no notes before one.
   */
  async optimistically<T>(handler: () => Promise<T>): Promise<T> {
    this.#isOptimistic = this.#round.skip();
    const [result] = await Promise.allSettled([handler()]);
    this.#isOptimistic = false;
    if (!this.#wasStopped) return result.status === 'fulfilled' ? result.value : Promise.reject(result.reason);
    this.#round.expire();
    return handler();
  }

  /** Call it before a decision that cannot be taken back. A DELETE does so by itself, unless it names its causes. */
  requireConfirmed(): void {
    if (!this.#isOptimistic) return;
    this.#wasStopped = true;
    throw new UnconfirmedError('the decision needs confirmed reads');
  }

  /** After a pause, which may have been long. */
  resumed(): void {
    this.#round.expire();
  }

  /** After an API call. What an aggregated API server shows may be newer than the round. */
  called(isWrite: boolean): void {
    if (isWrite) this.#round.wrote();
    else this.#round.expire();
  }

  over(keyspace: Keyspace): Keyspace {
    return this.#round.over(keyspace);
  }
}
