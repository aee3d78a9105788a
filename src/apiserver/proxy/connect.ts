import { deepCopy, type JsonObject, type KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { badRequest } from '../../machinery/status/status.ts';
import { admit, validate } from '../admission/chain.ts';
import type { RequestContext } from '../context/context.ts';
import { decideWrite } from '../policy/decide-write.ts';
import { attributesOf } from '../resources/scope.ts';

/** Admits a connection to an object; `options` of that kind is what the client asks of it. Gives what plugins made of it. */
export async function admitConnect(
  ctx: RequestContext,
  resource: Resource,
  kind: string,
  options: JsonObject,
): Promise<JsonObject> {
  if (ctx.url.searchParams.has('dryRun')) throw badRequest('dryRun is not supported');
  const { namespace, name, subresource } = ctx.info;
  const scope = { ctx, resource, subresource, namespace, name, options: { dryRun: false } };
  return decideWrite(ctx, async () => {
    const asked = { kind, apiVersion: 'v1', metadata: {}, ...deepCopy(options) } as KubeObject;
    const attributes = attributesOf(scope, 'CONNECT', asked, undefined);
    await admit(ctx.plugins, attributes);
    await validate(ctx.plugins, attributes);
    // No conditional write follows that would notice a newer policy, and a call to the backend cannot be undone.
    await ctx.policy.confirmOnce();
    return asked;
  });
}
