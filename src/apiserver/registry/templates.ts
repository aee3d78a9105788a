/**
 * The replicas of a template are decoded, defaulted and given their managed fields once. No verdict is reused: each of them
 * passes authorization, admission and validation by itself.
 */
import { deepCopy, type KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import type { RequestContext } from '../context/context.ts';
import { type DirectBody, MAX_SHARED_BYTES } from '../request/direct-body.ts';

/** Nobody may change these objects. */
export interface Template {
  /** With its defaults, as the audit log shows it. */
  requested: KubeObject;
  /** What admission starts from. */
  managed: KubeObject;
}

/** An entry lives as long as the sender keeps its body. */
const templates = new WeakMap<DirectBody, Template & { inputs: unknown[] }>();

/** All that a template depends on besides the body. Times in objects have whole seconds. */
const inputsOf = ({ request, config, now }: RequestContext, resource: Resource): unknown[] => [
  resource,
  config,
  request.url,
  request.headers.get('content-type'),
  request.headers.get('user-agent'),
  Math.floor(now().getTime() / 1000),
];

/** The template of an earlier request that was equal to this one. */
export function knownTemplate(ctx: RequestContext, resource: Resource): Template | undefined {
  const known = ctx.request.directBody && templates.get(ctx.request.directBody);
  return known && inputsOf(ctx, resource).every((input, i) => input === known.inputs[i]) ? known : undefined;
}

/** Applies `manage`, which may change its argument, and keeps the result if replicas may follow. */
export function manageTemplate(
  ctx: RequestContext,
  resource: Resource,
  object: KubeObject,
  manage: (object: KubeObject) => KubeObject,
): KubeObject {
  const body = ctx.request.directBody;
  if (
    body === undefined ||
    body.bytes.length > MAX_SHARED_BYTES ||
    resource.custom !== undefined ||
    object.metadata.name
  )
    return manage(object);
  const inputs = inputsOf(ctx, resource);
  const managed = manage(deepCopy(object));
  if (ctx.warnings.length === 0) templates.set(body, { requested: object, managed, inputs });
  return managed;
}
