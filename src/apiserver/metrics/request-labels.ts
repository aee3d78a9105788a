import { deprecationOf } from '../../machinery/api/deprecations.ts';
import type { RequestInfo } from '../../machinery/api/identity.ts';
import type { Release } from '../../machinery/api/releases.ts';
import { knownApis } from '../../machinery/api/resource.ts';
import { isLongRunning } from '../request/info.ts';

export const REQUEST_LABELS: readonly string[] = ['group', 'resource', 'scope', 'subresource', 'verb', 'version'];

const METHODS: ReadonlySet<string> = new Set(['DELETE', 'GET', 'PATCH', 'POST', 'PUT']);
/** Non-resource paths with a series of their own. All others share one with an empty `subresource`. */
const PATHS: ReadonlySet<string> = new Set([
  '/healthz',
  '/livez',
  '/readyz',
  '/metrics',
  '/openapi/v2',
  '/version',
  '/api',
  '/apis',
]);

export function verbOf(info: RequestInfo, method: string, isApply = false): string {
  if (isLongRunning(info)) return 'CONNECT';
  if (info.isResourceRequest && (info.verb === 'list' || info.verb === 'watch')) return info.verb.toUpperCase();
  if (isApply) return 'APPLY';
  if (method === 'HEAD') return 'GET';
  return METHODS.has(method) ? method : 'other';
}

/** A list keeps the scope of its path, even if a field selector names one object. */
function scopeOf({ name, verb, namespace }: RequestInfo): string {
  if ((name !== '' && verb !== 'list') || verb === 'create') return 'resource';
  return namespace === '' ? 'cluster' : 'namespace';
}

const pathLabel = (path: string): string => (PATHS.has(path) ? path : (/^\/(openapi\/v3(\/|$))/.exec(path)?.[1] ?? ''));

export const componentOf = (info: RequestInfo): string => (info.isResourceRequest ? 'apiserver' : '');

/** The values of {@link REQUEST_LABELS}. */
export function labelsOf(info: RequestInfo, verb: string): string[] {
  if (!info.isResourceRequest) return ['', '', '', pathLabel(info.path), verb, ''];
  return [info.group, info.resource, scopeOf(info), info.subresource, verb, info.version];
}

/** The labels of `apiserver_requested_deprecated_apis`. */
export function deprecationLabelsOf(
  { group, version, resource, subresource }: RequestInfo,
  release: Release,
): string[] {
  const row = knownApis(release)
    .get(group === '' ? version : `${group}/${version}`)
    ?.get(resource);
  return [group, (row && deprecationOf(row)?.removedRelease) ?? '', resource, subresource, version];
}

export function dryRunOf(values: readonly string[]): string {
  if (!values[0]) return '';
  return values.every((value) => value === 'All') ? 'All' : 'invalid';
}
