/** Seats that a tenant gets however busy the others are. */
const GUARANTEED = 4;

/** Requests in progress, queued ones included. A tenant holds at most as many seats as remain free. */
export class SharedSeats {
  readonly #held = new Map<string, number>();
  #free: number;

  constructor(total: number) {
    this.#free = total;
  }

  take(owner: string): boolean {
    const held = this.#held.get(owner) ?? 0;
    if (held >= Math.max(GUARANTEED, this.#free)) return false;
    this.#held.set(owner, held + 1);
    this.#free--;
    return true;
  }

  release(owner: string): void {
    const held = this.#held.get(owner) ?? 0;
    if (held > 1) this.#held.set(owner, held - 1);
    else this.#held.delete(owner);
    this.#free++;
  }
}

/** Fewer than a queue of the memory budget holds, so that tenants cannot fill one. */
export const isolateSeats: SharedSeats = new SharedSeats(800);
