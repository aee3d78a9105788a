/**
 * Decides whether a host and path are protected, across all Ingresses and HTTPRoutes of a scope. The edge asks for each
 * request, and the warnings ask for each route.
 */

import { isGeneratedHost } from '../../machinery/meta/ingress.ts';
import { trimRight } from '../../util/go-strings.ts';
import { spend } from '../../util/work-meter.ts';
import type { Problem } from '../resources/pod-warnings.ts';
import {
  examplePathOf,
  exampleValuesOf,
  isPatternIn,
  meetsConditions,
  outranks,
  pathCaptures,
  rankOf,
  type Values,
} from './matching.ts';
import { kindOfOwner, titleOf } from './owners.ts';
import { literalStartOf, requiredStartOf } from './patterns.ts';
import { type Plan, type Route, servicesBehind, shownRoute } from './plan.ts';
import { SERVE_UNPROTECTED } from './protections.ts';
import { RouteIndex } from './route-index.ts';
import { mergeSlashes } from './target.ts';

const GUARD_STEPS = 50;
const MAX_ID_LENGTH = 200;

/** A protection, and the paths that it holds for. */
export interface Guard {
  /** Its owner. */
  ingress: string;
  protection: string;
  /** It stands for a rule that cannot be honored, and so also holds in a private cluster. */
  isRefusal?: boolean;
  /** Undefined for all paths of the host. */
  route: Route | undefined;
}

/** Guards that close the same requests, by owner. */
type Group = Map<string, Guard>;

export interface Guards {
  /** By {@link keyOf} a host. */
  byHost: Map<string, { groups: Map<string, Group>; index: RouteIndex<Group> }>;
  /** The owners of guards without a host, by the Services behind them. */
  byService: Map<string, Set<string>>;
  /** The hosts on which all paths of Ingresses are regular expressions. */
  regexHosts: Set<string>;
  /** What a canary or a minion depends on, by {@link placeOf}. */
  parents: Set<string>;
  /** On a listener of a Gateway, all rules without a host share one name. */
  isListener: boolean;
}

export const emptyGuards = (isListener = false): Guards => ({
  byHost: new Map(),
  byService: new Map(),
  regexHosts: new Set(),
  parents: new Set(),
  isListener,
});

/** A rule may have another Ingress's generated name as its host. The dot keeps a label apart from other hosts. */
const keyOf = (host: string): string => (isGeneratedHost(host) ? `.${host.split('.')[0]}` : host);

const placeOf = (role: Route['role'], host: string, path: string): string =>
  role === 'canary' ? `canary ${host} ${trimRight(path, '/')}` : `minion ${host}`;

/** The wildcards that cover a host, the most specific first. */
export const wildcardsOf = (host: string): string[] =>
  [...host.matchAll(/\./g)].map(({ index }) => `*${host.slice(index)}`);

const isOfIngress = ({ ingress }: Guard): boolean => kindOfOwner(ingress) === 'Ingress';

/** `label`: the generated name of the guard's host, if it has one of its own. */
export function addGuard({ byHost }: Guards, host: string, label: string | undefined, guard: Guard): void {
  const { ingress, route, isRefusal } = guard;
  const { conditions, specificity } = route?.http ?? {};
  const text = JSON.stringify([isRefusal, isOfIngress(guard), route?.type, route?.path, conditions, specificity]);
  spend(text.length);
  // Each host of an HTTPRoute would keep a copy of a long match, so that has a group of its own.
  const id = route?.http && text.length > MAX_ID_LENGTH ? `${isRefusal} ${route.http.order}` : text;
  for (const key of new Set([keyOf(host), label ? `.${label}` : []].flat())) {
    const own = byHost.get(key) ?? { groups: new Map<string, Group>(), index: new RouteIndex<Group>() };
    const group: Group = own.groups.get(id) ?? new Map();
    if (group.size === 0) own.index.add(route, group);
    if (!group.has(ingress)) group.set(ingress, guard);
    own.groups.set(id, group);
    byHost.set(key, own);
  }
}

export function addGuardedServices({ byService }: Guards, owner: string, services: readonly string[]): void {
  for (const service of services) byService.set(service, (byService.get(service) ?? new Set()).add(owner));
}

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
  if (labels.has('')) addGuardedServices(guards, ingress, routes.flatMap(servicesBehind));
  const add = (host: string, route: Route | undefined): void =>
    addGuard(guards, host, labels.get(host), { ingress, protection, route });
  for (const route of plan.protectsHosts ? [] : plan.routes) add(route.host, route);
  for (const host of labels.keys())
    if (plan.protectsHosts || defaultRoute) add(host, plan.protectsHosts ? undefined : defaultRoute);
}

/** A canary or a minion gets its protections from another Ingress. If that is not in the namespace, they are unknown. */
export const isOrphan = ({ parents }: Guards, { role, host, path, options }: Route): boolean =>
  (role === 'canary' || role === 'minion') && !options.servesUnprotected && !parents.has(placeOf(role, host, path));

/** Servers differ in how they read a semicolon and a backslash. */
export const readingsOf = (path: string): string[] => [
  ...new Set([path, path.replace(/[;\\]/g, '/'), path.replaceAll('\\', '/').replace(/;[^/]*/g, '')].map(mergeSlashes)),
];

/** Generous, as nginx's locations are: `/admin` also covers `/admin.php` unless it is a `Prefix`. */
function covers(route: Route, usesRegex: boolean, requested: string): boolean {
  const { path, type } = route;
  spend(path.length >> 2);
  if (isPatternIn(route, usesRegex) && pathCaptures(route, true, requested) !== undefined) return true;
  if (type === 'Exact' || type === 'RegularExpression') return requested === path;
  return `${requested}/`.startsWith(type === 'Prefix' ? `${trimRight(path, '/')}/` : path);
}

