import { deprecationOf } from '../../machinery/api/deprecations.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import type { Resource, Verb } from '../../machinery/api/resource.ts';
import { pathSegment } from '../../machinery/meta/names.ts';
import {
  badRequest,
  internalError,
  methodNotAllowed,
  methodNotSupported,
  noSuchResource,
  notFound,
  plainError,
  StatusError,
} from '../../machinery/status/status.ts';
import { serveAggregated } from '../aggregation/serve.ts';
import type { Config } from '../config/index.ts';
import { servedApis } from '../config/served-apis.ts';
import { readObject } from '../context/body.ts';
import type { RequestContext } from '../context/context.ts';
import { unknownPath } from '../discovery/routes.ts';
import type { PolicyBundle } from '../policy/bundle.ts';
import { isSingleOperation } from '../policy/credential.ts';
import { byPolicy } from '../policy/guard.ts';
import { connectionOf } from '../proxy/connections.ts';
import { serveLog } from '../proxy/log.ts';
import { inNamespaceOf, isReview, serveReview } from '../registry/auth/access-reviews.ts';
import { issueServiceAccountToken } from '../registry/auth/token-request.ts';
import { serveComponentStatus, serveComponentStatuses } from '../registry/component-statuses.ts';
import { convertingKeyspace } from '../registry/conversion/keyspace.ts';
import { serveDeleteCollection } from '../registry/delete-collection.ts';
import { serveDelete } from '../registry/deletes.ts';
import { serveCreate, servePatch, serveUpdate } from '../registry/handlers.ts';
import { serveList } from '../registry/list.ts';
import { formOf, respondObject } from '../registry/present.ts';
import { serveGet } from '../registry/read.ts';
import { admitAndFill, admitCall } from '../registry/subresources/admitted.ts';
import { serveBinding } from '../registry/subresources/binding.ts';
import { serveEviction } from '../registry/subresources/eviction.ts';
import { serveScale } from '../registry/subresources/scale.ts';
import { serveWatch } from '../registry/watch.ts';
import { writeOptions } from '../request/options.ts';
import { expectedOf, scopeOf } from '../resources/endpoint.ts';
import { requireName } from '../resources/keys.ts';
import { ensureNamespace } from '../resources/scope.ts';

type Handler = (ctx: RequestContext, resource: Resource, config: Config) => Promise<Response>;

/** What is served at one path: a handler for each verb. */
type Route = Partial<Record<Verb, Handler>>;

const object: Route = {
  get: serveGet,
  update: (ctx, resource) => serveUpdate(ctx, resource, ''),
  patch: (ctx, resource) => servePatch(ctx, resource, ''),
  delete: serveDelete,
};
const collection: Route = {
  create: serveCreate,
  list: serveList,
  watch: (ctx, resource) => serveWatch(ctx, resource),
  deletecollection: serveDeleteCollection,
};
const review: Route = {
  create: async (ctx, resource, config) => {
    formOf(ctx, resource, false);
    const options = writeOptions(ctx.url.searchParams, 'CreateOptions');
    const sent = (await readObject(ctx, expectedOf(resource), options.fieldValidation)) as KubeObject;
    const body = inNamespaceOf(ctx, sent);
    const scope = scopeOf(ctx, resource, '', options);
    const answer = await admitCall(scope, body, () => serveReview(config, ctx, resource.resource, body));
    return respondObject(ctx, resource, answer, 201);
  },
};
/** The row of a service account's tokens: the same names, another kind. */
const tokenRow = (resource: Resource): Resource => ({
  ...resource,
  group: 'authentication.k8s.io',
  version: 'v1',
  groupVersion: 'authentication.k8s.io/v1',
  kind: 'TokenRequest',
});
const token: Route = {
  create: async (ctx, resource, config) => {
    const row = tokenRow(resource);
    formOf(ctx, row, false);
    const options = writeOptions(ctx.url.searchParams, 'CreateOptions');
    const body = await readObject(ctx, expectedOf(resource, 'token'), options.fieldValidation);
    const request = { ...body, metadata: body.metadata ?? {} } as KubeObject;
    const scope = scopeOf(ctx, resource, 'token', options);
    ensureNamespace(scope, request);
    const issued = await admitAndFill(scope, request, (validated) =>
      issueServiceAccountToken(config, ctx, request, validated),
    );
    return respondObject(ctx, row, issued, 201);
  },
};
const scale: Route = {
  get: (ctx, resource) => serveScale(ctx, resource, 'get'),
  update: (ctx, resource) => serveScale(ctx, resource, 'update'),
  patch: (ctx, resource) => serveScale(ctx, resource, 'patch'),
};

