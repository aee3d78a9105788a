/** Merges a namespace's canaries into the Ingresses that have their paths, as ingress-nginx does. */
import { allocate, spend } from '../../util/work-meter.ts';
import type { Problem } from '../resources/pod-warnings.ts';
import type { Options } from './annotations.ts';
import { type Plan, type Route, routesOf, shownRoute } from './plan.ts';
import { isIdle } from './reachable.ts';
import { backendKey } from './services.ts';

/** To compare a canary's path with one primary, and to keep a problem of theirs. */
const PAIR_BYTES = 500;
const HOST_STEPS = 10;

/** What a canary takes from its primary, whatever its own annotations say. */
const INHERITED: readonly [keyof Options, annotation: string][] = [
  ['rewriteTarget', 'rewrite-target'],
  ['forwardedPrefix', 'x-forwarded-prefix'],
  ['appRoot', 'app-root'],
  ['redirect', 'redirect'],
  ['proxyRedirect', 'proxy-redirect-from'],
  ['scheme', 'backend-protocol'],
  ['affinityCookie', 'affinity'],
];

/** What the names of an Ingress serve. */
export interface Served extends Pick<Plan, 'routes' | 'defaultRoute'> {
  /** For a canary: the routes that its primaries have for its own paths without a host. */
  hostless?: ReadonlySet<Route>;
}

export interface Merged {
  /** By the key of a primary's backend. A canary takes its share of all paths that lead there. */
  canaries: Map<string, Route>;
  /** By the name of a canary. */
  outcomes: Map<string, Served & { problems: Problem[] }>;
}

interface Primaries {
  byPlace: Map<string, Route[]>;
  /** Those that have a path. */
  hosts: ReadonlySet<string>;
  /** By the name of an Ingress that has a default backend. */
  defaultHosts: ReadonlyMap<string, ReadonlySet<string>>;
}

const placeOf = ({ host, type, path }: Route): string => `${host} ${type} ${path}`;

const problemOf = (route: Route, why: string): Problem => ({
  reason: 'CanaryNotMerged',
  message: `${shownRoute(route)} of this canary ${why}`,
});

function ignoredOptions({ options }: Route, primary: Route): Problem[] {
  return INHERITED.flatMap(([key, annotation]) => {
    if (options[key] === undefined) return [];
    const [own, inherited] = [JSON.stringify(options[key]), JSON.stringify(primary.options[key] ?? null)];
    spend(own.length + inherited.length);
    if (own === inherited) return [];
    allocate(PAIR_BYTES);
    const message = `the ${annotation} of this canary is ignored: it has that of the Ingress "${primary.ingress}"`;
    return { reason: 'UnsupportedAnnotation', message };
  });
}

/** Returns why the canary gets none of the primary's requests. */
function attach(canaries: Merged['canaries'], route: Route, primary: Route): Problem | [] {
  const key = backendKey(primary.backend);
  if (key === backendKey(route.backend))
    return problemOf(route, `has no effect, because the Ingress "${primary.ingress}" has the same backend`);
  const first = canaries.get(key) ?? route;
  canaries.set(key, first);
  if (backendKey(first.backend) === backendKey(route.backend)) return [];
  const rival = `the Service "${first.backend.service}" of "${first.ingress}"`;
  return problemOf(route, `gets no requests: a backend has one canary, and "${primary.backend.service}" has ${rival}`);
}

/** The routes of other Ingresses at the same place. A default backend counts only if it serves all hosts of the canary. */
function counterpartsOf(plan: Plan, route: Route, { byPlace, defaultHosts }: Primaries): Route[] {
  const all = byPlace.get(placeOf(route)) ?? [];
  allocate(PAIR_BYTES * all.length);
  if (route.path !== '') return all;
  spend(HOST_STEPS * all.length * plan.hosts.length);
  return all.filter(({ ingress }) => plan.hosts.every((host) => defaultHosts.get(ingress)!.has(host)));
}

/** Without a host, unrelated applications commonly have the same path, and nothing says which is meant. */
const isAmbiguous = (routes: readonly Route[]): boolean =>
  routes[0]?.host === '' && new Set(routes.map(({ backend }) => backendKey(backend))).size > 1;

function merge(plan: Plan, others: Primaries, canaries: Merged['canaries']): Served & { problems: Problem[] } {
  const all = routesOf(plan);
  const counterparts = new Map(all.map((route) => [route, counterpartsOf(plan, route, others)]));
  const ambiguous = new Set(all.filter((route) => isAmbiguous(counterparts.get(route)!)));
  const primariesOf = (route: Route): Route[] => (ambiguous.has(route) ? [] : counterparts.get(route)!);
  const unmatched = all.filter((route) => primariesOf(route).length === 0);
  // Its primary may be in another namespace, where the edge does not look.
  const isAlone = (route: Route): boolean => route.path === '' || !others.hosts.has(route.host) || ambiguous.has(route);
  const dropped = new Set(unmatched.filter((route) => !isAlone(route)).map(({ backend }) => backendKey(backend)));
  const kept = unmatched.filter((route) => isAlone(route) && !isIdle(route.options.canary));
  const problems = unmatched.map((route) => {
    const cause = ambiguous.has(route)
      ? 'leads to several Services in other Ingresses, of which no host singles one out'
      : 'is in no other Ingress of the namespace with the same host and pathType';
    if (!isAlone(route))
      return problemOf(route, `${cause}, so the Service "${route.backend.service}" gets no requests`);
    if (isIdle(route.options.canary)) return problemOf(route, `${cause}, and gets no requests with a weight of 0`);
    return problemOf(route, `${cause}, so it gets all requests to this Ingress's own URL`);
  });
  const primaries = new Set<string>();
  for (const route of all)
    for (const primary of primariesOf(route)) {
      if (!primaries.has(primary.ingress)) problems.push(...ignoredOptions(route, primary));
      primaries.add(primary.ingress);
      if (!dropped.has(backendKey(route.backend))) problems.push(...[attach(canaries, route, primary)].flat());
    }
  const own = plan.defaultRoute;
  const defaultRoute = own && (kept.includes(own) ? own : primariesOf(own)[0]);
  const hostless = new Set(plan.routes.filter(({ host }) => host === '').flatMap(primariesOf));
  return { routes: kept.filter((route) => route !== own), defaultRoute, hostless, problems };
}

/** `plans`: by the name of their Ingress. Of two canaries for one backend, the first by name counts. */
export function mergeCanaries(plans: ReadonlyMap<string, Plan>): Merged {
  const merged: Merged = { canaries: new Map(), outcomes: new Map() };
  const names = [...plans.keys()].filter((name) => plans.get(name)!.options.canary !== undefined).sort();
  if (names.length === 0) return merged;
  const routes = [...plans.values()].filter(({ options }) => options.canary === undefined).flatMap(routesOf);
  const hosts = new Set(routes.filter(({ path }) => path !== '').map(({ host }) => host));
  const defaultHosts = new Map(
    [...plans].flatMap(([name, plan]) => (plan.defaultRoute ? [[name, new Set(plan.hosts)] as const] : [])),
  );
  const primaries = { byPlace: Map.groupBy(routes, placeOf), hosts, defaultHosts };
  for (const name of names) merged.outcomes.set(name, merge(plans.get(name)!, primaries, merged.canaries));
  return merged;
}
