import type { KubeObject } from '../../../machinery/api/object.ts';
import { releaseOf } from '../../../machinery/api/releases.ts';
import { builtinKind } from '../../../machinery/apply/kind-type.ts';
import { managerOf, updateManagedFields } from '../../../machinery/apply/managed-fields.ts';
import type { RequestContext } from '../../context/context.ts';

/**
 * The object of a request that is answered but not stored, with the managed fields that a create would record: the
 * sender owns what it sent.
 */
export function withSender(
  ctx: RequestContext,
  object: KubeObject,
  groupVersion: string,
  kindName: string,
  subresource = '',
): KubeObject {
  const kind = builtinKind(groupVersion, kindName, releaseOf(ctx.config));
  if (kind === undefined) return object;
  const manager = ctx.url.searchParams.get('fieldManager') || managerOf(ctx.request.headers.get('user-agent') ?? '');
  return updateManagedFields(undefined, object, { manager, subresource, now: ctx.now(), groupVersion, kind });
}