/** Subresources that are not simply a part of their object, by `resource/subresource`. */
const subresources: ReadonlyMap<string, Route> = new Map<string, Route>([
  ['pods/binding', { create: serveBinding }],
  ['pods/eviction', { create: serveEviction }],
  ['serviceaccounts/token', token],
  ['pods/log', { get: serveLog }],
]);

/** A subresource that is a part of its object: read whole, written in part. */
const partOf = (name: string): Route => ({
  get: serveGet,
  update: (ctx, resource) => serveUpdate(ctx, resource, name),
  patch: (ctx, resource) => servePatch(ctx, resource, name),
});

const allowed = (route: Route, verbs: ReadonlySet<Verb>): Route =>
  Object.fromEntries(Object.entries(route).filter(([verb]) => verbs.has(verb as Verb)));

/** What resources allow of the usual routes, by their verbs: made once, as the registry itself. */
const usual = new WeakMap<ReadonlySet<Verb>, { object: Route; collection: Route }>();

function usualRoutes({ verbs }: Resource): { object: Route; collection: Route } {
  const known = usual.get(verbs);
  if (known !== undefined) return known;
  const made = { object: allowed(object, verbs), collection: allowed(collection, verbs) };
  usual.set(verbs, made);
  return made;
}

/** The route of a collection path; without a namespace only what looks at all of them is there. */
function collectionRoute(ctx: RequestContext, resource: Resource): Route {
  if (resource.resource === 'bindings' && resource.group === '')
    return ctx.info.namespace === '' ? {} : { create: serveBinding };
  if (resource.resource === 'componentstatuses') return { list: serveComponentStatuses };
  const route = isReview(resource.resource) ? allowed(review, resource.verbs) : usualRoutes(resource).collection;
  if (!resource.namespaced || ctx.info.namespace !== '') return route;
  const { list, watch } = route;
  return { ...(list === undefined ? {} : { list }), ...(watch === undefined ? {} : { watch }) };
}

function subresourceRoute(resource: Resource, name: string): Route {
  const row = resource.subresources.get(name);
  if (row === undefined) return {};
  const special = subresources.get(`${resource.resource}/${name}`);
  if (special !== undefined) return special;
  if (row.kind === 'Scale') return scale;
  return row.kind === resource.kind ? allowed(partOf(name), row.verbs) : {};
}

function routeOf(ctx: RequestContext, resource: Resource): Route {
  const { parts, namespace } = ctx.info;
  const own = resource.group === '' && resource.resource === 'namespaces';
  if (!resource.namespaced && namespace !== '' && !own) return {};
  if (parts.length < 2) return collectionRoute(ctx, resource);
  if (resource.namespaced && namespace === '') return {};
  if (parts.length === 2 && resource.resource === 'componentstatuses') return { get: serveComponentStatus };
  if (parts.length === 2) return isReview(resource.resource) ? {} : usualRoutes(resource).object;
  return parts.length === 3 ? subresourceRoute(resource, parts[2]!) : {};
}

/** Whether the path names an object where there can be one. */
const isNamed = ({ info: { parts, namespace } }: RequestContext, { namespaced }: Resource) =>
  parts.length === 2 && (!namespaced || namespace !== '');

const watched: Route = { watch: (ctx, resource) => serveWatch(ctx, resource, true) };

const isWatchPath = ({ info }: RequestContext) => /^\/(api|apis\/[^/]+)\/[^/]+\/watch\//.test(info.path);

