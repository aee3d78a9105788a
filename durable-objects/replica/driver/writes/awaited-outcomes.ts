import { proposalOf } from '../../../../src/protocol/storage/commands.ts';
import type { Outcome } from '../../../keyspace/state.ts';
import type { Entry } from '../../../raft/types.ts';
import { Rejection } from '../rejection.ts';

/** The leader may have rejected the proposal, so that it never arrives. */
const WAIT_MS = 1_500;
const MAX_WAITING = 4_096;

interface Waiter {
  deadline: number;
  resolve: (outcome: Outcome) => void;
  reject: (reason: Rejection) => void;
}

/** Workers that sent a proposal to the leader and wait at this follower too. Every wait is bounded in time. */
export class AwaitedOutcomes {
  /** By proposal id, oldest first. */
  readonly #waiting = new Map<string, Waiter>();

  get deadline(): number | undefined {
    return this.#waiting.values().next().value?.deadline;
  }

  add(proposal: string, now: number): Promise<Outcome> {
    if (this.#waiting.size >= MAX_WAITING || this.#waiting.has(proposal)) throw new Rejection('unavailable');
    return new Promise((resolve, reject) => {
      this.#waiting.set(proposal, { deadline: now + WAIT_MS, resolve, reject });
    });
  }

  applied({ data }: Entry, outcome: Outcome | undefined): void {
    if (outcome === undefined || this.#waiting.size === 0) return;
    this.#resolve(proposalOf(data), outcome);
    if (outcome.type === 'done') for (const rider of outcome.riders ?? []) this.#resolve(...rider);
  }

  #resolve(proposal: string, outcome: Outcome): void {
    this.#waiting.get(proposal)?.resolve(outcome);
    this.#waiting.delete(proposal);
  }

  expire(now = Number.POSITIVE_INFINITY): void {
    for (const [proposal, { deadline, reject }] of this.#waiting) {
      if (deadline > now) return;
      this.#waiting.delete(proposal);
      reject(new Rejection('unavailable'));
    }
  }
}
