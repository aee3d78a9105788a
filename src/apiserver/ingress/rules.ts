/** Chooses the route of a request among the Ingresses of a namespace. */
import type { KubeObject } from '../../machinery/api/object.ts';
import { ruleHostsOf } from '../../machinery/meta/ingress.ts';
import { trimRight } from '../../util/go-strings.ts';
import { spend } from '../../util/work-meter.ts';
import { labelOf, servedLabelOf } from '../config/ingress-names.ts';
import type { Merged, Served } from './canaries.ts';
import { addGuards, emptyGuards, type Guards, guardOf, isOrphan, wildcardOf } from './guarded-paths.ts';
import { capturesOf, exampleOf, meterPatterns } from './patterns.ts';
import type { Plan, Route } from './plan.ts';
import { addRedirectHosts, type RedirectHosts } from './redirect-hosts.ts';
import { escapePath } from './target.ts';

/** To hash the names of a host, and to compare a path with a route. */
const [HOST_STEPS, COMPARE_STEPS] = [4_000, 10];

/** What one generated name stands for. */
export interface Site extends Pick<Plan, 'protection'>, Omit<Served, 'routes'> {
  ingress: string;
  /** Of the rule, or empty. */
  host: string;
  /** The name is the rule's host, so no hash proves that it belongs to this Ingress. */
  isClaimed: boolean;
}

/** The Ingresses of one namespace. Keys are names that users choose, so these are maps. */
export interface Rules {
  /** By label. */
  sites: Map<string, Site>;
  /** By the host of their rule. */
  paths: Map<string, Route[]>;
  /** By the name of an Ingress and the host of a rule. */
  labels: Map<string, Map<string, string>>;
  guards: Guards;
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
  guards: emptyGuards(),
  canaries: new Map(),
  redirectHosts: new Map(),
});

/** `served`: for a canary, what remains of its plan. */
export function addIngress(rules: Rules, uid: string, object: KubeObject, plan: Plan, served: Served = plan): void {
  const [ingress, { protection }, { defaultRoute, hostless: shared }] = [object.metadata.name!, plan, served];
  spend(HOST_STEPS * ruleHostsOf(object).length);
  const labels = new Map(ruleHostsOf(object).map((host) => [host, servedLabelOf(uid, object, host)]));
  rules.labels.set(ingress, labels);
  const hostless = labelOf(uid, object, '');
  for (const [host, label] of labels) {
    const site = { ingress, host, defaultRoute, protection, isClaimed: false, ...(shared && { hostless: shared }) };
    const isClaimed = label !== hostless;
    if (!isClaimed || !rules.sites.has(label)) rules.sites.set(label, { ...site, isClaimed });
    // Replaces a claim, and keeps the name that a rule with a generated host had in 0.3.0.
    rules.sites.set(labelOf(uid, object, host), site);
  }
  addGuards(rules.guards, ingress, plan, labels);
  addRedirectHosts(rules.redirectHosts, plan, labels);
  for (const route of served.routes) {
    if (!rules.paths.has(route.host)) rules.paths.set(route.host, []);
    rules.paths.get(route.host)!.push(route);
  }
}

/** Rules without a host belong to their Ingress, and to a canary that has the same path. */
export const hostlessRoutes = ({ paths }: Rules, site: Site): Route[] =>
  (paths.get('') ?? []).filter((route) => route.ingress === site.ingress || site.hostless?.has(route));

const literalOf = ({ path, type }: Route): string => (type === 'Exact' ? path : trimRight(path, '/'));

function literalCaptures(route: Route, requested: string): [] | undefined {
  const path = literalOf(route);
  return requested === path || (route.type !== 'Exact' && requested.startsWith(`${path}/`)) ? [] : undefined;
}

/** The longest path wins, then an exact one, then that of the site's own Ingress. */
function bestMatch(routes: readonly Route[], { ingress }: Site, requested: string): Match | undefined {
  const usesRegex = routes.some((route) => route.usesRegex);
  let [best, bestRank] = [undefined as Match | undefined, -1];
  for (const route of routes) {
    spend(COMPARE_STEPS + (route.path.length >> 3));
    const { length } = usesRegex ? route.path : literalOf(route);
    const rank = 4 * length + 2 * Number(route.type === 'Exact') + Number(route.ingress === ingress);
    if (rank <= bestRank) continue;
    const captures = usesRegex ? capturesOf(route.path, requested) : literalCaptures(route, requested);
    if (captures !== undefined) [best, bestRank] = [{ route, captures }, rank];
  }
  return best;
}

/**
 * Charts split one host's paths over several Ingresses, so those of a namespace are merged by host.
 * `path`: as `Target.matched`. `hostname`: the generated name, which rules may have too.
 */
export function routeFor(rules: Rules, site: Site, path: string, hostname = site.host): Match | undefined {
  const { paths } = rules;
  const named = [...new Set([site.host, hostname])].flatMap((host) => (host ? (paths.get(host) ?? []) : []));
  const wildcard = site.host ? (paths.get(wildcardOf(site.host)) ?? []) : [];
  const anyHost = hostlessRoutes(rules, site);
  const match = bestMatch(named, site, path) ?? bestMatch(wildcard, site, path) ?? bestMatch(anyHost, site, path);
  return match ?? (site.defaultRoute && { route: site.defaultRoute, captures: [] });
}

/** Why a public cluster does not serve a request, as the end of a sentence. The arguments are those of {@link routeFor}. */
export function protectionOf(
  { guards }: Rules,
  site: Site,
  path: string,
  match: Match | undefined,
  hostname = site.host,
): string | undefined {
  const own = site.protection ?? match?.route.protection;
  const protection = own ?? (match && guardOf(guards, [site.host, hostname], path, match.route)?.protection);
  if (protection !== undefined) return `the ${protection} restricts access or may do so, and is not enforced here`;
  if (match === undefined || !isOrphan(guards, match.route)) return undefined;
  return `it is a ${match.route.role}, and the Ingress whose protections it would get is not in its namespace`;
}

function entryPathAmong(routes: readonly Route[]): string | undefined {
  const serves = (route: Route, path: string): boolean =>
    (route.usesRegex ? capturesOf(route.path, path) : literalCaptures(route, path)) !== undefined;
  if (routes.some((route) => route.options.appRoot !== undefined || serves(route, '/'))) return '/';
  const examples = routes.map((route) => ({ route, path: route.usesRegex ? exampleOf(route.path) : route.path }));
  return examples
    .sort((a, b) => a.path.length - b.path.length)
    .find(({ route, path }) => path.startsWith('/') && serves(route, path))?.path;
}

/** Where a visitor of each host should begin: the root, or else the shortest path that is served. Escaped. */
export function entryPathsOf({ routes, defaultRoute }: Plan): (host: string) => string {
  const paths = new Map<string, string | undefined>();
  const findAll = (): void => {
    for (const [host, own] of Map.groupBy(routes, (route) => route.host)) paths.set(host, entryPathAmong(own));
  };
  if (defaultRoute === undefined) meterPatterns(findAll, () => undefined);
  return (host) => escapePath(paths.get(host) ?? paths.get('') ?? '/');
}
