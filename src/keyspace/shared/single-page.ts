/** Reads for callers that keep their own cursor, and hold no memory between two pages. */
import type { Keyspace, ListPage, ListRequest } from '../../protocol/storage/keyspace.ts';
import { pagesOf } from './pages.ts';

/** A range of the current state, as a quorum confirms it. */
export type Query = Pick<ListRequest, 'prefix' | 'after' | 'selector' | 'term' | 'keysOnly' | 'maxBytes' | 'since'>;

/** Visits one page under the memory budget. Returns the key after which the next page starts, if there is one. */
export async function visitPage(
  keyspace: Pick<Keyspace, 'list'>,
  query: Query,
  visit: (
    records: ListPage['records'],
    page: Pick<ListPage, 'revision' | 'removed'>,
    next: string | undefined,
  ) => unknown,
  signal?: AbortSignal,
): Promise<string | undefined> {
  let next: string | undefined;
  // Presenting the page as the last one prevents a read ahead.
  const list = async (request: ListRequest): Promise<ListPage> => {
    const page = await keyspace.list(request);
    next = page.more ? page.records.at(-1)?.key : undefined;
    return { ...page, more: false };
  };
  const request: ListRequest = { ...query, limit: 0, consistency: { type: 'linearizable' } };
  for await (const page of pagesOf({ list }, request, { signal })) await visit(page.records, page, next);
  return next;
}

/** Whether nothing matches. Bounded by bytes, because a limit makes the replica count the rest. */
export async function isEmpty(keyspace: Pick<Keyspace, 'list'>, query: Query): Promise<boolean> {
  const consistency = { type: 'linearizable' } as const;
  return (await keyspace.list({ ...query, limit: 0, maxBytes: 1, keysOnly: true, consistency })).records.length === 0;
}
