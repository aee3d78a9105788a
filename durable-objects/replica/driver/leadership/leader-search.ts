import type { RawNode } from '../../../raft/node.ts';
import type { Message } from '../../../raft/types.ts';
import { Rejection } from '../rejection.ts';
import type { RoundTrips } from './round-trips.ts';

/** How long a replica without a leader keeps its watchers. */
const ORPHANED_MS = 3_000;
/** Each lower rank delays its campaign by this much more, so that replicas that wake together do not compete. */
const CAMPAIGN_STEP_MS = 40;
/** Operations that may wait for an election. Further ones are rejected as `overloaded`. */
const MAX_WAITS = 10_000;

/** Starts elections for waiting operations. A quiescent group runs no timer, so it would never miss its leader. */
export class LeaderSearch {
  readonly #node: RawNode;
  readonly #roundTrips: RoundTrips;
  readonly #prefers: (id: number) => boolean;
  readonly #campaigned: () => void;
  #waits: { resolve: () => void; deadline: number }[] = [];
  #leaderlessSince: number | undefined;
  #campaignedAt = Number.NEGATIVE_INFINITY;
  /** When to start the election that an operation waits for. */
  #campaignAt: number | undefined;

  /** `campaigned` is called after an election starts, because the core then has messages to send. */
  constructor(node: RawNode, roundTrips: RoundTrips, prefers: (id: number) => boolean, campaigned: () => void) {
    this.#roundTrips = roundTrips;
    this.#prefers = prefers;
    this.#node = node;
    this.#campaigned = campaigned;
  }

  /** When {@link tick} is due. Undefined while nothing waits. */
  get deadline(): number | undefined {
    const wait = this.#waits[0]?.deadline;
    return wait === undefined ? this.#campaignAt : Math.min(wait, this.#campaignAt ?? wait);
  }

  /**
   * Undefined if a leader is known, unless it is the `suspect` that the caller could not reach and is silent here too.
   * Otherwise schedules an election, and resolves once there is a leader or the wait has timed out.
   */
  find(suspect: number, now: number): Promise<void> | undefined {
    const node = this.#node;
    const lost = this.misses(suspect);
    if (node.leader !== 0 && !lost) return undefined;
    const rank = node
      .status()
      .membership.voters.filter((id) => outranks(this.#prefers, id, node.id) && id !== suspect).length;
    const at = now + (lost ? 0 : rank * CAMPAIGN_STEP_MS);
    this.#campaignAt = Math.min(at, this.#campaignAt ?? at);
    this.#campaignIfDue(now);
    if (this.#waits.length >= MAX_WAITS) throw new Rejection('overloaded');
    return new Promise((resolve) => {
      this.#waits.push({ resolve, deadline: now + this.#roundTrips.timeouts.leaderWait });
    });
  }

  /**
   * Before a message is stepped. A preferred replica joins an election that starts elsewhere: its pre-vote travels with its
   * response and the other yields, which saves a transfer of leadership later.
   */
  contest({ type, from }: Message, now: number): void {
    const node = this.#node;
    if (type !== 'pre-vote' || node.leader !== 0 || node.role !== 'follower') return;
    if (this.#prefers(node.id) && !this.#prefers(from) && now >= this.#notBefore()) this.#campaign(now);
  }

  /** Whether this replica hears from a leader that a caller could not reach. */
  follows(suspect: number): boolean {
    const node = this.#node;
    return suspect !== 0 && node.leader === suspect && !node.isLeader && node.hearsLeader;
  }

  /** Whether a leader that a caller could not reach is silent here too, which is a reason for an election. */
  misses(suspect: number): boolean {
    const node = this.#node;
    return suspect !== 0 && node.leader === suspect && !node.isLeader && !node.hearsLeader;
  }

  /** Releases all waiters, because a leader is known or the driver has stopped. */
  end(): void {
    this.#campaignAt = undefined;
    for (const { resolve } of this.#waits.splice(0)) resolve();
  }

  tick(now: number): void {
    while ((this.#waits[0]?.deadline ?? now + 1) <= now) this.#waits.shift()?.resolve();
    this.#campaignIfDue(now);
  }

  /** Whether there has been no leader for so long that watches should move. True once per period. */
  orphaned(now: number): boolean {
    if (this.#node.leader !== 0) this.#leaderlessSince = undefined;
    else this.#leaderlessSince ??= now;
    if (now - (this.#leaderlessSince ?? now) < ORPHANED_MS) return false;
    this.#leaderlessSince = now;
    return true;
  }

  #campaignIfDue(now: number): void {
    if (this.#campaignAt === undefined || now < this.#campaignAt) return;
    this.#campaignAt = this.#notBefore();
    if (now >= this.#campaignAt) this.#campaign(now);
  }

  /** An election takes two round trips and disk writes. Starting another meanwhile would abort it. */
  #notBefore(): number {
    return Math.max(this.#campaignedAt + this.#roundTrips.timeouts.preVote, this.#node.electionBusyUntil);
  }

  #campaign(now: number): void {
    this.#campaignAt = undefined;
    // A removed replica steps down as soon as it has won. If requests drove it, it would beat the voters every time.
    if (!this.#node.isVoter && !this.#node.isQuiescent) return;
    this.#campaignedAt = now;
    this.#node.campaign(now);
    this.#campaigned();
  }
}

/** The order in which replicas should lead: preferred ones first, then by id. */
export function outranks(prefers: (id: number) => boolean, a: number, b: number): boolean {
  return prefers(a) === prefers(b) ? a < b : prefers(a);
}
