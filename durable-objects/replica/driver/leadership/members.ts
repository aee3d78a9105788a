import type { MembershipChange, ProposeResult } from '../../../raft/types.ts';
import type { Core } from '../core.ts';
import { Rejection } from '../rejection.ts';

/** Proposes changes of membership and leadership, and turns the Raft core's results into rejections. */
export class Membership {
  readonly #core: Core;

  constructor(core: Core) {
    this.#core = core;
  }

  /** Rejects with `notLeader`, with `unavailable` during another change, or with `malformed` if it is invalid. */
  change(change: MembershipChange): void {
    const now = this.#core.now();
    this.#core.touch(now);
    let result: ProposeResult;
    try {
      result = this.#core.node.proposeMembership(change, now);
    } catch (error) {
      if (error instanceof RangeError) throw new Rejection('malformed');
      throw error;
    }
    if (!result.ok) throw new Rejection(result.reason === 'not-leader' ? 'notLeader' : 'unavailable');
    this.#core.scheduleStep();
  }

  /** Rejects with `unavailable` while removed members may still be needed. */
  requireSettled(): void {
    if (!this.#core.node.isMembershipSettled) throw new Rejection('unavailable');
  }

  /** Starts a transfer of leadership to a voter. Rejects with `notLeader` or `malformed`. */
  transfer(to: number): void {
    const now = this.#core.now();
    this.#core.touch(now);
    const result = this.#core.node.transferLeadership(to, now);
    if (!result.ok) throw new Rejection(result.reason === 'not-leader' ? 'notLeader' : 'malformed');
    this.#core.scheduleStep();
  }
}
