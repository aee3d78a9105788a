/** The views of one cluster: in the isolate's memory budget, and the large ones also in storage. */

import { logLimited, logPlatformError } from '../../protocol/platform-errors.ts';
import { BudgetedCache } from '../../util/budgeted-cache.ts';
import type { MemoryBudget } from '../../util/memory-budget.ts';
import type { StepMeter } from './step-meter.ts';
import type { Snapshot } from './view-snapshot.ts';
import type { ViewStore } from './view-store.ts';

const MAX_BYTES = 16 << 20;
/** A smaller view is read again in about one page. */
const MIN_STORED_ENTRIES = 256;
/** Bounds the index of the store. A selector can be much longer. */
const MAX_STORED_NAME = 16 << 10;
/** A copy is replaced once catching up with it would read this share of the records. That takes as long as a save. */
const OUTDATED_SHARE = 1 / 32;
const STEPS_PER_STORED_ENTRY = 500;

export interface CachedView<T> extends Snapshot<T> {
  version: string;
  /** The changes that the stored copy lacks. */
  unsaved: number;
}

export class ViewCache {
  readonly #views: BudgetedCache<string, CachedView<unknown>>;
  readonly #store: ViewStore | undefined;
  readonly #scope: string;

  /** Stored views are valid within one `scope`. */
  constructor(budget?: MemoryBudget, store?: ViewStore, scope = '') {
    const sizeOf = (view: CachedView<unknown>, id: string): number =>
      id.length + view.version.length + view.summaries.bytes;
    this.#views = new BudgetedCache(MAX_BYTES, sizeOf, budget);
    [this.#store, this.#scope] = [store, scope];
  }

  async get(id: string, version: string, meter: StepMeter): Promise<CachedView<unknown> | undefined> {
    const cached = this.#views.get(id);
    if (cached?.version === version) return cached;
    const stored = await this.#store?.load(id, this.#scope + version, (entries) =>
      meter.spend(entries * STEPS_PER_STORED_ENTRY),
    );
    return stored && { ...stored, version, unsaved: 0 };
  }

  /** Keeps the view, unless there is a newer one. */
  async offer(id: string, view: CachedView<unknown>, meter: StepMeter): Promise<void> {
    const [cached, { all, bytes }] = [this.#views.get(id), view.summaries];
    if (cached?.version === view.version && cached.revision > view.revision) return;
    const isStorable = all.length >= MIN_STORED_ENTRIES && id.length + view.version.length < MAX_STORED_NAME;
    const saves = isStorable && view.unsaved >= Math.max(MIN_STORED_ENTRIES, all.length * OUTDATED_SHARE);
    this.#views.set(id, saves ? { ...view, unsaved: 0 } : view);
    if (this.#views.get(id) === undefined)
      logLimited(
        'controller cache',
        `${all.length} objects (${bytes} bytes) do not fit in memory, so each run loads them again: ${id}`,
        'warn',
      );
    if (!saves) return;
    await meter.spend(all.length * STEPS_PER_STORED_ENTRY);
    await this.#store
      ?.save(id, this.#scope + view.version, view)
      .catch((error) => logPlatformError('storing a view', error));
  }
}