/** Throws 400 for names that no key can hold; a collection in a namespace of such a name fails as upstream's does. */
function requireNames({ info }: RequestContext, resource: Resource): void {
  const { namespace, parts, verb } = info;
  const names = [namespace, parts[1] ?? ''].filter((name) => name !== '');
  if (parts.length > 1) {
    for (const name of names) requireName(name);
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
  if (ctx.observed) ctx.observed.deprecated = true;
  ctx.annotate?.('k8s.io/deprecated', 'true');
  if (deprecation.removedRelease !== undefined) ctx.annotate?.('k8s.io/removed-release', deprecation.removedRelease);
}

const groupVersionOf = ({ info: { group, version } }: RequestContext) =>
  group === '' ? version : `${group}/${version}`;

/** The request's context, reading and writing in the version of its resource where a webhook converts. */
const withConversion = (ctx: RequestContext, resource: Resource): RequestContext =>
  resource.custom?.conversion === undefined ? ctx : { ...ctx, keyspace: convertingKeyspace(ctx, resource) };

const EMPTY_NAME: ReadonlySet<string> = new Set(['update', 'patch']);

/**
 * The handler of a request for a custom resource, whose paths upstream reads on its own: undefined for what is not
 * there at all. Throws 400 where a name is missing, 404 for subresources and 405 for verbs that it has not.
 */
function customHandler(ctx: RequestContext, resource: Resource, prefixed: boolean): Handler | undefined {
  const { verb, namespace, name, parts } = ctx.info;
  const isWide = verb === 'list' || verb === 'watch';
  if (resource.namespaced ? namespace === '' && !isWide : namespace !== '') return undefined;
  const subject = { group: resource.group, name: resource.resource };
  const subresource = parts[2] ?? '';
  if (subresource !== '' && !resource.subresources.has(subresource)) throw notFound(subject, name);
  const whole = prefixed ? watched : { ...collection, ...object };
  const handler = (subresource === '' ? whole : subresourceRoute(resource, subresource))[verb as Verb];
  if (handler === undefined) throw methodNotSupported(subject, verb);
  if (name === '' && EMPTY_NAME.has(verb)) throw badRequest('name must be provided');
  return handler;
}

/** Answers a request for a resource. Throws 404 and 405 for what is not served; an unknown group gets plain text. */
export async function serveResource(ctx: RequestContext, config: Config): Promise<Response> {
  if (ctx.info.path.startsWith('//')) return unknownPath(ctx.info.path);
  const [groupVersion, apis] = [groupVersionOf(ctx), servedApis(config)];
  const builtin = apis.get(groupVersion)?.get(ctx.info.resource);
  if (builtin !== undefined) return serveResolved(ctx, builtin, config);
  const response = isSingleOperation(ctx.info)
    ? await byPolicy(ctx, () => serveByCachedDefinition(ctx, config))
    : undefined;
  return response ?? serveResolved(ctx, await ctx.policy?.resource(groupVersion, ctx.info.resource, apis), config);
}

/**
 * Serves a custom resource by its cached definition, which the request's own read or write confirms. Throws
 * PolicyChangedError if the definition was outdated; undefined if none is cached.
 */
async function serveByCachedDefinition(ctx: RequestContext, config: Config): Promise<Response | undefined> {
  const { policy } = ctx;
  const groupVersion = groupVersionOf(ctx);
  const select = ({ aggregated, resources }: PolicyBundle): Resource | undefined =>
    aggregated.has(groupVersion) ? undefined : resources.get(groupVersion)?.get(ctx.info.resource);
  const resource = policy?.follow('definition', select, (a, b) => a === b || policy.committed);
  if (policy === undefined || resource === undefined) return undefined;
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
  const elsewhere = ctx.policy?.bundle.aggregated.get(groupVersionOf(ctx));
  if (elsewhere !== undefined) {
    await ctx.policy?.confirmOnce();
    return serveAggregated(ctx, elsewhere);
  }
  if (resource === undefined) return unknownPath(ctx.info.path, servedApis(config));
  ctx.resource = resource;
  const connect = connectionOf(ctx, resource);
  if (connect !== undefined) return connect(ctx, resource);
  const prefixed = isWatchPath(ctx) && ctx.info.verb === 'watch';
  if (resource.custom !== undefined) {
    warnOfDeprecation(ctx, resource);
    const handler = customHandler(ctx, resource, prefixed);
    if (handler === undefined) return unknownPath(ctx.info.path);
    requireNames(ctx, resource);
    return handler(withConversion(ctx, resource), resource, config);
  }
  const whole = routeOf(ctx, resource);
  const watchable = resource.verbs.has('watch') && (whole.watch !== undefined || isNamed(ctx, resource));
  const route = prefixed ? (watchable ? watched : {}) : whole;
  if (ctx.info.verb === 'proxy' || Object.keys(route).length === 0) throw noSuchResource();
  const served = prefixed ? ctx.request.method === 'GET' : ctx.request.method !== 'HEAD';
  const handler = served ? route[ctx.info.verb as Verb] : undefined;
  if (handler === undefined) throw methodNotAllowed();
  requireNames(ctx, resource);
  warnOfDeprecation(ctx, resource);
  return handler(ctx, resource, config);
}
