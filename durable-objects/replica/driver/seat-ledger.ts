import type { SeatRequest } from '../../../src/protocol/services/seats.ts';

/** How long a claim lasts. An isolate under load renews its claim several times within it. */
const CLAIM_MS = 1_000;

/**
 * Divides the seats of priority levels among the isolates under load, so that together they stay within each limit. It
 * lives in the leader's memory only: after a change of leader, the next claims rebuild it.
 */
export class SeatLedger {
  readonly #now: () => number;
  readonly #claims = new Map<string, { until: number; wanted: ReadonlyMap<string, number> }>();

  constructor(now: () => number) {
    this.#now = now;
  }

  /** Records an isolate's claims, and returns its seats for each level. */
  claim({ isolate, claims }: SeatRequest): number[] {
    const now = this.#now();
    for (const [other, { until }] of this.#claims) if (until <= now) this.#claims.delete(other);
    this.#claims.delete(isolate);
    const others = [...this.#claims.values()];
    const wanted = new Map(claims.map((claim) => [claim.level, claim.wanted]));
    this.#claims.set(isolate, { until: now + CLAIM_MS, wanted });
    return claims.map(({ level, seats, wanted }) =>
      shareOf(
        seats,
        wanted,
        others.map((other) => other.wanted.get(level) ?? 0),
      ),
    );
  }
}

/** One claimant's max-min fair share, plus an even part of the unwanted seats. All sum to at most `seats`. */
export function shareOf(seats: number, wanted: number, others: readonly number[]): number {
  let left = seats;
  let claimants = others.length + 1;
  for (const other of [...others, wanted].sort((a, b) => a - b)) {
    const equal = left / claimants;
    if (other > equal) return Math.floor(Math.min(wanted, equal));
    left -= other;
    claimants--;
  }
  return Math.floor(wanted + left / (others.length + 1));
}
