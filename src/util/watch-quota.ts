/** The part of an isolate's memory budget that open watches take while idle, in the Worker and in replicas. */
import { LRUCache } from 'lru-cache';
import { type Account, FairShares } from './fair-shares.ts';
import { isolateMemory, type MemoryBudget, type Reservation } from './memory-budget.ts';

/** Watches last long, so they must leave room for requests. */
const SHARE = 0.75;
/** Cancelled requests and evicted objects release nothing. Their memory stops counting after this time. */
const LEASE_MS = 150_000;

interface WatchClient {
  tenant: string;
  account: Account;
}

/** Identifies a holder without keeping it alive. */
export class WatchLease {
  bytes = 0;
  renewedAt = 0;
  readonly owner: string;

  /** A second name under which it is counted, with the leases of other owners. */
  readonly group: string | undefined;

  /** Set on a client's watch, which others can preempt. */
  readonly client: WatchClient | undefined;

  isPreempted = false;
  /** Runs in another request, so it must do no I/O. */
  onPreempted: (() => void) | undefined;

  constructor(owner = '', group?: string, client?: WatchClient) {
    this.client = client;
    this.owner = owner;
    this.group = group;
  }
}

type LeaseNames = [owner: string, group: string, client: WatchClient];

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
  /** By `count/OWNER` and `bytes/TENANT`. */
  readonly #shares = new Map<string, FairShares<WatchLease>>();
  readonly #names = new LRUCache<string, LeaseNames>({ max: 128 });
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

  /** A client's leases share their names, because thousands can be open. */
  leaseFor(...names: LeaseNames): WatchLease {
    const key = JSON.stringify(names);
    if (!this.#names.has(key)) this.#names.set(key, names);
    return new WatchLease(...this.#names.get(key)!);
  }

  heldBy(owner: string): Readonly<Held> {
    this.#expire();
    return this.#owners.get(owner) ?? { count: 0, bytes: 0 };
  }

  /** A tenant that has `heldBytes` must leave half as much free, so alone it gets two thirds of the quota. */
  admits(bytes: number, heldBytes = 0): boolean {
    this.#expire();
    return this.#bytes + bytes + heldBytes / 2 <= this.#limit;
  }

  /** Ends a watch of a client that holds more than that of `lease`. Returns the bytes that this frees, 0 if there is none. */
  preemptFor({ owner, client }: WatchLease, bytes: number, lacking: keyof Held): number {
    if (client === undefined) return 0;
    const victim =
      lacking === 'count'
        ? this.#shares.get(`count/${owner}`)?.victimFor(client.account, 1)
        : this.#shares.get(`bytes/${client.tenant}`)?.victimFor(client.account, 2 * bytes);
    if (victim === undefined) return 0;
    const freed = victim.bytes;
    this.renew(victim, 0);
    victim.isPreempted = true;
    victim.onPreempted?.();
    return freed;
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

  #share(name: string, account: Account, lease: WatchLease, amount: number): void {
    const shares = this.#shares.get(name) ?? new FairShares<WatchLease>();
    shares.add(account, amount);
    if (amount > 0) shares.addItem(account, lease);
    else shares.removeItem(account, lease);
    if (shares.total > 0) this.#shares.set(name, shares);
    else this.#shares.delete(name);
  }

  #count(lease: WatchLease, sign: 1 | -1): void {
    const { owner, group, bytes, client } = lease;
    if (client !== undefined) {
      this.#share(`count/${owner}`, client.account, lease, sign);
      this.#share(`bytes/${client.tenant}`, client.account, lease, sign * bytes);
    }
    this.#bytes += sign * bytes;
    for (const name of group === undefined ? [owner] : [owner, group]) {
      const held = this.#owners.get(name) ?? { count: 0, bytes: 0 };
      if (held.count + sign === 0) this.#owners.delete(name);
      else this.#owners.set(name, { count: held.count + sign, bytes: held.bytes + sign * bytes });
    }
  }
}

export const watchQuota: WatchQuota = new WatchQuota(isolateMemory);
