/** Chooses the route of a request among the Ingresses and HTTPRoutes of a namespace. */

import type { KubeObject } from '../../machinery/api/object.ts';
import { isGeneratedHost, ruleHostsOf } from '../../machinery/meta/ingress.ts';
import { spend } from '../../util/work-meter.ts';
import { labelOf, servedLabelOf } from '../config/ingress-names.ts';
import type { Merged, Served } from './canaries.ts';
import { addGuards, emptyGuards, type Guards, guardOf, isOrphan, wildcardsOf } from './guarded-paths.ts';
import { examplePathOf, meetsConditions, NO_VALUES, outranks, pathCaptures, rankOf, type Values } from './matching.ts';
import { kindOfOwner } from './owners.ts';
import { meterPatterns } from './patterns.ts';
import type { Plan, Route } from './plan.ts';
import { addRedirectHosts, type RedirectHosts } from './redirect-hosts.ts';
import { RouteIndex } from './route-index.ts';
import { escapePath } from './target.ts';

/** To hash the names of a host, and to compare a path with a route. */
const [HOST_STEPS, COMPARE_STEPS] = [4_000, 10];

/** The routes that share a host. */
export interface HostRoutes {
  routes: Route[];
  /** Gives positions in `routes`. */
  index: RouteIndex<number>;
  /** An Ingress has made all paths of Ingresses regular expressions. */
  usesRegex: boolean;
  appRoot: string | undefined;
}

/** Routes that can serve each other's names. A namespace has one such scope, and each listener of a Gateway its own. */
export interface Scope {
  /** By the host of their rule. In a namespace's scope, rules without a host are under `hostlessKey`. */
  paths: Map<string, HostRoutes>;
  guards: Guards;
}

/** What one generated name stands for. */
export interface Site extends Pick<Plan, 'protection' | 'defaultRoute'> {
  /** Its owner: the name of an Ingress, or `ownerOf` an HTTPRoute or Gateway. */
  ingress: string;
  /** Of the rule, or empty. */
  host: string;
  /** The name is the rule's host, so no hash proves that it belongs to this owner. */
  isClaimed: boolean;
  /** Set for the name of a Gateway. */
  listener?: Scope;
  /** Its Gateway admits the routes of other namespaces. */
  isShared?: boolean;
  /** Why all requests get 500. */
  refusal?: string | undefined;
}

/** The routing table of one namespace. Keys are names that users choose, so these are maps. */
export interface Rules extends Scope {
  /** By label. */
  sites: Map<string, Site>;
  /** By an owner and the host of a rule. */
  labels: Map<string, Map<string, string>>;
  listeners: Scope[];
  canaries: Merged['canaries'];
  redirectHosts: RedirectHosts;
}

export interface Match {
  route: Route;
  captures: string[];
}

export const emptyRules = (): Rules => ({
  sites: new Map(),
  paths: new Map(),
  labels: new Map(),
  listeners: [],
  guards: emptyGuards(),
  canaries: new Map(),
  redirectHosts: new Map(),
});

/** Rules without a host belong to their owner alone. No host has a space. */
export const hostlessKey = (owner: string): string => ` ${owner}`;

export function addRoute({ paths }: Scope, key: string, route: Route): void {
  const host = paths.get(key) ?? { routes: [], index: new RouteIndex(), usesRegex: false, appRoot: undefined };
  paths.set(key, host);
  host.index.add(route, host.routes.push(route) - 1);
  host.usesRegex ||= route.usesRegex;
  host.appRoot ??= route.options.appRoot;
}

/** Gives the object a name for each of the sites, which are all its own. Returns the labels by host. */
export function addSites(
  rules: Rules,
  uid: string,
  object: KubeObject,
  sites: Omit<Site, 'isClaimed'>[],
): Map<string, string> {
  spend(HOST_STEPS * sites.length);
  const labels = new Map<string, string>();
  for (const one of sites) {
    const [site, derived] = [{ ...one, isClaimed: false }, labelOf(uid, object, one.host)];
    const label = isGeneratedHost(site.host) ? servedLabelOf(uid, object, site.host) : derived;
    const isClaimed = label !== derived && label !== labelOf(uid, object, '');
    if (!isClaimed || !rules.sites.has(label)) rules.sites.set(label, { ...site, isClaimed });
    // Replaces a claim, and keeps the name that a rule with a generated host had in 0.3.0.
    rules.sites.set(derived, site);
    rules.labels.set(site.ingress, labels.set(site.host, label));
  }
  return labels;
}

/** `served`: for a canary, what remains of its plan. */
export function addIngress(rules: Rules, uid: string, object: KubeObject, plan: Plan, served: Served = plan): void {
  const [ingress, { protection }, { defaultRoute, hostless = [] }] = [object.metadata.name!, plan, served];
  const sites = ruleHostsOf(object).map((host) => ({ ingress, host, defaultRoute, protection }));
  const labels = addSites(rules, uid, object, sites);
  addGuards(rules.guards, ingress, plan, labels);
  addRedirectHosts(rules.redirectHosts, plan, labels);
  for (const route of [...served.routes, ...hostless]) addRoute(rules, route.host || hostlessKey(ingress), route);
}

