import type { MembershipChange, ProposeResult } from '../../raft/types.ts';
import type { Core } from './core.ts';
import { Rejection } from './rejection.ts';

/** Changes of who belongs to the group and who leads it; only a leader takes them. */
export class Membership {
  readonly #core: Core;

  constructor(core: Core) {
    this.#core = core;
  }

  /**
   * Proposes a change; the driver's status shows when it is in force. Refuses with `notLeader`, `unavailable` while
   * another is under way, `malformed` when it makes no sense.
   */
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

  /** Refuses with `unavailable` as long as those who left may still be needed. */
  requireSettled(): void {
    if (!this.#core.node.isMembershipSettled) throw new Rejection('unavailable');
  }

  /** Begins to hand leadership to a voter; refuses with `notLeader` or `malformed`. */
  transfer(to: number): void {
    const now = this.#core.now();
    this.#core.touch(now);
    const result = this.#core.node.transferLeadership(to, now);
    if (!result.ok) throw new Rejection(result.reason === 'not-leader' ? 'notLeader' : 'malformed');
    this.#core.scheduleStep();
  }
}
