import { pagesOf, requestAfter } from '../../../keyspace/shared/pages.ts';
import { visitPage } from '../../../keyspace/shared/single-page.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { expired, StatusError } from '../../../machinery/status/status.ts';
import {
  CompactedError,
  type ListRequest,
  type Revision,
  type StoredRecord,
} from '../../../protocol/storage/keyspace.ts';
import { readDeleteOptions } from '../../context/body.ts';
import type { RequestContext } from '../../context/context.ts';
import { type ListOptions, parseListOptions } from '../../request/list-options.ts';
import { withCustomFields } from '../custom-fields.ts';
import { listError, listRequestOf, respondList, respondPage } from '../list/list.ts';
import { formOf, presenterOf } from '../present.ts';
import { deleteCursorOf, respondWithCursor } from './cursor.ts';
import { deleteRecords } from './delete.ts';
import { warnOfOrphans } from './deletes.ts';
import { requireSafeDelete } from './unsafe.ts';

const NOT_LISTED =
  'The objects were deleted, unless this was a dry run, but cannot be listed: their history was compacted meanwhile.';

type Remove = (records: readonly StoredRecord[]) => Promise<void>;

/** DELETE of a collection. Responds with the list of what was there, as it was. */
export async function serveDeleteCollection(context: RequestContext, resource: Resource): Promise<Response> {
  const ctx = withCustomFields(context, resource);
  // Rejects an invalid response format before anything is deleted.
  presenterOf(ctx, resource, formOf(ctx, resource, true));
  const selection = parseListOptions(ctx.url.searchParams, resource);
  const options = await readDeleteOptions(ctx);
  requireSafeDelete(options);
  warnOfOrphans(ctx, resource, options);
  const request = listRequestOf(ctx, resource, selection);
  const confirmed = request.consistency.type === 'linearizable';
  const remove: Remove = (records) =>
    deleteRecords({ ctx, resource, options, deletion: 'collective' }, records, confirmed);
  const after = deleteCursorOf(ctx);
  if (after !== undefined) return respondWithCursor(await visitPage(ctx.keyspace, { ...request, after }, remove));
  return deleteSnapshot(ctx, resource, selection, remove);
}

/**
 * The status must be known before the body starts, and the body may not fit in memory. So everything is deleted first, and
 * then the same revision is read again from history.
 */
async function deleteSnapshot(
  ctx: RequestContext,
  resource: Resource,
  selection: ListOptions,
  remove: Remove,
): Promise<Response> {
  let rest: ListRequest | undefined = listRequestOf(ctx, resource, selection);
  let revision: Revision | undefined;
  try {
    for await (const page of pagesOf(ctx.keyspace, rest, { signal: ctx.request.signal })) {
      await remove(page.records);
      rest = requestAfter(rest!, page);
      if (rest === undefined && revision === undefined) return respondPage(ctx, resource, selection, page);
      revision = page.revision;
    }
  } catch (error) {
    if (!(error instanceof CompactedError)) throw error;
    if (revision === undefined) throw listError(error, rest!, ctx.tenant);
    await deleteWithoutSnapshot(ctx, rest!, revision, remove);
    throw expired(NOT_LISTED);
  }
  return respondList(ctx, resource, selection, { revision: revision! }).catch((error: unknown) => {
    throw error instanceof StatusError && error.status.reason === 'Expired' ? expired(NOT_LISTED) : error;
  });
}

/** Goes on in the current state, and spares what was created after the request's revision. */
async function deleteWithoutSnapshot(
  ctx: RequestContext,
  rest: ListRequest,
  revision: Revision,
  remove: Remove,
): Promise<void> {
  const request: ListRequest = { ...rest, consistency: { type: 'linearizable' } };
  for await (const { records } of pagesOf(ctx.keyspace, request, { signal: ctx.request.signal, snapshot: false }))
    await remove(records.filter(({ createRevision }) => createRevision <= revision));
}
