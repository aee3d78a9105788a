import type { RawNode } from '../raft/node.ts';

/** How long a preferred replica must keep up before it gets leadership. Less than a leader takes to quiesce. */
const PROBATION_MS = 2_000;
/** Each transfer doubles the probation up to this, so that an unstable replica cannot keep causing elections. */
const MAX_PROBATION_MS = 300_000;
/** Transfers longer ago than this no longer count. */
const FORGET_MS = 2 * MAX_PROBATION_MS;

interface Probation {
  id: number;
  term: number;
  since: number;
  heardAt: number;
  /** The leader's last index at `since`, which the replica must have reached by the end. */
  index: number;
}

/** Moves leadership back to the first location once a replica there is healthy. */
export class PreferredLeader {
  readonly #node: RawNode;
  readonly #prefers: (id: number) => boolean;
  readonly #isRemote: (id: number) => boolean;
  #probation: Probation | undefined;
  #transfers = 0;
  #transferredAt = Number.NEGATIVE_INFINITY;

  constructor(node: RawNode, prefers: (id: number) => boolean, isRemote: (id: number) => boolean) {
    this.#isRemote = isRemote;
    this.#node = node;
    this.#prefers = prefers;
  }

  /** A peer has sent a frame. Returns whether a transfer to it was started. */
  heard(id: number, now: number): boolean {
    const node = this.#node;
    if (!node.isLeader || node.isQuiescent || this.#prefers(node.id) || !this.#prefers(id)) return false;
    const probation = this.#currentProbation(id, now);
    if (probation.id !== id) return false;
    probation.heardAt = now;
    if (now - this.#transferredAt > FORGET_MS) this.#transfers = 0;
    if (now - probation.since < Math.min(PROBATION_MS * 2 ** this.#transfers, MAX_PROBATION_MS)) return false;
    this.#probation = undefined;
    if (!this.#isReady(probation) || this.#isRemote(id)) return false;
    this.#transfers++;
    this.#transferredAt = now;
    return node.transferLeadership(id, now).ok;
  }

  unreachable(id: number): void {
    if (this.#probation?.id === id) this.#probation = undefined;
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
