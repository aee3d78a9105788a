import type { RawNode } from '../../raft/node.ts';
import type { Message } from '../../raft/types.ts';
import { Rejection } from './rejection.ts';
import type { RoundTrips } from './round-trips.ts';

/** How long a replica without a leader keeps its watchers. */
const ORPHANED_MS = 3_000;
/** How much longer each further replica of a group waits before it campaigns, so that those woken together do not compete. */
const CAMPAIGN_STEP_MS = 40;
/** Operations that may wait for an election; more are refused as `overloaded`. */
const MAX_WAITS = 10_000;

/** Operations that wait for a leader, and the elections that are held because of them. */
export class LeaderSearch {
  readonly #node: RawNode;
  readonly #roundTrips: RoundTrips;
  readonly #prefers: (id: number) => boolean;
  readonly #campaigned: () => void;
  #waits: { resolve: () => void; deadline: number }[] = [];
  #leaderlessSince: number | undefined;
  #campaignedAt = Number.NEGATIVE_INFINITY;
  /** When to start the election that somebody waits for. */
  #campaignAt: number | undefined;

  /** `campaigned` is called when an election was started: the core has something to send. */
  constructor(node: RawNode, roundTrips: RoundTrips, prefers: (id: number) => boolean, campaigned: () => void) {
    this.#roundTrips = roundTrips;
    this.#prefers = prefers;
    this.#node = node;
    this.#campaigned = campaigned;
  }

  /** When {@link tick} is due; undefined while nobody waits. */
  get deadline(): number | undefined {
    const wait = this.#waits[0]?.deadline;
    return wait === undefined ? this.#campaignAt : Math.min(wait, this.#campaignAt ?? wait);
  }

  /**
   * Undefined when a leader is known, the suspect aside (one that a caller could not reach: a replica that fell silent
   * with it would never notice). Else starts an election where one is due; resolves with a leader, or after a timeout.
   */
  find(suspect: number, now: number): Promise<void> | undefined {
    const node = this.#node;
    const lost = suspect !== 0 && !node.hearsLeader && node.leader === suspect && !node.isLeader;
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

  /** A leader is known, or none is looked for any more. */
  end(): void {
    this.#campaignAt = undefined;
    for (const { resolve } of this.#waits.splice(0)) resolve();
  }

  /** Lets time pass. */
  tick(now: number): void {
    while ((this.#waits[0]?.deadline ?? now + 1) <= now) this.#waits.shift()?.resolve();
    this.#campaignIfDue(now);
  }

  /** Whether there has been no leader for so long that watchers should look for another replica; begins anew then. */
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
