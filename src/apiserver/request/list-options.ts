import type { Resource } from '../../machinery/api/resource.ts';
import { badRequest, causes, invalid, plainError, type StatusCause } from '../../machinery/status/status.ts';
import type { Consistency, Requirement, Revision } from '../../protocol/storage/keyspace.ts';
import { integerFault, queryFlag, queryInteger } from './numbers.ts';
import { parseFieldSelector, parseLabelSelector } from './selectors.ts';

/** metav1.ListOptions of a list, watch or deletecollection request, parsed and checked. */
export interface ListOptions {
  watch: boolean;
  labels: Requirement[];
  fields: Requirement[];
  limit: number;
  continue: string;
  /** `undefined` when absent; 0 means "any". */
  resourceVersion: Revision | undefined;
  resourceVersionMatch: '' | 'Exact' | 'NotOlderThan';
  timeoutSeconds: number | undefined;
  allowWatchBookmarks: boolean;
  sendInitialEvents: boolean | undefined;
  /** The client asked for `sendInitialEvents`, which is also the default of a watch without a resourceVersion. */
  streamsList: boolean;
}

/** Go's query conversion: present and neither `0` nor `false` is true. */
function flag(query: URLSearchParams, name: string): boolean | undefined {
  const value = query.get(name);
  return value === null ? undefined : queryFlag(value);
}

function integer(query: URLSearchParams, name: string): number | undefined {
  const value = query.get(name);
  return value === null ? undefined : queryInteger(value);
}

/** Parses a resourceVersion; `undefined` when empty. Throws 400 for a `list`; a read or watch fails with 500, as upstream. */
export function parseResourceVersion(text: string | null, list = false): Revision | undefined {
  if (text === null || text === '') return undefined;
  const why = integerFault(text, 64, true);
  if (why === undefined) return Number(text);
  const fault = `resourceVersion: Invalid value: ${JSON.stringify(text)}: ${why}`;
  throw list ? badRequest(`invalid resource version: ${fault}`) : plainError(fault);
}

/**
 * Reads and checks list options as upstream does: bad numbers and selectors are 400, bad combinations 422 with causes
 * on `ListOptions.meta.k8s.io`; what a watch from no version or 0 begins with ends with a bookmark. `forceWatch` is set for the deprecated `/watch/` paths;
 * `watchList` is the feature gate.
 */
export function parseListOptions(
  query: URLSearchParams,
  resource: Resource,
  forceWatch = false,
  watchList = true,
): ListOptions {
  const watch = forceWatch || (flag(query, 'watch') ?? false);
  const match = query.get('resourceVersionMatch') ?? '';
  const resourceVersion = query.get('resourceVersion') ?? '';
  const legacy = watchList && watch && match === '' && (resourceVersion === '' || resourceVersion === '0');
  const asked = flag(query, 'sendInitialEvents');
  const sendInitialEvents = asked ?? (legacy ? true : undefined);
  const token = query.get('continue') ?? '';
  const limit = integer(query, 'limit') ?? 0;
  const timeoutSeconds = integer(query, 'timeoutSeconds');
  const labels = parseLabelSelector(query.get('labelSelector') ?? '');
  const found = watch
    ? watchFaults(match, asked, token, { legacy, watchList })
    : listFaults(match, resourceVersion, sendInitialEvents, token);
  if (found.length > 0) throw invalid({ group: 'meta.k8s.io', name: 'ListOptions' }, '', found);
  return {
    watch,
    labels,
    fields: parseFieldSelector(query.get('fieldSelector') ?? '', resource),
    limit: Math.max(0, limit),
    continue: token,
    resourceVersion: parseResourceVersion(resourceVersion, !watch),
    resourceVersionMatch: match as ListOptions['resourceVersionMatch'],
    timeoutSeconds,
    allowWatchBookmarks: flag(query, 'allowWatchBookmarks') ?? false,
    sendInitialEvents,
    streamsList: asked === true,
  };
}

function listFaults(
  match: string,
  version: string,
  sendInitialEvents: boolean | undefined,
  token: string,
): StatusCause[] {
  const out: StatusCause[] = [];
  const field = 'resourceVersionMatch';
  if (match !== '') {
    if (version === '')
      out.push(causes.forbidden(field, 'resourceVersionMatch is forbidden unless resourceVersion is provided'));
    if (token !== '') out.push(causes.forbidden(field, 'resourceVersionMatch is forbidden when continue is provided'));
    if (match !== 'Exact' && match !== 'NotOlderThan') out.push(unsupported(match, ['Exact', 'NotOlderThan', '']));
    if (match === 'Exact' && version === '0')
      out.push(causes.forbidden(field, 'resourceVersionMatch "exact" is forbidden for resourceVersion "0"'));
  }
  if (sendInitialEvents !== undefined)
    out.push(causes.forbidden('sendInitialEvents', 'sendInitialEvents is forbidden for list'));
  return out;
}

function watchFaults(
  match: string,
  sendInitialEvents: boolean | undefined,
  token: string,
  { legacy, watchList }: { legacy: boolean; watchList: boolean },
): StatusCause[] {
  const out: StatusCause[] = [];
  const field = 'resourceVersionMatch';
  if (sendInitialEvents !== undefined && match !== 'NotOlderThan')
    out.push(causes.forbidden(field, 'sendInitialEvents requires setting resourceVersionMatch to NotOlderThan'));
  if (sendInitialEvents !== undefined && !watchList)
    out.push(
      causes.forbidden(
        'sendInitialEvents',
        'sendInitialEvents is forbidden for watch unless the WatchList feature gate is enabled',
      ),
    );
  if (match !== '') {
    if (sendInitialEvents === undefined)
      out.push(
        causes.forbidden(field, 'resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided'),
      );
    if (match !== 'NotOlderThan') out.push(unsupported(match, ['NotOlderThan']));
    if (token !== '') out.push(causes.forbidden(field, 'resourceVersionMatch is forbidden when continue is provided'));
  }
  if (token !== '' && legacy && sendInitialEvents === undefined)
    out.push(causes.forbidden(field, 'resourceVersionMatch is forbidden when continue is provided'));
  return out;
}

const unsupported = (value: string, supported: string[]): StatusCause => ({
  reason: 'FieldValueNotSupported',
  message: `Unsupported value: ${JSON.stringify(value)}: supported values: ${supported.map((s) => JSON.stringify(s)).join(', ')}`,
  field: 'resourceVersionMatch',
});

/** How fresh a list without a continue token must be, as upstream's watch cache reads resourceVersion and its match. */
export function listConsistency(options: ListOptions): Consistency {
  const { resourceVersion, resourceVersionMatch: match, limit } = options;
  if (resourceVersion === undefined) return { type: 'linearizable' };
  if (resourceVersion === 0) return { type: 'any' };
  const exact = match === 'Exact' || (match === '' && limit > 0);
  return { type: exact ? 'exact' : 'notOlderThan', revision: resourceVersion };
}
