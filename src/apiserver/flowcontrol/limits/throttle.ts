import { type Account, FairShares, RecentShares } from '../../../util/fair-shares.ts';

/** Requests of an idle cluster that run without spacing: at most this many, and one second's. */
const BURST = 10;
/** This much of the rate is accepted at once, the burst included. */
const WINDOW_MS = 1_500;
const MAX_CHARGE_MS = 250;
/** Bounds how long a cluster is rejected after a burst of large transfers. */
const MAX_DEBT_MS = 5_000;
/** A smaller step back of the clock only makes requests wait that much longer, which fits in any window. */
const MAX_STEP_BACK_MS = 250;
const BYTES_PER_REQUEST = 64 << 10;
const HALF_LIFE_MS = 5_000;
/** A client below its share may wait for the debt of the others, and for a window of its own. */
const MAX_WAIT_MS = MAX_DEBT_MS + WINDOW_MS;
/** The fewest requests that may wait so long. */
const MIN_RESERVE = 64;

export interface Ticket {
  readonly account: Account;
  readonly arrivedAt: number;
  /** Undefined if the request is rejected. While it waits, another request can take its time and so change this. */
  startsAt: number | undefined;
}

/**
 * A rate limit that spaces requests evenly, so that other tenants' requests run between them. A client below its share takes
 * the time of a waiting request, which queues again. Each time is used once, so the total stays the same. Times are in ms.
 */
export class Throttle {
  readonly #shares = new RecentShares<Ticket>(HALF_LIFE_MS);
  /** By start time, earliest first. */
  readonly #waiting = new Map<number, Ticket>();
  /** The start times beyond the window, and who opened each. It stays charged if another request takes it. */
  readonly #reserve = { shares: new FairShares(), times: new Map<number, Account>() };
  #now = Number.NEGATIVE_INFINITY;
  readonly #intervalMs: number;
  readonly #burstMs: number;
  #nextAt = Number.NEGATIVE_INFINITY;

  constructor(requestsPerSecond: number) {
    this.#intervalMs = 1_000 / requestsPerSecond;
    this.#burstMs = Math.min(BURST, requestsPerSecond) * this.#intervalMs;
  }

  reserve(account: Account, now: number): Ticket {
    this.#advance(now);
    const ticket: Ticket = { account, arrivedAt: now, startsAt: undefined };
    this.#shares.add(account, 1);
    // Each victim holds more than the one before, so this ends.
    for (let next: Ticket | undefined = ticket; next !== undefined;) next = this.#schedule(next, now);
    return ticket;
  }

  /** Counts a transfer as further requests. One alone never causes a rejection. */
  charge(account: Account, bytes: number, now: number): void {
    const cost = Math.min(Math.floor(bytes / BYTES_PER_REQUEST) * this.#intervalMs, MAX_CHARGE_MS);
    if (!(cost > 0)) return;
    this.#advance(now);
    this.#nextAt = Math.max(this.#nextAt, Math.min(this.#earliest(now) + cost, now + MAX_DEBT_MS));
    this.#shares.add(account, cost / this.#intervalMs);
  }

  /** Returns the ticket that lost its time, if any. */
  #schedule(ticket: Ticket, now: number): Ticket | undefined {
    const { account, arrivedAt } = ticket;
    const victim = this.#shares.victimFor(account, 1);
    const at = victim?.startsAt ?? this.#earliest(now);
    const hasPlace = victim !== undefined || at - now <= WINDOW_MS - this.#burstMs;
    if (at - arrivedAt > MAX_WAIT_MS || !(hasPlace || this.#takeReserve(account, at))) {
      this.#shares.add(account, -1);
      ticket.startsAt = undefined;
      return undefined;
    }
    if (victim === undefined) this.#nextAt = at + this.#intervalMs;
    else this.#shares.removeItem(victim.account, victim);
    ticket.startsAt = Math.max(at, now);
    if (at - now >= 1) {
      this.#waiting.set(at, ticket);
      this.#shares.addItem(account, ticket);
    }
    return victim;
  }

  #takeReserve(account: Account, at: number): boolean {
    const { shares, times } = this.#reserve;
    const size = Math.max(MIN_RESERVE, WINDOW_MS / this.#intervalMs);
    if (!this.#shares.isBelowShare(account, 1) || !shares.fitsReserve(account, 1, size)) return false;
    shares.add(account, 1);
    times.set(at, account);
    return true;
  }

  #advance(now: number): void {
    const hasSteppedBack = now < this.#now - MAX_STEP_BACK_MS;
    if (hasSteppedBack) this.#nextAt -= this.#now - now;
    this.#now = now;
    for (const [at, ticket] of this.#waiting) {
      if (at - now >= 1 && !hasSteppedBack) break;
      this.#waiting.delete(at);
      this.#shares.removeItem(ticket.account, ticket);
      const charged = this.#reserve.times.get(at);
      if (charged !== undefined) this.#reserve.shares.add(charged, -1);
      this.#reserve.times.delete(at);
    }
    this.#shares.advance(now);
  }

  #earliest(now: number): number {
    return Math.max(this.#nextAt, now - this.#burstMs + this.#intervalMs);
  }
}
