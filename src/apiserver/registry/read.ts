import type { Resource } from '../../machinery/api/resource.ts';
import { badRequest, notFound } from '../../machinery/status/status.ts';
import type { Consistency } from '../../protocol/storage/keyspace.ts';
import type { RequestContext } from '../context/context.ts';
import { parseResourceVersion } from '../request/list-options.ts';
import { queryFlag } from '../request/numbers.ts';
import { keyOf } from '../resources/keys.ts';
import { encodeRecord, formOf, presenterOf, respond, toObject } from './present.ts';

/** Throws 400 for a parameter that reads of objects had once. */
export function refuseExport({ url }: RequestContext): void {
  const exported = url.searchParams.get('export');
  if (exported !== null && queryFlag(exported))
    throw badRequest('the export parameter, deprecated since v1.14, is no longer supported');
}

/** GET of one object. Without resourceVersion linearizable, with 0 from any replica, else not older than it. */
export async function serveGet(ctx: RequestContext, resource: Resource): Promise<Response> {
  const form = formOf(ctx, resource, false);
  refuseExport(ctx);
  const { name, namespace } = ctx.info;
  const { records } = await ctx.keyspace.get([keyOf(resource, namespace, name)], consistencyOf(ctx));
  const record = records[0];
  if (record === undefined) throw notFound({ group: resource.group, name: resource.resource }, name);
  const body =
    encodeRecord(resource, form, record) ?? presenterOf(ctx, resource, form).object(toObject(resource, record));
  return respond(ctx, body, form.contentType);
}

function consistencyOf(ctx: RequestContext): Consistency {
  const revision = parseResourceVersion(ctx.url.searchParams.get('resourceVersion'));
  if (revision === undefined) return { type: 'linearizable' };
  return revision === 0 ? { type: 'any' } : { type: 'notOlderThan', revision };
}
