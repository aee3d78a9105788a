/** What a rule of an HTTPRoute does with one request: it chooses a backend, and applies the filters of both. */
import { sum } from '../../../util/counts.ts';
import { trimRight } from '../../../util/go-strings.ts';
import { spend } from '../../../util/work-meter.ts';
import { Page, sentenceOf } from '../page.ts';
import type { Route } from '../plan.ts';
import { foldedName } from '../pod-request.ts';
import type { Redirect } from '../rewrites.ts';
import { backendKey } from '../services.ts';
import { type PodRequest, requireOneReading, type Target } from '../target.ts';
import { applyCors, corsResponseOf } from './cors.ts';
import type { HeaderChanges, HttpRule, PathChange, RedirectFilter, WeightedBackend } from './types.ts';

/** For each character of a header's name. */
const NAME_STEPS = 5;

export interface Filtered {
  /** With the chosen backend. */
  route: Route;
  /** The path and query for the pod, or the edge's own response. */
  destination: string | Redirect;
  headers: PodRequest['headers'];
  /** Replaces the `Host` that the pod gets. */
  host?: string | undefined;
  filterResponse?(headers: Headers): void;
}

export interface Exchange {
  method: string;
  request: PodRequest;
  /** The origin that a generated one stands for. */
  aliasOf(origin: string): string | undefined;
  /** A probe names its backend by `backendKey`. */
  probed?: string | undefined;
}

function choose({ backends }: HttpRule, probed: string | undefined): WeightedBackend | undefined {
  const weighted = backends.filter(
    ({ weight, backend }) => weight > 0 && (probed ?? backendKey(backend)) === backendKey(backend),
  );
  let point = Math.random() * sum(weighted.map(({ weight }) => weight));
  return weighted.find(({ weight }) => {
    point -= weight;
    return point < 0;
  });
}

/** What follows the matched prefix, escaped as the visitor has escaped it. */
function restOf(path: string, prefix: string): string {
  const character = /(?:\/|%2f)+|%[0-9a-f]{2}|./gisy;
  for (let left = trimRight(prefix, '/').length; left > 0; left--) character.test(path);
  return path.slice(character.lastIndex);
}

function changedPath(change: PathChange | undefined, route: Route, { path }: Target): string {
  if (change === undefined) return path;
  const result = change.replaces === 'path' ? change.value : trimRight(change.value, '/') + restOf(path, route.path);
  const absolute = result.startsWith('/') ? result : `/${result}`;
  requireOneReading(absolute);
  return absolute;
}

function redirectOf(filter: RedirectFilter, route: Route, { host, target }: PodRequest): Redirect {
  const { scheme = 'https', hostname, port, statusCode } = filter;
  const suffix = port === undefined || port === (scheme === 'https' ? 443 : 80) ? '' : `:${port}`;
  const authority = hostname === undefined ? host : hostname + suffix;
  return {
    status: statusCode,
    location: `${scheme}://${authority}${changedPath(filter.path, route, target)}${target.query}`,
  };
}

/** A header that is set or removed goes in every spelling that a pod might take for it. */
function changedHeaders(given: PodRequest['headers'], { set, add, remove }: HeaderChanges): PodRequest['headers'] {
  spend(NAME_STEPS * sum(Object.keys(given).map(({ length }) => length)));
  const dropped = new Set([...set.map(([name]) => name), ...remove].map(foldedName));
  const headers = new Map([...Object.entries(given).filter(([name]) => !dropped.has(foldedName(name))), ...set]);
  for (const [name, value] of add)
    headers.set(name, headers.has(name) ? `${headers.get(name)}${name === 'cookie' ? '; ' : ','}${value}` : value);
  for (const name of remove) headers.delete(name);
  return Object.fromEntries(headers);
}

function changeResponse(headers: Headers, { set, add, remove }: HeaderChanges): void {
  for (const [name, value] of set) headers.set(name, value);
  for (const [name, value] of add) headers.append(name, value);
  for (const name of remove) headers.delete(name);
}

/** For a route of an HTTPRoute whose rule is not refused. Throws 500 if the request has no valid backend. */
export function applyRule(route: Route, { method, request, aliasOf, probed }: Exchange): Filtered {
  const { rule } = route.http!;
  const chosen = rule.filters.redirect ? undefined : choose(rule, probed);
  const layers = chosen ? [rule.filters, chosen.filters] : [rule.filters];
  const { cors, redirect } = { ...rule.filters, ...chosen?.filters };
  const crossOrigin = cors && corsResponseOf(cors, method, request, aliasOf);
  const filterResponse = (headers: Headers): void => {
    if (cors) applyCors(headers, cors, crossOrigin!);
    for (const { response } of layers) if (response) changeResponse(headers, response);
  };
  if (crossOrigin?.isPreflight) return { route, destination: { status: 204 }, headers: {}, filterResponse };
  if (chosen?.fault) throw new Page(500, sentenceOf(chosen.fault.message));
  if (redirect) return { route, destination: redirectOf(redirect, route, request), headers: {}, filterResponse };
  if (chosen === undefined) throw new Page(500, sentenceOf(`${rule.title} of the HTTPRoute has no backend`));
  const [general, own] = layers.map(({ rewrite }) => rewrite);
  return {
    route: { ...route, backend: chosen.backend },
    destination: changedPath(own?.path ?? general?.path, route, request.target) + request.target.query,
    headers: layers.reduce((all, one) => (one.request ? changedHeaders(all, one.request) : all), request.headers),
    host: own?.hostname ?? general?.hostname,
    filterResponse,
  };
}
