/** Finds what the head of a list must state before its items are read: where a limit ends it, and their length in protobuf. */

import { KEY_PAGE_BYTES, pagesOf, requestAfter, yieldToOthers } from '../../../keyspace/shared/pages.ts';
import type { RecordCursor } from '../../../keyspace/shared/record-cursor.ts';
import type { ListMetadata } from '../../../machinery/codec/stored.ts';
import type { ListPage, ListRequest } from '../../../protocol/storage/keyspace.ts';
import type { RequestContext } from '../../context/context.ts';
import { encodeContinue } from '../../request/continue.ts';
import type { ListEncoding } from './encoding.ts';

/** The metadata of a list that ends with this page. */
export function metadataOf({ prefix, selector }: ListRequest, page: ListPage, tenant: string): ListMetadata {
  const { revision, remaining } = page;
  const last = page.records.at(-1);
  if (!page.more || last === undefined) return { resourceVersion: String(revision) };
  return {
    resourceVersion: String(revision),
    continue: encodeContinue(prefix, { revision, after: last.key }, tenant),
    ...(selector === undefined && remaining !== undefined && { remainingItemCount: remaining }),
  };
}

/** Reads only keys and stored sizes as far as those suffice, and from there on encodes the items to measure them. */
export class ListSurvey {
  metadata: ListMetadata = {};
  /** Undefined if the encoding does not need it. */
  itemBytes: number | undefined;
  readonly #encoding: ListEncoding;
  readonly #tenant: string;
  /** For the records that are not counted yet. */
  #rest: ListRequest | undefined;
  #needsValues = false;

  constructor(request: ListRequest, encoding: ListEncoding, tenant: string) {
    this.#tenant = tenant;
    this.#rest = request;
    this.#encoding = encoding;
    this.itemBytes = encoding.storedLength && 0;
  }

  /** `cursor` is at the start of the list, and stays there. No page is kept in a variable, where it would outlive its turn. */
  async run({ keyspace, request }: RequestContext, cursor: RecordCursor): Promise<void> {
    await cursor.page().then((page) => this.#addValues(page));
    const withTags = this.itemBytes !== undefined;
    if (!withTags && this.#rest?.limit === 0) return;
    // The cursor's reservation covers these pages.
    while (this.#rest !== undefined && !this.#needsValues) {
      const keys = keyspace.list({ ...this.#rest, keysOnly: true, withTags, maxBytes: KEY_PAGE_BYTES });
      await Promise.all([keys.then((page) => this.#addKeys(page)), yieldToOthers()]);
    }
    if (this.#rest === undefined) return;
    cursor.suspend();
    for await (const page of pagesOf(keyspace, this.#rest, { signal: request.signal })) this.#addValues(page);
  }

  #addKeys(page: ListPage): void {
    const bytes = this.#storedLength(page);
    if (bytes !== undefined) this.#add(page, bytes);
  }

  #addValues(page: ListPage): void {
    this.#add(page, this.#storedLength(page) ?? this.#encoding.items(page.records, true).length);
  }

  #storedLength({ records }: ListPage): number | undefined {
    const { storedLength } = this.#encoding;
    const lengths = storedLength === undefined ? [] : records.map(storedLength);
    if (lengths.every((length) => length !== undefined)) return lengths.reduce((sum, length) => sum + length, 0);
    this.#needsValues = true;
    return undefined;
  }

  #add(page: ListPage, bytes: number): void {
    const request = this.#rest!;
    this.#rest = requestAfter(request, page);
    this.metadata = metadataOf(request, { ...page, more: page.more && this.#rest === undefined }, this.#tenant);
    if (this.itemBytes !== undefined) this.itemBytes += bytes;
  }
}
