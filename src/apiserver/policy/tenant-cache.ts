import { LRUCache } from 'lru-cache';
import type { TenantUid } from '../../machinery/api/identity.ts';
import type { CacheAccount, MemoryBudget } from '../../util/memory-budget.ts';

const MAX_TENANTS = 128;
/** Requests hold on to an entry that is in use, so evicting it would free nothing and load a second copy. */
const IN_USE_MS = 60_000;
/** Beyond this share of the budget, active tenants are evicted too, except the last one used. */
const MAX_SHARE = 1 / 2;

/** One value per tenant, counted in the memory budget. Idle tenants give way; so do other caches, to active ones. */
export class TenantCache<V> {
  readonly #entries = new LRUCache<TenantUid, { value: V; bytes: number; usedAt: number }>({
    max: MAX_TENANTS,
    dispose: ({ value, bytes }, _tenant, reason) => {
      this.#bytes -= bytes;
      if (reason !== 'set') this.#release?.(value);
    },
  });
  readonly #account: CacheAccount;
  readonly #release: ((value: V) => void) | undefined;
  #bytes = 0;

  constructor(budget: MemoryBudget, release?: (value: V) => void) {
    this.#release = release;
    this.#account = budget.cache(() => {
      const [oldest] = this.#entries.rvalues();
      const full = this.#entries.size > 1 && this.#bytes > budget.limit * MAX_SHARE;
      if (full || (oldest && Date.now() - oldest.usedAt > IN_USE_MS)) this.#entries.pop();
      return this.#bytes;
    });
  }

  get(tenant: TenantUid): V | undefined {
    const entry = this.#entries.get(tenant);
    if (entry !== undefined) entry.usedAt = Date.now();
    return entry?.value;
  }

  /** Updates the size of a value, unless it has been evicted. */
  resize(tenant: TenantUid, value: V, bytes: number): void {
    const entry = this.#entries.peek(tenant);
    if (entry?.value === value && entry.bytes !== bytes) this.set(tenant, value, bytes);
  }

  set(tenant: TenantUid, value: V, bytes: number): void {
    this.#entries.set(tenant, { value, bytes, usedAt: Date.now() });
    this.#bytes += bytes;
    this.#account.update(this.#bytes);
  }

  delete(tenant: TenantUid): void {
    this.#entries.delete(tenant);
    this.#account.update(this.#bytes);
  }
}
