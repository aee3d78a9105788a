import type { ListPage, ListRequest } from '../../protocol/storage/keyspace.ts';
import type { ListResponse } from '../../protocol/wire/messages.ts';

/** Reads one page. A replica interrupts a long scan that has found nothing yet; it continues at the same revision. */
export async function resumedPage(
  request: ListRequest,
  read: (request: ListRequest) => Promise<ListResponse>,
): Promise<ListPage> {
  let page = await read(request);
  while (page.resumeAfter !== undefined) {
    const consistency = { type: 'exact', revision: page.revision, nearby: true } as const;
    page = await read({ ...request, known: 0, after: page.resumeAfter, consistency });
  }
  return page;
}
