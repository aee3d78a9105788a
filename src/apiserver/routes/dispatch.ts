import { deprecationOf } from '../../machinery/api/deprecations.ts';
import { groupVersionOf } from '../../machinery/api/fields.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { pathSegment } from '../../machinery/meta/names.ts';
import { badRequest, internalError, plainError, StatusError } from '../../machinery/status/status.ts';
import { isPolicyKey } from '../../protocol/storage/keyspace.ts';
import { serveAggregated } from '../aggregation/serve.ts';
import { withSimulatedMetrics } from '../aggregation/simulated-metrics/version.ts';
import type { Config } from '../config/index.ts';
import { servedApis } from '../config/served-apis.ts';
import type { RequestContext } from '../context/context.ts';
import { unknownPath } from '../discovery/routes.ts';
import type { PolicyBundle } from '../policy/bundle.ts';
import { isSingleOperation } from '../policy/credential.ts';
import { decideWrite } from '../policy/decide-write.ts';
import { convertingKeyspace } from '../registry/conversion/keyspace.ts';
import { requireName } from '../resources/keys.ts';
import { TENANCY_GROUP } from '../tenants/cluster-resource.ts';
import { SYSTEM_TENANT } from '../tenants/settings.ts';
import { customHandler, routedHandler } from './resource-routes.ts';

/** A route's variables match any segment. This rejects, as upstream does, those that are empty or fit no key. */
function requireNames({ info }: RequestContext, resource: Resource): void {
  const { namespace, name, subresource, verb } = info;
  const isRead = verb === 'list' || verb === 'watch';
  const needsName = subresource !== '' || verb === 'update' || verb === 'patch';
  // A list may have a name from its selector, but no subresource may be served under that verb.
  if (needsName && (name === '' || isRead)) throw badRequest('name must be provided');
  if (resource.namespaced && namespace === '' && !isRead) throw badRequest('Namespace parameter required.');
  if (name !== '' && !isRead) {
    if (namespace !== '') requireName(namespace);
    requireName(name);
    return;
  }
  const faults = pathSegment(namespace, false);
  if (faults.length === 0) return;
  if (verb === 'create') {
    throw internalError(`invalid resource name ${JSON.stringify(namespace)}: [${faults.join(' ')}]`);
  }
  if (namespace !== '.' && namespace !== '..') return;
  const key = `${resource.storage?.prefix.replace(/^\/registry/, '')}/${namespace}`;
  throw plainError(`invalid key: ${JSON.stringify(key)}`);
}

function warnOfDeprecation(ctx: RequestContext, resource: Resource): void {
  const deprecation = deprecationOf(resource);
  if (deprecation === undefined) return;
  ctx.warnings.push(deprecation.warning);
  ctx.observed.deprecated = true;
  ctx.annotate?.('k8s.io/deprecated', 'true');
  if (deprecation.removedRelease !== undefined) ctx.annotate?.('k8s.io/removed-release', deprecation.removedRelease);
}

/** The request's context, reading and writing in the version of its resource where a webhook converts. */
const withConversion = (ctx: RequestContext, resource: Resource): RequestContext =>
  resource.custom?.conversion === undefined ? ctx : { ...ctx, keyspace: convertingKeyspace(ctx, resource) };

/** Answers a request for a resource. Throws 404 and 405 for what is not served; an unknown group gets plain text. */
export async function serveResource(ctx: RequestContext, config: Config): Promise<Response> {
  if (ctx.info.route === '') return unknownPath(ctx.info.path);
  const [groupVersion, apis] = [groupVersionOf(ctx.info), servedApis(config)];
  const builtin = apis.get(groupVersion)?.get(ctx.info.resource);
  if (builtin !== undefined) return serveResolved(ctx, builtin, config);
  const response = isSingleOperation(ctx.info)
    ? await decideWrite(ctx, () => serveByCachedDefinition(ctx, config))
    : undefined;
  return response ?? serveResolved(ctx, await ctx.policy.resource(groupVersion, ctx.info.resource, apis), config);
}

/**
 * Serves a custom resource by its cached definition, which the request's own read or write confirms. Throws
 * PolicyChangedError if the definition was outdated; undefined if none is cached.
 */
async function serveByCachedDefinition(ctx: RequestContext, config: Config): Promise<Response | undefined> {
  const { policy } = ctx;
  const groupVersion = groupVersionOf(ctx.info);
  const select = ({ aggregated, resources }: PolicyBundle): Resource | undefined =>
    aggregated.has(groupVersion) ? undefined : resources.get(groupVersion)?.get(ctx.info.resource);
  const resource = policy.follow('definition', select, (a, b) => a === b || policy.committed);
  if (resource === undefined) return undefined;
  return confirmedBy(() => policy.confirmOnce(), serveResolved(ctx, resource, config));
}

/** Holds back a response or an API error until `confirm` passes. A storage error stands: its write may have committed. */
export async function confirmedBy(confirm: () => Promise<void>, serving: Promise<Response>): Promise<Response> {
  const response = await serving.catch(async (error: unknown) => {
    if (error instanceof StatusError) await confirm();
    throw error;
  });
  await confirm();
  return response;
}

async function serveResolved(ctx: RequestContext, resource: Resource | undefined, config: Config): Promise<Response> {
  const elsewhere = withSimulatedMetrics(ctx.policy.bundle.aggregated, config).get(groupVersionOf(ctx.info));
  if (elsewhere !== undefined) {
    await ctx.policy.confirmOnce();
    return serveAggregated(ctx, elsewhere);
  }
  if (resource === undefined) return unknownPath(ctx.info.path, servedApis(config));
  ctx.resource = resource;
  // The management API is stored as custom resources, but has the strict routes of a built-in one.
  const isCustom = resource.custom !== undefined && !(ctx.tenant === SYSTEM_TENANT && resource.group === TENANCY_GROUP);
  if (isCustom) warnOfDeprecation(ctx, resource);
  const handler = isCustom ? customHandler(resource, ctx.info) : routedHandler(resource, ctx.request.method, ctx.info);
  if (handler === undefined) return unknownPath(ctx.info.path);
  requireNames(ctx, resource);
  if (!isCustom) warnOfDeprecation(ctx, resource);
  const serving = handler(withConversion(ctx, resource), resource, config);
  return changesPolicy(ctx, resource) ? enforced(ctx, serving) : serving;
}

const WRITES: ReadonlySet<string> = new Set(['create', 'update', 'patch', 'delete', 'deletecollection']);

const changesPolicy = ({ info }: RequestContext, { storage }: Resource): boolean =>
  WRITES.has(info.verb) && storage !== undefined && isPolicyKey(`${storage.prefix}/`);

/** A client that repeats a failed change takes success, 404 or 409 to mean that the change is in force. */
async function enforced({ policy }: RequestContext, serving: Promise<Response>): Promise<Response> {
  const response = await serving.catch(async (error: unknown) => {
    if (error instanceof StatusError && [404, 409].includes(error.status.code)) await policy.enforce();
    throw error;
  });
  await policy.enforce();
  return response;
}
