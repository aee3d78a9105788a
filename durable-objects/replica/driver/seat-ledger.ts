import type { SeatRequest } from '../../../src/protocol/seats.ts';

/** How long a claim stands; isolates under load renew theirs several times meanwhile. */
const STANDS_MS = 1_000;

/**
 * Shares the seats of priority levels out among the isolates that are under load, so that together they take no more than
 * there are. Kept in the leader's memory only: after a change of leaders the next claims build it anew.
 */
export class SeatLedger {
  readonly #now: () => number;
  readonly #claims = new Map<string, { until: number; wanted: ReadonlyMap<string, number> }>();

  /** `now` in ms. */
  constructor(now: () => number) {
    this.#now = now;
  }

  /** Takes in an isolate's claims; gives the seats that it has of each level from now on. */
  claim({ isolate, claims }: SeatRequest): number[] {
    const now = this.#now();
    for (const [other, { until }] of this.#claims) if (until <= now) this.#claims.delete(other);
    this.#claims.delete(isolate);
    const others = [...this.#claims.values()];
    const wanted = new Map(claims.map((claim) => [claim.level, claim.wanted]));
    this.#claims.set(isolate, { until: now + STANDS_MS, wanted });
    return claims.map(({ level, seats, wanted }) =>
      shareOf(
        seats,
        wanted,
        others.map((other) => other.wanted.get(level) ?? 0),
      ),
    );
  }
}

/**
 * What one claimant gets of `seats` (max-min fair): all that it wants, unless that is more than an equal part of what those
 * who want less leave over. Seats that nobody wants are split evenly. The parts of all never add up to more than `seats`.
 */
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