/** Even numbers, and odd ones for exact paths. A default backend ranks lowest. */
export const depthOf = ({ path, type }: Pick<Route, 'type' | 'path'>): number =>
  path === '' ? -1 : 2 * trimRight(path, '/').length + Number(type === 'Exact');

const startOf = ({ type, path }: Route): string =>
  trimRight(type === 'RegularExpression' ? requiredStartOf(path) : path, '/');

/**
 * Only a more specific path is an exception to a protection. A pattern is not more specific just because it is longer.
 * Between HTTPRoutes the specification's precedence decides, which does not cover patterns.
 */
function isException(matched: Route, guarded: Route, usesRegex: boolean): boolean {
  const isVague = matched.type === 'RegularExpression' && matched.path !== guarded.path;
  if (isVague && startOf(matched).length <= startOf(guarded).length) return false;
  if (matched.http && guarded.http)
    return outranks([...rankOf(matched, false), -matched.http.order], [...rankOf(guarded, false), -guarded.http.order]);
  const isPattern = usesRegex || guarded.type === 'RegularExpression';
  if (isPattern && literalStartOf(guarded.path).length > literalStartOf(matched.path).length) return false;
  return depthOf(matched) > depthOf(guarded);
}

/**
 * Rules without a host have names of their own, and charts commonly give them the same paths. So one application closes
 * only the longer paths of another, unless they share a Service or one depends on the other.
 */
function relatedIn({ byService }: Guards, group: Group, first: Guard, matched: Route): Guard | undefined {
  const isLonger = first.route !== undefined && depthOf(first.route) > Math.max(0, depthOf(matched));
  if (matched.role !== undefined || isLonger) return first;
  for (const service of servicesBehind(matched)) {
    const owners = byService.get(service) ?? new Set();
    const names = (owners.size < group.size ? owners : group).keys();
    const owner = names.find((name) => {
      spend(1);
      return owners.has(name) && group.has(name);
    });
    if (owner !== undefined) return group.get(owner);
  }
  return group.get(matched.ingress);
}

/**
 * `hosts`: the host of the visited name's rule, and that name. `matched`: the route that would serve the path.
 * `isRefusal`: looks for rules that cannot be honored, instead of protections.
 */
export function guardOf(
  guards: Guards,
  hosts: readonly string[],
  path: string,
  matched: Route,
  values: Values,
  isRefusal = false,
): Guard | undefined {
  if (guards.byHost.size === 0) return undefined;
  const [named, readings] = [[...new Set(hosts)].filter(Boolean), readingsOf(path)];
  // Requests try these in order. A protection on an earlier host holds whatever the rank of the matched path.
  const tiers = [named, ...wildcardsOf(hosts[0]!).map((wildcard) => [wildcard]), ['']];
  for (const [level, tier] of tiers.entries()) {
    const [isMatchedTier, usesRegex] = [tier.includes(matched.host), tier.some((host) => guards.regexHosts.has(host))];
    const applies = (guard: Guard): boolean => {
      const { route } = guard;
      // The wildcard of an Ingress stands for one label.
      if (level > 1 && tier[0] !== '' && isOfIngress(guard)) return false;
      if (route === undefined) return true;
      if (route.path === '') return matched.path === '';
      spend(route.path.length >> 2);
      // The guards of a route without a host are also found under its name, which comes earlier.
      const isRival = isMatchedTier || (route.http !== undefined && route.host === matched.host);
      if (isRival && isException(matched, route, usesRegex)) return false;
      const isCovered = route.path === matched.path || readings.some((reading) => covers(route, usesRegex, reading));
      return isCovered && meetsConditions(route, values);
    };
    const indexes = tier.flatMap((host) => guards.byHost.get(keyOf(host))?.index ?? []);
    const found = indexes.flatMap((index) =>
      [...new Set([...readings, matched.path])].flatMap((one) => [...index.candidates(one, usesRegex, values)]),
    );
    for (const group of new Set(found)) {
      spend(GUARD_STEPS + (matched.path.length >> 2));
      const first = group.values().next().value!;
      const guard = tier[0] === '' && !guards.isListener ? relatedIn(guards, group, first, matched) : first;
      if (guard !== undefined && (guard.isRefusal ?? false) === isRefusal && applies(guard)) return guard;
    }
    if (isMatchedTier) break;
  }
  return undefined;
}

/** The guard that closes a route's own path, as {@link guardOf} finds it for a request. */
export function guardOfRoute(guards: Guards, host: string, route: Route, isRefusal = false): Guard | undefined {
  const [path, values] = [examplePathOf(route, guards.regexHosts.has(route.host)), exampleValuesOf(route)];
  return guardOf(guards, [host], path || '/', route, () => values, isRefusal);
}

/** What the owner of a route is told about another's guard that closes it. */
export function closedBy({ ingress, protection, isRefusal }: Guard, route: Route): Problem {
  if (isRefusal) {
    const message = `${shownRoute(route)} gets 500, because it is shared with the ${titleOf(ingress)}, whose ${protection}`;
    return { reason: 'RuleClosed', message };
  }
  const cause = `${protection} of the ${titleOf(ingress)} also holds for ${shownRoute(route)}, but is not enforced`;
  const outcome = `A public cluster does not serve it, unless that ${kindOfOwner(ingress)} has the annotation "${SERVE_UNPROTECTED}: true"`;
  return { reason: 'ProtectionNotEnforced', message: `${cause}. ${outcome}` };
}
