import type { EncodedResponse, ListPage } from '../../protocol/storage/keyspace.ts';
import { BudgetedCache } from '../../util/budgeted-cache.ts';
import { pageMemory } from '../shared/pages.ts';

/** A body counts twice, because its gzip may be added later. */
function sizeOf(page: ListPage, key: string): number {
  const bodies = [...(page.responses?.values() ?? [])];
  return bodies.reduce((sum, { body }) => sum + 2 * body.length, pageMemory(page) + key.length);
}

/**
 * The last page read for each list request, with its encoded responses. A page is reused only after the shard has
 * reported it unchanged, so the cache saves transfer and encoding but never serves stale data.
 */
export class KnownPages extends BudgetedCache<string, ListPage> {
  constructor(limit: number) {
    super(limit, sizeOf);
  }

  /** An empty `ListPage.responses` whose entries count toward the size of the page under `key`. */
  responsesFor(key: string): Map<string, EncodedResponse> {
    return new ObservedMap(() => {
      const page = this.get(key);
      if (page !== undefined) this.set(key, page);
    });
  }
}

class ObservedMap<K, V> extends Map<K, V> {
  readonly #changed: () => void;

  constructor(changed: () => void) {
    super();
    this.#changed = changed;
  }

  override set(key: K, value: V): this {
    super.set(key, value);
    this.#changed();
    return this;
  }
}
