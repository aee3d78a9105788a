/**
 * Decides whether a host and path are protected, across all Ingresses of a namespace. The edge asks for each request, and
 * the warnings ask for each route.
 */
import { isGeneratedHost } from '../../machinery/meta/ingress.ts';
import { trimRight } from '../../util/go-strings.ts';
import { spend } from '../../util/work-meter.ts';
import { capturesOf, exampleOf, literalStartOf } from './patterns.ts';
import type { Plan, Route } from './plan.ts';
import { mergeSlashes } from './target.ts';

const GUARD_STEPS = 50;

/** A protection of an Ingress, and the paths that it holds for. */
export interface Guard {
  ingress: string;
  protection: string;
  /** Undefined for all paths of the host. */
  route: Route | undefined;
  services: ReadonlySet<string>;
}

export interface Guards {
  /** By {@link keyOf} a host. */
  byHost: Map<string, Guard[]>;
  /** The hosts on which all paths are regular expressions. */
  regexHosts: Set<string>;
  /** What a canary or a minion depends on, by {@link placeOf}. */
  parents: Set<string>;
}

export const emptyGuards = (): Guards => ({ byHost: new Map(), regexHosts: new Set(), parents: new Set() });

/** A rule may have another Ingress's generated name as its host. The dot keeps a label apart from other hosts. */
const keyOf = (host: string): string => (isGeneratedHost(host) ? `.${host.split('.')[0]}` : host);

const placeOf = (role: Route['role'], host: string, path: string): string =>
  role === 'canary' ? `canary ${host} ${trimRight(path, '/')}` : `minion ${host}`;

export const wildcardOf = (host: string): string => host.replace(/^[^.]*/, '*');

/** `labels`: the generated names of the Ingress, by the host of their rule. */
export function addGuards(guards: Guards, ingress: string, plan: Plan, labels: ReadonlyMap<string, string>): void {
  const { protection, defaultRoute, role } = plan;
  const routes = defaultRoute ? [...plan.routes, defaultRoute] : plan.routes;
  for (const { host, path, usesRegex } of routes) {
    if (usesRegex) guards.regexHosts.add(host);
    if (role !== 'canary') guards.parents.add(placeOf('canary', host, path));
  }
  if (role === 'master') for (const host of labels.keys()) guards.parents.add(placeOf('minion', host, ''));
  if (protection === undefined) return;
  const services = new Set(routes.map(({ backend }) => backend.service));
  const add = (host: string, route: Route | undefined): void => {
    for (const key of new Set([keyOf(host), `.${labels.get(host) ?? ''}`])) {
      if (!guards.byHost.has(key)) guards.byHost.set(key, []);
      guards.byHost.get(key)!.push({ ingress, protection, route, services });
    }
  };
  for (const route of plan.protectsHosts ? [] : plan.routes) add(route.host, route);
  for (const host of labels.keys())
    if (plan.protectsHosts || defaultRoute) add(host, plan.protectsHosts ? undefined : defaultRoute);
}

/** A canary or a minion gets its protections from another Ingress. If that is not in the namespace, they are unknown. */
export const isOrphan = ({ parents }: Guards, { role, host, path, options }: Route): boolean =>
  (role === 'canary' || role === 'minion') && !options.servesUnprotected && !parents.has(placeOf(role, host, path));

/** Servers differ in how they read a semicolon and a backslash. */
const readingsOf = (path: string): string[] => [
  ...new Set([path, path.replace(/[;\\]/g, '/'), path.replaceAll('\\', '/').replace(/;[^/]*/g, '')].map(mergeSlashes)),
];

/** Generous, as nginx's locations are: `/admin` also covers `/admin.php` unless it is a `Prefix`. */
function covers({ path, type }: Route, isPattern: boolean, requested: string): boolean {
  spend(path.length >> 2);
  if (isPattern && capturesOf(path, requested) !== undefined) return true;
  if (type === 'Exact') return requested === path;
  return `${requested}/`.startsWith(type === 'Prefix' ? `${trimRight(path, '/')}/` : path);
}

/** Even numbers, and odd ones for exact paths. A default backend ranks lowest. */
const rankOf = ({ path, type }: Route): number =>
  path === '' ? -1 : 2 * trimRight(path, '/').length + Number(type === 'Exact');

/** Only a more specific path is an exception to a protection. A pattern is not more specific just because it is longer. */
function isException(matched: Route, guarded: Route, isPattern: boolean): boolean {
  if (isPattern && literalStartOf(guarded.path).length > literalStartOf(matched.path).length) return false;
  return rankOf(matched) > rankOf(guarded);
}

/**
 * Rules without a host have names of their own, and charts commonly give them the same paths. So one application closes
 * only the longer paths of another, unless they share a Service or one depends on the other.
 */
function isSeparate(guard: Guard, matched: Route): boolean {
  if (matched.role !== undefined || guard.services.has(matched.backend.service)) return false;
  return guard.route === undefined || rankOf(guard.route) <= Math.max(0, rankOf(matched));
}

/** `hosts`: the host of the visited name's rule, and that name. `matched`: the route that would serve the path. */
export function guardOf(guards: Guards, hosts: readonly string[], path: string, matched: Route): Guard | undefined {
  const [named, readings] = [[...new Set(hosts)].filter(Boolean), readingsOf(path)];
  // Requests try these in order. A protection on an earlier host holds whatever the rank of the matched path.
  const tiers = [named, hosts[0] ? [wildcardOf(hosts[0])] : [], ['']];
  const usesRegex = (tier: string[]): boolean => tier.some((host) => guards.regexHosts.has(host));
  for (const tier of tiers) {
    const [isMatchedTier, isPattern] = [tier.includes(matched.host), usesRegex(tier)];
    const applies = (guard: Guard): boolean => {
      spend(GUARD_STEPS + (matched.path.length >> 2));
      const { route } = guard;
      if (tier[0] === '' && isSeparate(guard, matched)) return false;
      if (route === undefined) return true;
      if (route.path === '') return matched.path === '';
      spend(route.path.length >> 2);
      if (isMatchedTier && isException(matched, route, isPattern)) return false;
      return route.path === matched.path || readings.some((reading) => covers(route, isPattern, reading));
    };
    for (const host of tier) {
      const guard = guards.byHost.get(keyOf(host))?.find(applies);
      if (guard !== undefined) return guard;
    }
    if (isMatchedTier) break;
  }
  return undefined;
}

/** The guard that closes a route's own path, as {@link guardOf} finds it for a request. */
export function guardOfRoute(guards: Guards, host: string, route: Route): Guard | undefined {
  const path = guards.regexHosts.has(route.host) ? exampleOf(route.path) : route.path;
  return guardOf(guards, [host], path || '/', route);
}
