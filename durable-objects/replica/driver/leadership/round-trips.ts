/** Longer samples are stalls or cold starts, not distance. */
const MAX_SAMPLE_MS = 1_000;
/** Assumed until the first response: a round trip between continents. */
const UNMEASURED_MS = 250;

/** All in milliseconds. */
export interface Timeouts {
  /** Raft's election timeout. */
  election: number;
  /** Between two pre-votes started for waiting requests. */
  preVote: number;
  /** How long a request waits for an election. Less than a Worker waits for its response. */
  leaderWait: number;
  /** For a proposal forwarded to the leader: one trip there and one quorum round. */
  forward: number;
  /** For the response to a Raft frame. */
  call: number;
}

/**
 * Smoothed round trips to the peers, their disk writes included. The timeouts follow the slowest member, because fixed
 * ones would cause needless elections between distant regions.
 */
export class RoundTrips {
  readonly #members: () => readonly number[];
  readonly #smoothed = new Map<number, number>();
  readonly #unreachable = new Set<number>();

  constructor(members: () => readonly number[]) {
    this.#members = members;
  }

  add(peer: number, ms: number): void {
    const sample = Math.min(Math.max(ms, 0), MAX_SAMPLE_MS);
    const before = this.#smoothed.get(peer) ?? sample;
    this.#smoothed.set(peer, before + (sample - before) / 4);
    this.#unreachable.delete(peer);
  }

  unreachable(peer: number): void {
    this.#unreachable.add(peer);
  }

  /** In whole milliseconds; undefined before the first sample. */
  to(peer: number): number | undefined {
    const ms = this.#smoothed.get(peer);
    return ms === undefined ? undefined : Math.round(ms);
  }

  /** The members whose last call succeeded. */
  list(): { id: number; ms: number }[] {
    const responding = this.#members().filter((id) => this.#smoothed.has(id) && !this.#unreachable.has(id));
    return responding.map((id) => ({ id, ms: this.to(id)! }));
  }

  /** Infinite unless a quorum is measured. */
  get quorumMs(): number {
    const nearest = this.list().sort((a, b) => a.ms - b.ms);
    return nearest[(this.#members().length >> 1) - 1]?.ms ?? Infinity;
  }

  /** By the slowest member, which any quorum may come to need. */
  get timeouts(): Timeouts {
    const slowest = this.#members().reduce((most, id) => Math.max(most, this.to(id) ?? -1), -1);
    const ms = slowest < 0 ? UNMEASURED_MS : slowest;
    return {
      election: Math.max(1_000, 4 * ms),
      preVote: Math.max(200, 2 * ms),
      leaderWait: Math.min(Math.max(600, 4 * ms), 1_500),
      forward: Math.max(500, 4 * ms),
      call: Math.max(2_000, 6 * ms),
    };
  }
}
