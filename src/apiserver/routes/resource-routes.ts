/** The routes of each resource. A request that matches none of them reaches no handler. */
import type { RequestInfo } from '../../machinery/api/identity.ts';
import type { Resource, Subresource, Verb } from '../../machinery/api/resource.ts';
import { methodNotAllowed, methodNotSupported, noSuchResource, notFound } from '../../machinery/status/status.ts';
import { ownValue } from '../../util/own.ts';
import type { Config } from '../config/index.ts';
import type { RequestContext } from '../context/context.ts';
import { serveLog } from '../proxy/log.ts';
import { serveProxy } from '../proxy/proxies.ts';
import { serveStream } from '../proxy/streams.ts';
import { isReview } from '../registry/auth/access-reviews.ts';
import { serveComponentStatus, serveComponentStatuses } from '../registry/component-statuses.ts';
import { serveDeleteCollection } from '../registry/delete/collection.ts';
import { serveDelete } from '../registry/delete/deletes.ts';
import { serveCreate, servePatch, serveUpdate } from '../registry/handlers.ts';
import { serveList } from '../registry/list/list.ts';
import { serveGet } from '../registry/read.ts';
import { serveBinding } from '../registry/subresources/binding.ts';
import { serveEviction } from '../registry/subresources/eviction.ts';
import { serveScale } from '../registry/subresources/scale.ts';
import { serveWatch } from '../registry/watch/watch.ts';
import { createReview, createToken } from './auth-requests.ts';

type Handler = (ctx: RequestContext, resource: Resource, config: Config) => Promise<Response>;
type ByVerb = Partial<Record<Verb, Handler>>;
type ByMethod = Readonly<Record<string, Handler | undefined>>;
/** By {@link RequestInfo.route}. */
type Routes = ReadonlyMap<string, ByMethod>;

const stored: ByVerb = {
  get: serveGet,
  list: serveList,
  watch: serveWatch,
  create: serveCreate,
  update: (ctx, resource) => serveUpdate(ctx, resource, ctx.info.subresource),
  patch: (ctx, resource) => servePatch(ctx, resource, ctx.info.subresource),
  delete: serveDelete,
  deletecollection: serveDeleteCollection,
};

const scale: ByVerb = {
  get: (ctx, resource) => serveScale(ctx, resource, 'get'),
  update: (ctx, resource) => serveScale(ctx, resource, 'update'),
  patch: (ctx, resource) => serveScale(ctx, resource, 'patch'),
};

function stream(name: 'exec' | 'attach' | 'portforward'): ByVerb {
  const serve: Handler = (ctx, resource) => serveStream(ctx, resource, name);
  return { get: serve, create: serve };
}

const proxy: ByMethod = Object.fromEntries(
  ['GET', 'POST', 'PUT', 'PATCH', 'DELETE', 'HEAD', 'OPTIONS'].map((method) => [method, serveProxy]),
);

/** The resources and subresources of the core group that have handlers of their own. */
const CORE: ReadonlyMap<string, ByVerb> = new Map<string, ByVerb>([
  ['bindings', { create: serveBinding }],
  ['componentstatuses', { get: serveComponentStatus, list: serveComponentStatuses }],
  ['pods/attach', stream('attach')],
  ['pods/binding', { create: serveBinding }],
  ['pods/eviction', { create: serveEviction }],
  ['pods/exec', stream('exec')],
  ['pods/log', { get: serveLog }],
  ['pods/portforward', stream('portforward')],
  ['serviceaccounts/token', { create: createToken }],
]);

function handlersOf(resource: Resource, subresource?: Subresource): ByVerb {
  const name = subresource === undefined ? resource.resource : `${resource.resource}/${subresource.name}`;
  const own = resource.group === '' ? CORE.get(name) : undefined;
  if (own !== undefined) return own;
  if (subresource?.name === 'scale') return scale;
  if (subresource !== undefined && subresource.kind !== resource.kind) return {};
  if (isReview(name)) return { create: createReview };
  return Object.fromEntries([...(subresource ?? resource).verbs].map((verb) => [verb, stored[verb]]));
}

/** A GET of a collection was authorized as either a list or a watch. */
const listOrWatch =
  (list: Handler, watch: Handler | undefined): Handler =>
  (ctx, resource, config) => {
    const handler = ctx.info.verb === 'watch' ? watch : list;
    if (handler === undefined) throw methodNotSupported({ group: resource.group, name: resource.resource }, 'watch');
    return handler(ctx, resource, config);
  };

function routesOf(resource: Resource): Routes {
  const { get, list, watch, create, update, patch, delete: remove, deletecollection } = handlersOf(resource);
  const read = list && listOrWatch(list, watch);
  const collection = resource.namespaced ? `namespaces/{namespace}/${resource.resource}` : resource.resource;
  const object = `${collection}/{name}`;
  const routes: [string, ByMethod][] = [
    [collection, { GET: read, POST: create, DELETE: deletecollection }],
    [object, { GET: get, PUT: update, PATCH: patch, DELETE: remove }],
    [`watch/${collection}`, { GET: watch }],
    [`watch/${object}`, { GET: watch }],
  ];
  if (resource.namespaced)
    routes.push([resource.resource, { GET: read }], [`watch/${resource.resource}`, { GET: watch }]);
  for (const [name, subresource] of resource.subresources) {
    if (name === 'proxy') routes.push([`${object}/proxy`, proxy], [`${object}/proxy/{path}`, proxy]);
    else {
      const own = handlersOf(resource, subresource);
      routes.push([`${object}/${name}`, { GET: own.get, POST: own.create, PUT: own.update, PATCH: own.patch }]);
    }
  }
  return new Map(routes.filter(([, methods]) => Object.values(methods).some((handler) => handler !== undefined)));
}

const tables = new WeakMap<Resource, Routes>();

/** Looks up the method and the whole path. Throws 404 for another path, and 405 for another method. */
export function routedHandler(resource: Resource, method: string, { route }: RequestInfo): Handler {
  if (!tables.has(resource)) tables.set(resource, routesOf(resource));
  const methods = tables.get(resource)!.get(route);
  if (methods === undefined) throw noSuchResource();
  const handler = ownValue(methods, method);
  if (handler === undefined) throw methodNotAllowed();
  return handler;
}

const CUSTOM: ReadonlyMap<string, ByVerb> = new Map([
  ['', stored],
  ['status', { get: stored.get!, update: stored.update!, patch: stored.patch! }],
  ['scale', scale],
]);

/**
 * As upstream, a custom resource is routed by the scope, subresource and verb that were authorized. Undefined for the
 * wrong scope. Throws 404 for another subresource, and 405 for another verb.
 */
export function customHandler(resource: Resource, info: RequestInfo): Handler | undefined {
  const { verb, namespace, name, subresource } = info;
  const spansNamespaces = verb === 'list' || verb === 'watch';
  if (resource.namespaced ? namespace === '' && !spansNamespaces : namespace !== '') return undefined;
  const subject = { group: resource.group, name: resource.resource };
  const handlers = subresource === '' || resource.subresources.has(subresource) ? CUSTOM.get(subresource) : undefined;
  if (handlers === undefined) throw notFound(subject, name);
  const handler = ownValue(handlers, verb);
  if (handler === undefined) throw methodNotSupported(subject, verb);
  return handler;
}
