import type { EncodedResponse, ListPage } from '../../protocol/keyspace.ts';
import { BudgetedCache } from '../../util/budgeted-cache.ts';
import { pageMemory } from '../shared/pages.ts';

/** A body counts twice, because its gzip may be added later. */
function sizeOf(page: ListPage, key: string): number {
  const bodies = [...(page.answers?.values() ?? [])];
  return bodies.reduce((sum, { body }) => sum + 2 * body.length, pageMemory(page) + key.length);
}

/**
 * Pages of lists as they were read last, with the answers made of them, by what they were asked for. None is answered
 * without asking the shard whether it is the same still; that spares reading, moving and encoding it again.
 */
export class KnownPages extends BudgetedCache<string, ListPage> {
  constructor(limit: number) {
    super(limit, sizeOf);
  }

  /** An empty `ListPage.answers` whose entries count toward the size of the page under `key`. */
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
