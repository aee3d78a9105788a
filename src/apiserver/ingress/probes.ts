/** Chooses the visits that show whether the backends of an Ingress respond, and reduces each to its status. */
import type { Probe } from '../../machinery/meta/probes.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { Page, SimulatedPage } from './page.ts';
import { exampleOf } from './patterns.ts';
import type { Route } from './plan.ts';
import { leadsToPods } from './reachable.ts';
import { appRootOf } from './rewrites.ts';
import type { NamespaceRoutes } from './routes.ts';
import { routeFor, type Site } from './rules.ts';
import { backendKey } from './services.ts';
import { escapePath, parseTarget } from './target.ts';

const MAX_PROBES = 10;
export const PROBE_MS = 10_000;
export const PROBE_AGENT = 'gunwale-probe';

export interface Example {
  service: string;
  label: string;
  url: URL;
}

/** Escaped. The last serves where the others are redirected, or belong to an exact rule. */
function pathsToTry(route: Route, appRoot: string | undefined): string[] {
  const own = escapePath(route.usesRegex ? exampleOf(route.path) : route.path) || '/';
  const paths = new Set(['/', appRoot ?? '/', own, `${own.replace(/\/$/, '')}/${PROBE_AGENT}`]);
  return [...paths].filter((path) => path.startsWith('/'));
}

function leadsTo(routes: NamespaceRoutes, site: Site, url: URL, route: Route): boolean {
  try {
    const { matched } = parseTarget(url.href);
    if (matched === '/' && appRootOf(routes, site) !== undefined) return false;
    return routeFor(routes, site, matched, url.hostname)?.route === route;
  } catch (error) {
    if (error instanceof Page) return false;
    throw error;
  }
}

function exampleFor(routes: NamespaceRoutes, route: Route, domain: string): Example | undefined {
  const labels = routes.labels.get(route.ingress)!;
  for (const label of route.path === '' ? labels.values() : [labels.get(route.host)!]) {
    const site = routes.sites.get(label)!;
    const url = pathsToTry(route, appRootOf(routes, site))
      .map((path) => new URL(`https://${label}.${domain}${path}`))
      .find((one) => leadsTo(routes, site, one, route));
    if (url !== undefined) return { service: route.backend.service, label, url };
  }
  return undefined;
}

/** One for each backend, to the shortest path that leads there by a route of this Ingress. Call it under a meter. */
export function* examplesOf(routes: NamespaceRoutes, ingress: string, domain: string): Generator<Example> {
  const defaultRoute = routes.sites.values().find((site) => site.ingress === ingress)?.defaultRoute;
  const all = [defaultRoute ?? [], ...routes.paths.values()].flat();
  const own = all.filter((route) => route.ingress === ingress && leadsToPods(route));
  const done = new Set<string>();
  for (const route of own.sort((a, b) => a.path.length - b.path.length)) {
    const example = done.has(backendKey(route.backend)) ? undefined : exampleFor(routes, route, domain);
    if (example === undefined) continue;
    yield example;
    if (done.add(backendKey(route.backend)).size === MAX_PROBES) return;
  }
}

/** It has nothing of the caller's request, so no credential of the API reaches a pod. */
const requestFor = (url: URL, signal: AbortSignal): ClientRequest => ({
  method: 'GET',
  url: url.href,
  headers: new Headers({ accept: '*/*', 'user-agent': PROBE_AGENT }),
  signal,
  cf: undefined,
  body: null,
  arrayBuffer: async () => new ArrayBuffer(0),
});

/** Empty if the pods are simulated. Nothing of the visit outlasts this call. */
export async function probeOf(
  { service, url }: Example,
  caller: AbortSignal,
  visit: (request: ClientRequest) => Promise<Response>,
): Promise<Probe[]> {
  const end = new AbortController();
  let timer: ReturnType<typeof setTimeout> | undefined;
  const late = new Promise<never>((_, reject) => {
    const message = `The application did not respond within ${PROBE_MS / 1000} s.`;
    timer = setTimeout(() => reject(new Page(504, message)), PROBE_MS);
  });
  try {
    const { status, body } = await Promise.race([visit(requestFor(url, AbortSignal.any([caller, end.signal]))), late]);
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
