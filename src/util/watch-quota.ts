/** The part of an isolate's memory budget that open watches take while idle, in the Worker and in replicas. */
import { isolateMemory, type MemoryBudget, type Reservation } from './memory-budget.ts';

/** Watches last long, so they must leave room for requests. */
const SHARE = 0.75;
/** Cancelled requests and evicted objects release nothing. Their memory stops counting after this time. */
const LEASE_MS = 150_000;

/** Identifies a holder without keeping it alive. */
export class WatchLease {
  bytes = 0;
  renewedAt = 0;
  readonly owner: string;

  /** A second name under which it is counted, with the leases of other owners. */
  readonly group: string | undefined;

  constructor(owner = '', group?: string) {
    this.owner = owner;
    this.group = group;
  }
}

interface Held {
  count: number;
  bytes: number;
}

export class WatchQuota {
  #limit: number;
  readonly #memory: Reservation;
  /** Least recently renewed first. */
  readonly #leases = new Set<WatchLease>();
  readonly #owners = new Map<string, Held>();
  #bytes = 0;

  constructor(budget: MemoryBudget) {
    this.#limit = budget.limit * SHARE;
    this.#memory = budget.charge(0);
  }

  /** For a runtime without a memory limit: admits any number of watches, and leaves the budget to other work. */
  disable(): void {
    this.#limit = Infinity;
    this.#memory.release();
  }

  heldBy(owner: string): Readonly<Held> {
    return this.#owners.get(owner) ?? { count: 0, bytes: 0 };
  }

  /** A tenant that has `heldBytes` must leave half as much free, so alone it gets two thirds of the quota. */
  admits(bytes: number, heldBytes = 0): boolean {
    this.#expire();
    return this.#bytes + bytes + heldBytes / 2 <= this.#limit;
  }

  /** Sets a holder's size, 0 to release it. Must be repeated every minute. */
  renew(lease: WatchLease, bytes: number): void {
    this.#drop(lease);
    lease.bytes = bytes;
    lease.renewedAt = Date.now();
    if (bytes > 0) {
      this.#leases.add(lease);
      this.#count(lease, 1);
    }
    this.#expire();
  }

  #expire(): void {
    for (const lease of this.#leases) {
      if (Math.abs(Date.now() - lease.renewedAt) < LEASE_MS) break;
      this.#drop(lease);
    }
    this.#memory.resize(this.#bytes);
  }

  #drop(lease: WatchLease): void {
    if (this.#leases.delete(lease)) this.#count(lease, -1);
  }

  #count({ owner, group, bytes }: WatchLease, sign: 1 | -1): void {
    this.#bytes += sign * bytes;
    for (const name of group === undefined ? [owner] : [owner, group]) {
      const held = this.heldBy(name);
      if (held.count + sign === 0) this.#owners.delete(name);
      else this.#owners.set(name, { count: held.count + sign, bytes: held.bytes + sign * bytes });
    }
  }
}

export const watchQuota: WatchQuota = new WatchQuota(isolateMemory);
