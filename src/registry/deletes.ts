import type { KubeObject } from '../api/object.ts';
import type { Resource } from '../api/resource.ts';
import { readDeleteOptions } from '../context/body.ts';
import type { RequestContext } from '../context/context.ts';
import { pagesOf } from '../keyspace/pages.ts';
import type { StoredRecord } from '../protocol/keyspace.ts';
import { parseListOptions } from '../request/list-options.ts';
import type { DeleteOptions } from '../request/options.ts';
import { isDefinition } from '../resources/deletion.ts';
import type { Scope } from '../resources/scope.ts';
import { StatusError } from '../status/status.ts';
import { finishDefinition } from './definitions.ts';
import { type Deleted, deletedStatus, deleteObject } from './delete.ts';
import { listRequestOf, respondList } from './list.ts';
import { formOf, presenterOf, respond, toObject } from './present.ts';

/** Deletions of a collection that are under way at a time: they share commits. */
const PARALLEL = 32;

/** Whether this delete leaves dependents behind that the client may not expect to stay. */
function warnOfOrphans(ctx: RequestContext, resource: Resource, options: DeleteOptions): void {
  const silent = options.propagationPolicy !== undefined || options.orphanDependents !== undefined;
  if (silent || resource.group !== 'batch' || resource.resource !== 'jobs') return;
  ctx.warnings.push(
    'child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to remove them or set propagationPolicy=Orphan to suppress this warning',
  );
}

function answerOf(scope: Scope, { object, marked }: Deleted): KubeObject {
  if (scope.resource.strategy.deleteReturnsObject || marked) return object;
  return deletedStatus(scope, object) as KubeObject;
}

/** DELETE of an object: answers with the object, or with a Status that names it. */
export async function serveDelete(ctx: RequestContext, resource: Resource): Promise<Response> {
  const form = formOf(ctx, resource, false);
  const options = await readDeleteOptions(ctx);
  warnOfOrphans(ctx, resource, options);
  const { namespace, name } = ctx.info;
  const scope: Scope = { ctx, resource, subresource: '', namespace, name, options };
  const deleted = await deleteObject(scope, options);
  if (isDefinition(resource) && !options.dryRun) await finishDefinition(ctx, name);
  if (resource.custom?.terminating) await finishDefinition(ctx, `${resource.resource}.${resource.group}`);
  const accepted = !deleted.gone && options.orphanDependents === false;
  const body = presenterOf(ctx, resource, form).object(answerOf(scope, deleted));
  return respond(ctx, body, form.contentType, accepted ? 202 : 200);
}

async function deleteOne(ctx: RequestContext, resource: Resource, options: DeleteOptions, record: StoredRecord) {
  const { name = '', namespace = '' } = toObject(resource, record).metadata;
  const scope: Scope = { ctx, resource, subresource: '', namespace, name, options, deletion: 'collective' };
  try {
    await deleteObject(scope, { ...options }, record);
  } catch (error) {
    if (!(error instanceof StatusError) || error.status.reason !== 'NotFound') throw error;
  }
}

/** DELETE of a collection: answers with the list of what was there, as it was. */
export async function serveDeleteCollection(ctx: RequestContext, resource: Resource): Promise<Response> {
  presenterOf(ctx, resource, formOf(ctx, resource, true));
  const selection = parseListOptions(ctx.url.searchParams, resource);
  const options = await readDeleteOptions(ctx);
  warnOfOrphans(ctx, resource, options);
  let revision = 0;
  for await (const page of pagesOf(ctx.keyspace, listRequestOf(ctx, resource, selection), {
    signal: ctx.request.signal,
  })) {
    revision = page.revision;
    for (let at = 0; at < page.records.length; at += PARALLEL) {
      const batch = page.records.slice(at, at + PARALLEL);
      await Promise.all(batch.map((record) => deleteOne(ctx, resource, options, record)));
    }
  }
  return respondList(ctx, resource, selection, { revision });
}
