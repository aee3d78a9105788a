/** The views of one cluster: in the isolate's memory budget, and the large ones also in storage. */

import { logLimited, logPlatformError } from '../../protocol/platform-errors.ts';
import { BudgetedCache } from '../../util/budgeted-cache.ts';
import { sum } from '../../util/counts.ts';
import type { MemoryBudget } from '../../util/memory-budget.ts';
import type { StepMeter } from './step-meter.ts';
import type { Snapshot } from './view-snapshot.ts';
import type { ViewStore } from './view-store.ts';

const MAX_BYTES = 20 << 20;
/** Entries up to this size have a cache of their own, so that a pass over many of them does not displace the large ones. */
const SMALL_BYTES = 128 << 10;
const MAX_SMALL_BYTES = 12 << 20;
/** A smaller view is read again in about one page. */
const MIN_STORED_ENTRIES = 256;
/** Bounds the index of the store. A selector can be much longer. */
const MAX_STORED_NAME = 16 << 10;
/** A copy is replaced once catching up with it would read this share of the records. That takes as long as a save. */
const OUTDATED_SHARE = 1 / 32;
/** The share for a view that has stayed in memory since its last save, whose copy nobody has needed. */
const OUTDATED_SHARE_IN_MEMORY = 1 / 2;
/** No view's id begins with it. */
const STATE = 'state ';
const STEPS_PER_STORED_ENTRY = 500;

export interface CachedView<T> extends Snapshot<T> {
  version: string;
  /** The changes that the stored copy lacks. */
  unsaved: number;
  /** Whether it was saved since it came into memory. */
  wasSaved?: boolean | undefined;
}

/** What an item has derived from views. `bytes` estimates its heap, apart from the summaries that it points to. */
export interface DerivedState {
  readonly bytes: number;
}

interface CachedState {
  version: string;
  state: DerivedState;
  /** Of the views that it keeps alive, and that may be evicted before it. */
  heldBytes: number;
}

const sizeOf = (one: CachedView<unknown> | CachedState, id: string): number =>
  id.length + one.version.length + Math.ceil('state' in one ? one.state.bytes + one.heldBytes : one.summaries.bytes);

type Cached = CachedView<unknown> | CachedState;

class SplitCache {
  readonly #small: BudgetedCache<string, Cached>;
  readonly #large: BudgetedCache<string, Cached>;

  constructor(budget: MemoryBudget | undefined) {
    this.#small = new BudgetedCache(MAX_SMALL_BYTES, sizeOf, budget);
    this.#large = new BudgetedCache(MAX_BYTES, sizeOf, budget, true);
  }

  get(id: string): Cached | undefined {
    return this.#small.get(id) ?? this.#large.get(id);
  }

  set(id: string, value: Cached, isLarge = sizeOf(value, id) > SMALL_BYTES): void {
    this.delete(id);
    (isLarge ? this.#large : this.#small).set(id, value);
  }

  delete(id: string): void {
    this.#small.delete(id);
    this.#large.delete(id);
  }
}

export class ViewCache {
  readonly #views: SplitCache;
  readonly #store: ViewStore | undefined;
  readonly #scope: string;

  /** Stored views are valid within one `scope`. */
  constructor(budget?: MemoryBudget, store?: ViewStore, scope = '') {
    this.#views = new SplitCache(budget);
    [this.#store, this.#scope] = [store, scope];
  }

  async get(id: string, version: string, meter: StepMeter): Promise<CachedView<unknown> | undefined> {
    const cached = this.#viewOf(id);
    if (cached?.version === version) return cached;
    const stored = await this.#store?.load(id, this.#scope + version, (entries) =>
      meter.spend(entries * STEPS_PER_STORED_ENTRY),
    );
    return stored && { ...stored, version, unsaved: 0 };
  }

  /** Removes a state from the cache, so that only its taker can see it half updated. */
  takeState(id: string, version: string): DerivedState | undefined {
    const cached = this.#views.get(STATE + id) as CachedState | undefined;
    this.#views.delete(STATE + id);
    return cached?.version === version ? cached.state : undefined;
  }

  /** A state keeps the summaries of its `views` alive. So it is evicted before them, and not kept without them. */
  keepState(id: string, version: string, state: DerivedState, views: ReadonlySet<string>): void {
    const [key, cached] = [STATE + id, { version, state, heldBytes: 0 }];
    const sizes = [sizeOf(cached, key)];
    for (const name of views) {
      const view = this.#views.get(name);
      if (view === undefined) return;
      sizes.push(sizeOf(view, name));
    }
    const bytes = sum(sizes);
    if (bytes > MAX_BYTES) {
      logLimited(
        'controller cache',
        `${bytes} bytes do not fit in memory, so each run derives them again: ${id}`,
        'warn',
      );
      return;
    }
    const isLarge = sizes.some((size) => size > SMALL_BYTES);
    if (isLarge) cached.heldBytes = sum(sizes.slice(1).filter((size) => size <= SMALL_BYTES));
    this.#views.set(key, cached, isLarge);
    for (const name of views) if (this.#views.get(name) === undefined) this.#views.delete(key);
  }

  #viewOf(id: string): CachedView<unknown> | undefined {
    return this.#views.get(id) as CachedView<unknown> | undefined;
  }

  /** Keeps the view, unless there is a newer one. */
  async offer(id: string, view: CachedView<unknown>, meter: StepMeter): Promise<void> {
    const [cached, { records, bytes }] = [this.#viewOf(id), view.summaries];
    if (cached?.version === view.version && cached.revision > view.revision) return;
    const isStorable = records >= MIN_STORED_ENTRIES && id.length + view.version.length < MAX_STORED_NAME;
    const share = view.wasSaved ? OUTDATED_SHARE_IN_MEMORY : OUTDATED_SHARE;
    const saves = isStorable && view.unsaved >= Math.max(MIN_STORED_ENTRIES, records * share);
    this.#views.set(id, saves ? { ...view, unsaved: 0, wasSaved: true } : view);
    if (this.#views.get(id) === undefined)
      logLimited(
        'controller cache',
        `${records} objects (${bytes} bytes) do not fit in memory, so each run loads them again: ${id}`,
        'warn',
      );
    if (!saves) return;
    await meter.spend(records * STEPS_PER_STORED_ENTRY);
    await this.#store
      ?.save(id, this.#scope + view.version, view)
      .catch((error) => logPlatformError('storing a view', error));
  }
}
