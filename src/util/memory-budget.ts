/**
 * One budget for the data that an isolate holds: request bodies, pages and events in flight, and caches.
 *
 * It does not cover the outbox during a state transfer, a conversion webhook's copies for each watch, or the last batch for a
 * stalled WebSocket client. It also leaves out the watches that wait to open, whose number is bounded.
 */
import { MemoryShare } from './memory-share.ts';
import { settledElsewhere } from './settled-elsewhere.ts';

/**
 * How full the budget may be for each kind of work. An upload becomes a request, a request waits for pages, work on a page
 * for point reads, and those for a replica, which may share the isolate, so each kind leaves room for those it depends on.
 * Visits of Ingresses never queue, and have their own kind so that they do not count as running requests.
 * Never queue for a kind while holding memory of that kind.
 */
const CEILINGS = { storage: 1, read: 0.85, page: 0.8, request: 0.6, visit: 0.5, upload: 0.4 } as const;
export type WorkKind = keyof typeof CEILINGS;
const KINDS = Object.keys(CEILINGS) as WorkKind[];

/** Reservations up to this share of the budget pass the queue and may fill it to `SMALL_CEILING`. */
const SMALL_SHARE = 1 / 256;
const SMALL_CEILING = 0.9;
/** A tenant that holds this much of a kind's ceiling waits for its own work. Small reservations may go twice as far. */
const TENANT_SHARE = 1 / 4;
/** Caches use what work leaves free, between these shares of the budget. Costly ones may have `extra` besides. */
const CACHE_SHARE = { least: 1 / 12, most: 1 / 2, extra: 1 / 6 };
/** Up to this share of the budget, costly caches are evicted only when the others are down to their least. */
const COSTLY_SHARE = 5 / 12;
const MAX_QUEUED = 1_000;
const WAIT_MS = 30_000;
const POLL_MS = 250;
const STALL_MS = 2_000;
/** The runtime cancels requests without running `finally`. Their memory stops counting after this time without a resize. */
const LEASE_MS = 90_000;
/** The lease of a queued request until it resumes, which a cancelled one never does. */
const CLAIM_MS = 2_000;

export class MemoryExhaustedError extends Error {
  constructor() {
    super('the memory budget of the server is exhausted');
  }
}

export interface Reservation {
  readonly bytes: number;
  /** Sets the size without waiting, even beyond the budget, and renews the lease. No effect after `release`. */
  resize(bytes: number): void;
  /** Idempotent. */
  release(): void;
  /**
   * Marks a wait for the client, which the returned function ends. If it lasts `graceMs` and other work needs the memory,
   * the size becomes 0 and `reclaim` must drop the data. It may run in another request, so it must do no I/O.
   */
  stalled(reclaim: () => void, graceMs?: number): () => void;
}

export interface ReserveOptions {
  /** Default: `request`. */
  kind?: WorkKind;
  waitMs?: number;
  /** Ends the wait, and identifies the {@link MemoryShare}. The caller releases a granted reservation. */
  signal?: AbortSignal | undefined;
}

export interface CacheAccount {
  /** Reports the size after a change. This or any other cache may be asked to evict before the call returns. */
  update(bytes: number): void;
}

/** Also the reservation itself: a getter for `bytes` would make each one slow to create. */
interface Entry extends Reservation {
  bytes: number;
  kind: WorkKind | undefined;
  share: MemoryShare | undefined;
  expires: number;
  stall: { until: number; reclaim: () => void } | undefined;
}

interface Waiter {
  bytes: number;
  share: MemoryShare | undefined;
  deadline: number;
  result: PromiseWithResolvers<Reservation>;
}

interface Cache {
  bytes: number;
  isCostly: boolean;
  /** Weak, so that the budget does not keep an evicted tenant or replica alive. */
  account: WeakRef<{ evictOldest: () => number }>;
}

