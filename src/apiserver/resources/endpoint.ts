import type { Features } from '../../machinery/api/features.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import type { Expected } from '../../machinery/codec/body.ts';
import { badRequest } from '../../machinery/status/status.ts';
import { attributesOf as authorizationOf, forbiddenError } from '../authz/attributes.ts';
import { authorize } from '../authz/index.ts';
import type { RequestContext } from '../context/context.ts';
import type { WriteOptions } from '../request/options.ts';
import { defaultCustom } from './custom.ts';
import { applyDefaults } from './defaults.ts';
import { applyGatedDefaults } from './gated-fields.ts';
import type { Scope } from './scope.ts';
import { applyStrategyDefaults } from './strategy.ts';

/** The kind that an endpoint takes and gives. */
export function expectedOf(resource: Resource, subresource = ''): Expected {
  const part = subresource === '' ? undefined : resource.subresources.get(subresource);
  const { group, version, kind } = part ?? resource;
  const isScale = part?.kind === 'Scale';
  const isCustom = resource.custom !== undefined;
  return { group, version, kind, custom: isCustom && !isScale, alone: isCustom && isScale, release: resource.release };
}

/** Fills in the defaults of a decoded object, in place. */
export function defaulted(resource: Resource, subresource: string, object: KubeObject, gates?: Features): KubeObject {
  if (resource.custom === undefined) {
    applyDefaults(object, resource.groupVersion, resource.kind, new Date(), resource.release);
    applyGatedDefaults(resource, object, gates);
  } else defaultCustom(resource, object);
  applyStrategyDefaults(resource, subresource, object);
  return object;
}

/** The endpoint and object that the URL of a request names. */
export function scopeOf(ctx: RequestContext, resource: Resource, subresource: string, options: WriteOptions): Scope {
  const { namespace, name } = ctx.info;
  const inNamespace = resource.namespaced ? namespace : '';
  return { ctx, resource, subresource, namespace: inNamespace, name, options };
}

/** Throws 400 where an object is called otherwise than the URL says. */
export function checkName(scope: Scope, object: KubeObject): void {
  const { name = '' } = object.metadata;
  if (name === '') {
    throw badRequest(`the name of the object (${scope.name} based on URL) was undeterminable: name must be provided`);
  }
  if (name !== scope.name) {
    throw badRequest(`the name of the object (${name}) does not match the name on the URL (${scope.name})`);
  }
}

/** Asks whether the user may create what an update or apply finds missing. Throws 403. */
export function createAuthorizer({ ctx }: Scope): () => Promise<void> {
  return async () => {
    const attributes = authorizationOf(ctx.user, { ...ctx.info, verb: 'create' });
    const { policy } = ctx;
    await policy.decide(async (bundle) => {
      const verdict = await authorize(attributes, policy.data(bundle));
      if (verdict.decision !== 'allow') throw forbiddenError(attributes, verdict.reason);
    });
  };
}
