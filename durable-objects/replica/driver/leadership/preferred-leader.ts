import { backoff } from '../../../../src/util/delay.ts';
import type { RawNode } from '../../../raft/node.ts';
import type { RoundTrips } from './round-trips.ts';

/** How long a preferred replica must keep up before it gets leadership. */
const PROBATION_MS = 2_000;
/** A leader stays awake for a probation and this much longer, to hear the replica at its end. */
const MARGIN_MS = 1_000;
/** Each transfer doubles the probation up to this, so that an unstable replica cannot keep causing elections. */
const MAX_PROBATION_MS = 300_000;
/** Transfers longer ago than this no longer count. */
const FORGET_MS = 2 * MAX_PROBATION_MS;
/** No two regions are this far apart while both are healthy. */
const SLOW_MS = 500;
const SLOW_FACTOR = 3;
const MEASURE_MS = 2_000;

const isMuchSlower = (ms: number, thanMs: number): boolean => ms > Math.max(SLOW_MS, SLOW_FACTOR * thanMs);

interface Probation {
  id: number;
  term: number;
  since: number;
  heardAt: number;
  /** The leader's last index at `since`, which the replica must have reached by the end. */
  index: number;
}

/**
 * Moves leadership away from a replica that is slow to reach a quorum, and back to a healthy first location. The target
 * must first keep up through a probation, or an unstable replica would keep interrupting writes.
 */
export class PreferredLeader {
  readonly #node: RawNode;
  readonly #prefers: (id: number) => boolean;
  readonly #roundTrips: RoundTrips;
  #measuredAt = Number.NEGATIVE_INFINITY;
  #probation: Probation | undefined;
  #transfers = 0;
  #transferredAt = Number.NEGATIVE_INFINITY;

  constructor(node: RawNode, prefers: (id: number) => boolean, roundTrips: RoundTrips) {
    this.#roundTrips = roundTrips;
    this.#node = node;
    this.#prefers = prefers;
  }

  get #followsSlowLeader(): boolean {
    return (this.#roundTrips.to(this.#node.leader) ?? 0) > SLOW_MS && this.#node.hearsLeader;
  }

  /** What a follower tells a slow leader. */
  get quorumMs(): number | undefined {
    const ms = this.#followsSlowLeader ? this.#roundTrips.quorumMs : Infinity;
    return ms === Infinity ? undefined : Math.max(1, ms);
  }

  /** Until when the leader must not quiesce, so that a probation can end. */
  get awakeUntil(): number {
    return this.#probation === undefined
      ? Number.NEGATIVE_INFINITY
      : this.#probation.since + this.#probationMs + MARGIN_MS;
  }

  get #probationMs(): number {
    return backoff(PROBATION_MS, this.#transfers, MAX_PROBATION_MS);
  }

  /** Followers do not otherwise call each other. */
  shouldMeasure(now: number): boolean {
    if (now - this.#measuredAt < MEASURE_MS || !this.#followsSlowLeader) return false;
    this.#measuredAt = now;
    return true;
  }

  /** A peer has sent a frame. Returns whether a transfer to it was started. */
  heard(id: number, itsQuorumMs: number | undefined, now: number): boolean {
    const node = this.#node;
    if (!node.isLeader || node.isQuiescent || !this.#isBetter(id, itsQuorumMs)) return false;
    const probation = this.#currentProbation(id, now);
    if (probation.id !== id) return false;
    probation.heardAt = now;
    if (now - this.#transferredAt > FORGET_MS) this.#transfers = 0;
    if (now - probation.since < this.#probationMs) return false;
    this.#probation = undefined;
    if (!this.#isReady(probation)) return false;
    this.#transfers++;
    this.#transferredAt = now;
    return node.transferLeadership(id, now).ok;
  }

  unreachable(id: number): void {
    if (this.#probation?.id === id) this.#probation = undefined;
  }

  #isBetter(id: number, itsQuorumMs: number | undefined): boolean {
    const trips = this.#roundTrips;
    if (itsQuorumMs !== undefined && isMuchSlower(trips.quorumMs, itsQuorumMs)) return true;
    return !this.#prefers(this.#node.id) && this.#prefers(id) && !isMuchSlower(trips.to(id) ?? 0, trips.quorumMs);
  }

  #currentProbation(id: number, now: number): Probation {
    const { term } = this.#node;
    if (this.#probation?.term !== term || now - this.#probation.heardAt >= PROBATION_MS)
      this.#probation = { id, term, since: now, heardAt: now, index: this.#node.status().lastIndex };
    return this.#probation;
  }

  /** Never during a replacement, which moves leadership away from the replica that leaves. */
  #isReady({ id, index }: Probation): boolean {
    const { membership, transferee, peers } = this.#node.status();
    if (transferee !== 0 || membership.learners.length + membership.votersOutgoing.length > 0) return false;
    return peers.some((peer) => peer.id === id && peer.state === 'replicate' && peer.match >= index);
  }
}