export class MemoryBudget {
  readonly limit: number;
  readonly #entries = new Set<Entry>();
  readonly #active: Record<WorkKind, number> = { storage: 0, read: 0, page: 0, request: 0, visit: 0, upload: 0 };
  readonly #queues: Record<WorkKind, Set<Waiter>> = {
    storage: new Set(),
    read: new Set(),
    page: new Set(),
    request: new Set(),
    visit: new Set(),
    upload: new Set(),
  };
  /** Those that hold anything, least recently updated first. */
  readonly #caches = new Set<Cache>();
  readonly #waitsEnd = new WeakMap<AbortSignal, number>();
  #reserved = 0;
  #cached = 0;
  #costly = 0;
  #sweptAt = 0;
  #trimming = false;

  constructor(limit: number) {
    this.limit = limit;
  }

  get usage(): { reserved: number; cached: number; queued: number } {
    const queued = KINDS.reduce((sum, kind) => sum + this.#queues[kind].size, 0);
    return { reserved: this.#reserved, cached: this.#cached, queued };
  }

  /** Waits for memory in arrival order. Throws {@link MemoryExhaustedError} if the queue is full or the wait ends. */
  async reserve(
    bytes: number,
    { kind = 'request', waitMs = WAIT_MS, signal }: ReserveOptions = {},
  ): Promise<Reservation> {
    const immediate = this.tryReserve(bytes, kind, signal);
    if (immediate !== undefined) return immediate;
    const queue = this.#queues[kind];
    if (queue.size >= MAX_QUEUED || signal?.aborted) throw new MemoryExhaustedError();
    const waiter = {
      bytes,
      share: MemoryShare.of(signal),
      deadline: Math.min(Date.now() + waitMs, (signal && this.#waitsEnd.get(signal)) ?? Infinity),
      result: settledElsewhere<Reservation>(),
    };
    const leave = () => {
      this.#reject(queue, waiter);
      this.#grant();
    };
    const poll = () => {
      timer = setTimeout(poll, POLL_MS);
      this.#sweep();
    };
    let timer = setTimeout(poll, POLL_MS);
    queue.add(waiter);
    // Those ahead may only be waiting for their own tenant.
    this.#grant();
    signal?.addEventListener('abort', leave);
    try {
      const reservation = await waiter.result.promise;
      reservation.resize(bytes);
      return reservation;
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener('abort', leave);
    }
  }

  /** Ends each wait with this signal at most `ms` from now, until the returned function is called. */
  limitWaits(signal: AbortSignal, ms: number): () => void {
    this.#waitsEnd.set(signal, Date.now() + ms);
    return () => void this.#waitsEnd.delete(signal);
  }

  tryReserve(bytes: number, kind: WorkKind = 'request', signal?: AbortSignal): Reservation | undefined {
    const share = MemoryShare.of(signal);
    if (!this.#admits(bytes, kind, share)) {
      this.#sweep();
      if (!this.#admits(bytes, kind, share)) return undefined;
    }
    return this.#open(bytes, kind, LEASE_MS, share);
  }

  /** Counts memory that is already in use, so that caches and new work give way. */
  charge(bytes: number, kind?: WorkKind, signal?: AbortSignal): Reservation {
    return this.#open(bytes, kind, LEASE_MS, MemoryShare.of(signal));
  }

  /** Whether a running request that holds `held` bytes may have `bytes` instead. It passes the queue, which waits for it. */
  canGrow(held: number, bytes: number): boolean {
    const isAlone = this.#active.request - held <= this.limit * SMALL_SHARE * 4;
    return isAlone || this.#reserved - held + bytes <= this.limit * CEILINGS.page;
  }

  /**
   * Registers a cache. `evictOldest` drops at least one entry and returns the bytes that remain; it must do no I/O.
   * `isCostly`: a miss takes seconds, so traffic through other caches should not displace it.
   */
  cache(evictOldest: () => number, isCostly = false): CacheAccount {
    const account = {
      evictOldest,
      update: (bytes: number): void => {
        if (!this.#trimming) this.#caches.delete(cache);
        this.#setCached(cache, bytes);
        this.#trimCaches();
      },
    };
    const cache: Cache = { bytes: 0, isCostly, account: new WeakRef(account) };
    return account;
  }

  #exceedsShare(bytes: number, kind: WorkKind, share: MemoryShare | undefined): boolean {
    const isSmall = bytes <= this.limit * SMALL_SHARE;
    return (
      share !== undefined && share.held(kind, isSmall) >= this.limit * CEILINGS[kind] * TENANT_SHARE * (isSmall ? 2 : 1)
    );
  }

  #admits(bytes: number, kind: WorkKind, share: MemoryShare | undefined): boolean {
    if (this.#exceedsShare(bytes, kind, share)) return false;
    if (bytes <= this.limit * SMALL_SHARE && this.#reserved + bytes <= this.limit * SMALL_CEILING) return true;
    return this.#queues[kind].size === 0 && this.#fits(bytes, kind);
  }

  /** One large reservation of each kind always runs, whatever its size. */
  #fits(bytes: number, kind: WorkKind): boolean {
    return this.#active[kind] <= this.limit * SMALL_SHARE * 4 || this.#reserved + bytes <= this.limit * CEILINGS[kind];
  }

  #open(bytes: number, kind: WorkKind | undefined, leaseMs: number, share?: MemoryShare): Reservation {
    const now = Date.now();
    let released = false;
    const resize = (size: number) => {
      if (released) return;
      const shrinks = size < entry.bytes;
      entry.expires = Date.now() + LEASE_MS;
      this.#setReserved(entry, size);
      if (shrinks) this.#grant();
    };
    const entry: Entry = {
      bytes: 0,
      kind,
      share,
      expires: now + leaseMs,
      stall: undefined,
      resize,
      release: () => {
        resize(0);
        released = true;
      },
      stalled: (reclaim, graceMs = STALL_MS) => {
        entry.stall = { until: Date.now() + graceMs, reclaim };
        return () => {
          entry.stall = undefined;
          entry.expires = Date.now() + LEASE_MS;
        };
      },
    };
    this.#setReserved(entry, bytes);
    if (Math.abs(now - this.#sweptAt) > LEASE_MS) this.#sweep(false);
    return entry;
  }

  #setReserved(entry: Entry, bytes: number): void {
    const growth = bytes - entry.bytes;
    this.#reserved += growth;
    if (entry.kind !== undefined) {
      this.#active[entry.kind] += growth;
      entry.share?.add(entry.kind, growth);
    }
    entry.bytes = bytes;
    if (bytes > 0) this.#entries.add(entry);
    else this.#entries.delete(entry);
    if (growth > 0) this.#trimCaches();
  }

  #grant(): void {
    for (const kind of KINDS) {
      const queue = this.#queues[kind];
      for (const waiter of queue) {
        if (this.#exceedsShare(waiter.bytes, kind, waiter.share)) continue;
        if (!this.#fits(waiter.bytes, kind)) break;
        queue.delete(waiter);
        waiter.result.resolve(this.#open(waiter.bytes, kind, CLAIM_MS, waiter.share));
      }
    }
  }

  #reject(queue: Set<Waiter>, waiter: Waiter): void {
    if (queue.delete(waiter)) waiter.result.reject(new MemoryExhaustedError());
  }

  /** Drops expired reservations and waiters, and under pressure the stalled reservations. */
  #sweep(pressure = true): void {
    const now = Date.now();
    if (Math.abs(now - this.#sweptAt) < POLL_MS / 2) return;
    // Queued work sweeps at every poll. A longer gap means that the isolate was busy, so no client could read.
    const busyMs = this.usage.queued > 0 ? Math.max(0, now - this.#sweptAt - POLL_MS) : 0;
    this.#sweptAt = now;
    for (const entry of this.#entries) {
      const { stall } = entry;
      if (stall !== undefined) stall.until += busyMs;
      if (now < (stall !== undefined && pressure ? stall.until : entry.expires)) continue;
      entry.stall = undefined;
      this.#setReserved(entry, 0);
      stall?.reclaim();
    }
    for (const queue of Object.values(this.#queues))
      for (const waiter of queue) if (now >= waiter.deadline) this.#reject(queue, waiter);
    this.#grant();
  }

  #setCached(cache: Cache, bytes: number): void {
    this.#cached += bytes - cache.bytes;
    if (cache.isCostly) this.#costly += bytes - cache.bytes;
    cache.bytes = bytes;
    if (bytes > 0) this.#caches.add(cache);
    else this.#caches.delete(cache);
  }

  get #hasTooManyCached(): boolean {
    const most = this.limit * CACHE_SHARE.most + Math.min(this.#costly, this.limit * CACHE_SHARE.extra);
    return this.#cached > Math.max(Math.min(this.limit - this.#reserved, most), this.limit * CACHE_SHARE.least);
  }

  #trimCaches(): void {
    if (this.#trimming || !this.#hasTooManyCached) return;
    this.#trimming = true;
    try {
      if (this.#costly > 0) this.#spareCostly();
      this.#evict(() => true);
    } finally {
      this.#trimming = false;
    }
  }

  #spareCostly(): void {
    for (const cache of this.#caches)
      if (cache.isCostly && cache.account.deref() === undefined) this.#setCached(cache, 0);
    this.#evict(({ isCostly }) =>
      isCostly
        ? this.#costly > this.limit * COSTLY_SHARE
        : this.#cached - this.#costly > this.limit * CACHE_SHARE.least,
    );
    this.#evict(({ isCostly }) => isCostly);
  }

  #evict(isEligible: (cache: Cache) => boolean): void {
    for (const cache of this.#caches) {
      if (!this.#hasTooManyCached) return;
      const mustShrink = (): boolean => this.#hasTooManyCached && cache.bytes > 0 && isEligible(cache);
      for (let before = Infinity; mustShrink() && cache.bytes < before;) {
        before = cache.bytes;
        this.#setCached(cache, cache.account.deref()?.evictOldest() ?? 0);
      }
    }
  }
}

/** Code and API tables take about 30 MB more. The rest of an isolate's 128 MB is left for garbage. */
export const isolateMemory: MemoryBudget = new MemoryBudget(48 << 20);
