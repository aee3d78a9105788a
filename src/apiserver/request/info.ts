import type { RequestInfo } from '../../machinery/api/identity.ts';
import { pathSegment } from '../../machinery/meta/names.ts';
import { HOST_CHANGES_PATH } from '../../protocol/services/node-host.ts';
import { trim } from '../../util/go-strings.ts';
import { matchNonResource } from './non-resource-routes.ts';
import { integerFault, queryFlag } from './numbers.ts';
import { parseFieldTerms, parseLabelSelector, unlessMalformed } from './selectors.ts';
import { canonicalPath, decodedPath, pathPrefixOf, requestUrl, writtenPath } from './url.ts';

/** A path that names a special verb and nothing else; upstream answers 500 in plain text. */
export class UnreadablePathError extends Error {
  readonly path: string;

  constructor(path: string) {
    super(`unable to determine kind and namespace from url, ${path}`);
    this.path = path;
  }
}

const METHOD_VERBS: ReadonlyMap<string, string> = new Map([
  ['POST', 'create'],
  ['GET', 'get'],
  ['HEAD', 'get'],
  ['PUT', 'update'],
  ['PATCH', 'patch'],
  ['DELETE', 'delete'],
]);
const PREFIXED_VERBS: ReadonlySet<string> = new Set(['proxy', 'watch']);
const NAMESPACE_SUBRESOURCES: ReadonlySet<string> = new Set(['status', 'finalize']);
const NO_PARAMS: RequestInfo['params'] = {};

/**
 * Reads a request's method, written path and query. Like upstream, it gives every path attributes, because a request is
 * authorized before it gets 404. Only `route` says whether anything serves them. Throws {@link UnreadablePathError}.
 */
export function requestInfo(method: string, written: string, query: URLSearchParams): RequestInfo {
  const prefix = pathPrefixOf(written);
  const escapedPath = canonicalPath(written.slice(prefix.length) || '/');
  const path = decodedPath(escapedPath);
  const info: RequestInfo = {
    isResourceRequest: false,
    prefix,
    path,
    escapedPath,
    route: '',
    params: NO_PARAMS,
    verb: method.toLowerCase(),
    group: '',
    version: '',
    namespace: '',
    resource: '',
    subresource: '',
    name: '',
    fieldSelector: '',
    labelSelector: '',
  };
  const [root, ...segments] = trim(path, '/').split('/');
  if (!(root === 'api' && segments.length >= 2) && !(root === 'apis' && segments.length >= 3))
    return Object.assign(info, matchNonResource(path));
  info.isResourceRequest = true;
  if (root === 'apis') info.group = segments.shift()!;
  info.version = segments.shift()!;
  const legacyVerb = PREFIXED_VERBS.has(segments[0]!) ? segments.shift() : undefined;
  if (segments.length === 0) throw new UnreadablePathError(path);
  info.verb = legacyVerb ?? METHOD_VERBS.get(method) ?? '';
  const template = readResourcePath(info, segments);
  // `/apis//v1` has the attributes of `/api/v1`, but not its routes.
  if (!path.startsWith('//') && (root === 'api' || info.group !== ''))
    info.route = legacyVerb === undefined ? template : `${legacyVerb}/${template}`;
  if (info.name === '' && (info.verb === 'get' || info.verb === 'delete')) readCollectionQuery(info, query);
  return info;
}

/** For the layers in front of the pipeline. Undefined for a path that the pipeline rejects at once. */
export function peekRequestInfo({ method, url }: { method: string; url: string }): RequestInfo | undefined {
  try {
    return requestInfo(method, writtenPath(url), requestUrl(url).searchParams);
  } catch (error) {
    if (error instanceof UnreadablePathError) return undefined;
    throw error;
  }
}

/** Sets the names in `info`, and returns a template that accounts for every segment. */
function readResourcePath(info: RequestInfo, segments: readonly string[]): string {
  // A Namespace counts as being in itself.
  if (segments[0] === 'namespaces') info.namespace = segments[1] ?? '';
  const isScoped = segments[0] === 'namespaces' && segments.length > 2 && !NAMESPACE_SUBRESOURCES.has(segments[2]!);
  const [resource = '', name, subresource, ...rest] = isScoped ? segments.slice(2) : segments;
  info.resource = resource;
  info.name = name ?? '';
  if (info.verb !== 'proxy') info.subresource = subresource ?? '';
  if (subresource === 'proxy') info.params = proxyParams(info, rest.length);
  const template = isScoped ? ['namespaces/{namespace}', resource] : [resource];
  if (name !== undefined) template.push('{name}');
  if (subresource !== undefined) template.push(subresource);
  if (rest.length > 0) template.push('{path}');
  return template.join('/');
}

/** Splits off the last `count` segments as the backend's `path`. It and `base` stay escaped. */
function proxyParams({ prefix, escapedPath }: RequestInfo, count: number): RequestInfo['params'] {
  const segments = trim(escapedPath, '/').split('/');
  const rest = segments.splice(segments.length - count).join('/');
  const path = rest === '' || rest.startsWith('/') ? rest : `/${rest}`;
  return { base: `${prefix}/${segments.join('/')}`, path: escapedPath.endsWith('/') ? `${path}/` : path };
}

function readCollectionQuery(info: RequestInfo, query: URLSearchParams): void {
  info.fieldSelector = query.get('fieldSelector') ?? '';
  info.labelSelector = query.get('labelSelector') ?? '';
  if (info.verb === 'delete') info.verb = 'deletecollection';
  else {
    info.verb = queryFlag(query.get('watch') ?? 'false') ? 'watch' : 'list';
    info.name = selectedName(info, query);
  }
}

/** The name that the field selector requires. As upstream, there is none if any list option is malformed. */
function selectedName({ fieldSelector, labelSelector }: RequestInfo, query: URLSearchParams): string {
  const terms = unlessMalformed(parseFieldTerms, fieldSelector);
  const name = terms?.find(({ key, operator }) => key === 'metadata.name' && operator === '=')?.value;
  if (name === undefined || pathSegment(name, false).length > 0) return '';
  const hasBadNumber = ['limit', 'timeoutSeconds'].some((key) => integerFault(query.get(key) ?? '0', 64) !== undefined);
  return hasBadNumber || unlessMalformed(parseLabelSelector, labelSelector) === undefined ? '' : name;
}

const STREAMS: ReadonlySet<string> = new Set(['attach', 'exec', 'proxy', 'log', 'portforward']);

/** Whether a request takes no seats because it may last for ever; a watch takes them until it is open. */
export const isLongRunning = ({ isResourceRequest, verb, subresource, route }: RequestInfo): boolean =>
  isResourceRequest ? verb === 'proxy' || STREAMS.has(subresource) : route === HOST_CHANGES_PATH;

/** Whether an answer may last for ever. */
export const isLasting = (info: RequestInfo): boolean =>
  isLongRunning(info) || (info.isResourceRequest && info.verb === 'watch');
