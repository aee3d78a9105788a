import type { Keyspace, ListPage, ListRequest, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { type PageOptions, type Pages, pagesOf, RESUME_WAIT_MS, requestAfter } from './pages.ts';

/**
 * A position in a list at one revision. It can release its page and read it again, so a stalled client pins no memory.
 */
export class RecordCursor {
  readonly passed = { objects: 0, bytes: 0 };
  readonly #keyspace: Pick<Keyspace, 'list'>;
  readonly #options: PageOptions;
  /** For the records from the position on; undefined at the end. */
  #request: ListRequest | undefined;
  #pages: Pages | undefined;
  #page: ListPage | undefined;
  /** The range of the page that {@link peek} returned. */
  #start = 0;
  #end = 0;

  constructor(keyspace: Pick<Keyspace, 'list'>, request: ListRequest, options: PageOptions) {
    this.#keyspace = keyspace;
    this.#request = request;
    this.#options = options;
  }

  /** The page that holds the position. The first call fixes the revision. Not to be called at the end. */
  async page(waitMs?: number): Promise<ListPage> {
    if (this.#page !== undefined) return this.#page;
    const request = this.#request!;
    this.#pages ??= pagesOf(this.#keyspace, request, { ...this.#options, waitMs });
    const page = (await this.#pages.next()).value!;
    this.#request = { ...request, consistency: { type: 'exact', revision: page.revision, nearby: true } };
    this.#page = page;
    this.#start = 0;
    return page;
  }

  /** The next records, up to `bytes` of values but at least one; none at the end. */
  async peek(bytes: number): Promise<StoredRecord[]> {
    if (this.#request === undefined) return [];
    const { records } = await this.page(RESUME_WAIT_MS);
    let left = bytes;
    for (this.#end = this.#start; this.#end < records.length; this.#end++) {
      left -= records[this.#end]!.value.length;
      if (left < 0 && this.#end > this.#start) break;
    }
    return records.slice(this.#start, this.#end);
  }

  /** Moves past the records of the last {@link peek}. */
  advance(): void {
    const page = this.#page!;
    const records = page.records.slice(this.#start, this.#end);
    const pageEnds = this.#end === page.records.length;
    this.passed.objects += records.length;
    for (const { value } of records) this.passed.bytes += value.length;
    this.#request = requestAfter(this.#request!, { ...page, records, more: page.more || !pageEnds });
    this.#start = this.#end;
    if (pageEnds) this.#page = undefined;
  }

  /** As `Reservation.stalled`. Reclaiming suspends the cursor. */
  stalled(reclaim: () => void, graceMs: number): () => void {
    const drop = () => {
      this.#drop();
      reclaim();
    };
    return this.#pages?.stalled(drop, graceMs) ?? (() => undefined);
  }

  /** Releases all memory. */
  suspend(): void {
    this.#pages?.close();
    this.#drop();
  }

  #drop(): void {
    this.#pages = undefined;
    this.#page = undefined;
  }
}