export const hostlessRoutes = (rules: Rules, { listener, ingress }: Site): HostRoutes | undefined =>
  listener ? listener.paths.get('') : rules.paths.get(hostlessKey(ingress));

/** Among equals, an Ingress wins on its own name. HTTPRoutes go by age on all names. */
function ownership({ ingress, http }: Route, site: Site): number {
  if (http !== undefined) return kindOfOwner(site.ingress) === 'Ingress' ? -1 : 1;
  return ingress === site.ingress ? 2 : 0;
}

/** `isDeep`: the hosts are wildcards that stand for several labels, which those of Ingresses do not. */
function bestMatch(hosts: HostRoutes[], site: Site, path: string, values: Values, isDeep = false): Match | undefined {
  const usesRegex = hosts.some((host) => host.usesRegex);
  let [best, bestRank] = [undefined as Match | undefined, [-1]];
  for (const [i, { routes, index }] of hosts.entries())
    for (const position of index.candidates(path, usesRegex, values)) {
      const route = routes[position]!;
      spend(COMPARE_STEPS + (route.path.length >> 3));
      const rank = [...rankOf(route, usesRegex), ownership(route, site), -i, -position];
      if ((isDeep && route.http === undefined) || !outranks(rank, bestRank)) continue;
      const captures = pathCaptures(route, usesRegex, path);
      if (captures !== undefined && meetsConditions(route, values)) [best, bestRank] = [{ route, captures }, rank];
    }
  return best;
}

/**
 * Charts split one host's paths over several objects, so those of a scope are merged by host. The most specific host with
 * a match wins. `path`: as `Target.matched`. `hostname`: the generated name, which rules may have too.
 */
export function routeFor(
  rules: Rules,
  site: Site,
  path: string,
  hostname = site.host,
  values: Values = NO_VALUES,
): Match | undefined {
  const { paths } = site.listener ?? rules;
  const named = [...new Set([site.host, hostname])].flatMap((host) => (host && paths.get(host)) || []);
  let match = bestMatch(named, site, path, values);
  for (const [i, wildcard] of wildcardsOf(site.host).entries())
    match ??= bestMatch([paths.get(wildcard) ?? []].flat(), site, path, values, i > 0);
  match ??= bestMatch([hostlessRoutes(rules, site) ?? []].flat(), site, path, values);
  return match ?? (site.defaultRoute && { route: site.defaultRoute, captures: [] });
}

/** Why a public cluster does not serve a request, as the end of a sentence. The arguments are those of {@link routeFor}. */
export function protectionOf(
  rules: Rules,
  site: Site,
  path: string,
  match: Match | undefined,
  hostname = site.host,
  values: Values = NO_VALUES,
): string | undefined {
  const { guards } = site.listener ?? rules;
  const own = site.protection ?? match?.route.protection;
  const protection = own ?? (match && guardOf(guards, [site.host, hostname], path, match.route, values)?.protection);
  if (protection !== undefined) return `the ${protection} restricts access or may do so, and is not enforced here`;
  if (match === undefined || !isOrphan(guards, match.route)) return undefined;
  return `it is a ${match.route.role}, and the Ingress whose protections it would get is not in its namespace`;
}

/** As {@link protectionOf}, for what no cluster serves: a request that is meant for a rule which cannot be honored. */
export function refusalOf(...request: Required<Parameters<typeof protectionOf>>): string | undefined {
  const [rules, site, path, match, hostname, values] = request;
  const { guards } = site.listener ?? rules;
  const own = site.refusal ?? match?.route.http?.rule.refusal;
  return own ?? (match && guardOf(guards, [site.host, hostname], path, match.route, values, true)?.protection);
}

function entryPathAmong(routes: readonly Route[]): string | undefined {
  const serves = (route: Route, path: string): boolean => pathCaptures(route, route.usesRegex, path) !== undefined;
  if (routes.some((route) => route.options.appRoot !== undefined || serves(route, '/'))) return '/';
  return routes
    .map((route) => ({ route, path: examplePathOf(route) }))
    .sort((a, b) => a.path.length - b.path.length)
    .find(({ route, path }) => path.startsWith('/') && serves(route, path))?.path;
}

/** Where a visitor of each host should begin: the root, or else the shortest path that is served. Escaped. */
export function entryPathsOf({
  routes,
  defaultRoute,
}: Pick<Plan, 'routes' | 'defaultRoute'>): (host: string) => string {
  const paths = new Map<string, string | undefined>();
  const findAll = (): void => {
    for (const [host, own] of Map.groupBy(routes, (route) => route.host)) paths.set(host, entryPathAmong(own));
  };
  if (defaultRoute === undefined) meterPatterns(findAll, () => undefined);
  return (host) => escapePath(paths.get(host) ?? paths.get('') ?? '/');
}
