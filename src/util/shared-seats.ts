import { type Account, FairShares } from './fair-shares.ts';

/** For the other clients of a holder whose seats are all taken. */
const RESERVE = 128;
/** Seats that a tenant gets however busy the others are. */
const GUARANTEED = 4;
/** The most that a group takes from the others. */
const GROUP_SHARE = 3 / 4;

function add(counts: Map<string, number>, key: string, change: number): void {
  const count = (counts.get(key) ?? 0) + change;
  if (count > 0) counts.set(key, count);
  else counts.delete(key);
}

/**
 * Requests in progress, queued ones included. A holder has at most as many seats as remain free, and its group three times
 * as many, so more holders give a group no more than their guaranteed seats, and never more than the total.
 */
export class SharedSeats {
  readonly #held = new Map<string, number>();
  readonly #groups = new Map<string, number>();
  readonly #clients = new Map<string, { common: FairShares; reserve: FairShares }>();
  readonly #total: number;
  readonly #groupMost: number;
  readonly #reserve: number;
  #free: number;

  constructor(total: number, reserve: number = RESERVE) {
    this.#reserve = reserve;
    this.#total = total;
    this.#free = total;
    this.#groupMost = total * GROUP_SHARE;
  }

  /** Takes a seat for one of the holder's clients, and returns the function that releases it. */
  takeFor(account: Account, holder: string, group: string): (() => void) | undefined {
    const clients = this.#clients.get(holder) ?? { common: new FairShares(), reserve: new FairShares() };
    const { common, reserve } = clients;
    const from = (shares: FairShares, name: string): (() => void) | undefined => {
      if (!this.take(name, group)) return undefined;
      this.#clients.set(holder, clients);
      shares.add(account, 1);
      return () => {
        this.release(name, group);
        shares.add(account, -1);
        if (common.total + reserve.total === 0) this.#clients.delete(holder);
      };
    };
    const release = from(common, holder);
    if (release || !common.isBelowShare(account, 1) || !reserve.fitsReserve(account, 1, this.#reserve)) return release;
    return from(reserve, `reserve/${account[0]}/${holder}`);
  }

  take(holder: string, group: string = holder): boolean {
    const [held, ofGroup] = [this.#held.get(holder) ?? 0, this.#groups.get(group) ?? 0];
    const hasRoom = held < this.#free && ofGroup * (1 - GROUP_SHARE) < this.#free * GROUP_SHARE;
    if ((held >= GUARANTEED && !hasRoom) || ofGroup >= this.#total) return false;
    add(this.#held, holder, 1);
    add(this.#groups, group, 1);
    if (ofGroup < this.#groupMost) this.#free--;
    return true;
  }

  release(holder: string, group: string = holder): void {
    add(this.#held, holder, -1);
    add(this.#groups, group, -1);
    if ((this.#groups.get(group) ?? 0) < this.#groupMost) this.#free++;
  }
}
