import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { forbidden } from '../../../machinery/status/status.ts';
import { readDeleteOptions } from '../../context/body.ts';
import type { RequestContext } from '../../context/context.ts';
import { type DeleteOptions, UNSAFE_DELETE } from '../../request/options.ts';
import { isDefinition } from '../../resources/deletion.ts';
import { type Scope, subject } from '../../resources/scope.ts';
import { emptyDefinition, finishDefinition } from '../definitions.ts';
import { formOf, presenterOf, respond } from '../present.ts';
import { deleteCursorOf, respondWithCursor } from './cursor.ts';
import { type Deleted, deletedStatus, deleteObject } from './delete.ts';
import { rejectUnsafeDelete } from './unsafe.ts';

/** Whether this delete leaves dependents behind that the client may not expect to stay. */
export function warnOfOrphans(ctx: RequestContext, resource: Resource, options: DeleteOptions): void {
  const silent = options.propagationPolicy !== undefined || options.orphanDependents !== undefined;
  if (silent || resource.group !== 'batch' || resource.resource !== 'jobs') return;
  ctx.warnings.push(
    'child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to remove them or set propagationPolicy=Orphan to suppress this warning',
  );
}

function responseOf(scope: Scope, { object, marked }: Deleted): KubeObject {
  if (scope.resource.strategy.deleteReturnsObject || marked) return object;
  return deletedStatus(scope, object) as KubeObject;
}

const SYSTEM_PRIORITY_CLASSES: ReadonlySet<string> = new Set(['system-node-critical', 'system-cluster-critical']);

function protectSystemPriorityClass(scope: Scope): void {
  const { group, resource } = scope.resource;
  if (group === 'scheduling.k8s.io' && resource === 'priorityclasses' && SYSTEM_PRIORITY_CLASSES.has(scope.name))
    throw forbidden(subject(scope), scope.name, 'this is a system priority class and cannot be deleted');
}

/** DELETE of an object: responds with the object, or with a Status that names it. */
export async function serveDelete(ctx: RequestContext, resource: Resource): Promise<Response> {
  const form = formOf(ctx, resource, false);
  const options = await readDeleteOptions(ctx);
  const { namespace, name } = ctx.info;
  const scope: Scope = { ctx, resource, subresource: '', namespace, name, options };
  if (options[UNSAFE_DELETE]) return rejectUnsafeDelete(scope);
  protectSystemPriorityClass(scope);
  warnOfOrphans(ctx, resource, options);
  const deleted = await deleteObject(scope, options);
  if (isDefinition(resource) && !options.dryRun) {
    const after = deleteCursorOf(ctx);
    const next = await emptyDefinition(ctx, name, after);
    if (after !== undefined) return respondWithCursor(next);
  }
  if (resource.custom?.terminating) await finishDefinition(ctx, `${resource.resource}.${resource.group}`);
  const accepted = !deleted.gone && options.orphanDependents === false;
  const body = presenterOf(ctx, resource, form).object(responseOf(scope, deleted));
  return respond(ctx, body, form.contentType, accepted ? 202 : 200);
}
