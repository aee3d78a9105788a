/** Chooses the visits that show whether the backends of an Ingress respond, and reduces each to its status. */
import type { Probe } from '../../machinery/meta/probes.ts';
import { spend } from '../../util/work-meter.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { viaCanary } from './canary-choice.ts';
import { examplePathOf, type Values } from './matching.ts';
import { endpointsOf, Page, SimulatedPage } from './page.ts';
import type { Route } from './plan.ts';
import { leadsToPods } from './reachable.ts';
import { appRootOf } from './rewrites.ts';
import type { NamespaceRoutes } from './routes.ts';
import { routeFor, type Site } from './rules.ts';
import { type Backend, backendKey } from './services.ts';
import { escapePath, parseTarget } from './target.ts';

export const MAX_PROBES = 10;
const ROUTE_STEPS = 50;
export const PROBE_MS = 10_000;
export const PROBE_AGENT = 'gunwale-probe';

export interface Example {
  service: string;
  label: string;
  url: URL;
  toCanary: boolean;
  /** For an HTTPRoute: the `backendKey`, and the headers that its match asks for. */
  probed?: string;
  headers?: [name: string, value: string][];
}

/** Escaped. The last serves where the others are redirected, or belong to an exact rule. */
export function pathsToTry(route: Route, appRoot: string | undefined): string[] {
  const own = escapePath(examplePathOf(route)) || '/';
  const paths = new Set(['/', appRoot ?? '/', own, `${own.replace(/\/$/, '')}/${PROBE_AGENT}`]);
  return [...paths].filter((path) => path.startsWith('/'));
}

export function leadsTo(routes: NamespaceRoutes, site: Site, url: URL, route: Route, values?: Values): boolean {
  try {
    const { matched } = parseTarget(url.href);
    if (matched === '/' && appRootOf(routes, site) !== undefined) return false;
    return routeFor(routes, site, matched, url.hostname, values)?.route === route;
  } catch (error) {
    if (error instanceof Page) return false;
    throw error;
  }
}

/** A backend of the probed Ingress, and a route that leads there. For a canary, that is its primary's. */
interface Way {
  route: Route;
  backend: Backend;
  toCanary: boolean;
}

function wayOf(routes: NamespaceRoutes, ingress: string, route: Route): Way | [] {
  const canary = leadsToPods(route) ? viaCanary(routes, route) : undefined;
  if (canary?.ingress === ingress) return { route, backend: canary.route.backend, toCanary: true };
  if (route.ingress !== ingress || !leadsToPods(route)) return [];
  const isReady = (backend: Backend): boolean => !(endpointsOf(routes.services, backend) instanceof Page);
  const isReplaced = canary?.rules.weight === 1 && isReady(canary.route.backend) && isReady(route.backend);
  return isReplaced ? [] : { route, backend: route.backend, toCanary: false };
}

function exampleFor(routes: NamespaceRoutes, ingress: string, way: Way, domain: string): Example | undefined {
  const [{ route, backend, toCanary }, labels] = [way, routes.labels.get(ingress)!];
  for (const label of route.path === '' ? labels.values() : [labels.get(route.host) ?? []].flat()) {
    const site = routes.sites.get(label)!;
    const url = pathsToTry(route, appRootOf(routes, site))
      .map((path) => new URL(`https://${label}.${domain}${path}`))
      .find((one) => leadsTo(routes, site, one, route));
    if (url !== undefined) return { service: backend.service, label, url, toCanary };
  }
  return undefined;
}

/** One for each backend of the Ingress, to the shortest path that leads there. Call it under a meter. */
export function* examplesOf(routes: NamespaceRoutes, ingress: string, domain: string): Generator<Example> {
  const defaultRoute = routes.sites.values().find((site) => site.ingress === ingress)?.defaultRoute;
  const all = [defaultRoute ?? [], ...routes.paths.values().map((host) => host.routes)].flat();
  spend(ROUTE_STEPS * all.length);
  const ways = all.flatMap((route) => wayOf(routes, ingress, route));
  const done = new Set<string>();
  for (const way of ways.sort((a, b) => a.route.path.length - b.route.path.length)) {
    const example = done.has(backendKey(way.backend)) ? undefined : exampleFor(routes, ingress, way, domain);
    if (example === undefined) continue;
    yield example;
    if (done.add(backendKey(way.backend)).size === MAX_PROBES) return;
  }
}

/** It has nothing of the caller's request, so no credential of the API reaches a pod. */
const requestFor = ({ url, headers = [] }: Example, signal: AbortSignal): ClientRequest => ({
  method: 'GET',
  url: url.href,
  headers: new Headers({ accept: '*/*', 'user-agent': PROBE_AGENT, ...Object.fromEntries(headers) }),
  signal,
  cf: undefined,
  body: null,
  arrayBuffer: async () => new ArrayBuffer(0),
});

/** Empty if the pods are simulated. Nothing of the visit outlasts this call. */
export async function probeOf(
  example: Example,
  caller: AbortSignal,
  visit: (request: ClientRequest) => Promise<Response>,
): Promise<Probe[]> {
  const [{ service, url }, end] = [example, new AbortController()];
  let timer: ReturnType<typeof setTimeout> | undefined;
  const late = new Promise<never>((_, reject) => {
    const message = `The application did not respond within ${PROBE_MS / 1000} s.`;
    timer = setTimeout(() => reject(new Page(504, message)), PROBE_MS);
  });
  try {
    const { status, body } = await Promise.race([
      visit(requestFor(example, AbortSignal.any([caller, end.signal]))),
      late,
    ]);
    body?.cancel().catch(() => undefined);
    return [{ service, url: url.href, status }];
  } catch (error) {
    if (!(error instanceof Page)) throw error;
    if (error instanceof SimulatedPage) return [];
    return [{ service, url: url.href, status: error.status, message: error.message }];
  } finally {
    clearTimeout(timer);
    end.abort();
  }
}
