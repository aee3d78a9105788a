/** Chooses the visits that show whether the backends of an HTTPRoute respond. */
import { spend } from '../../../util/work-meter.ts';
import { exampleValuesOf } from '../matching.ts';
import { ownerOf } from '../owners.ts';
import type { Route } from '../plan.ts';
import { isWithheldHeader } from '../pod-request.ts';
import { type Example, leadsTo, MAX_PROBES, pathsToTry } from '../probes.ts';
import type { NamespaceRoutes } from '../routes.ts';
import { hostlessKey } from '../rules.ts';
import { absoluteName, backendKey, relativeName } from '../services.ts';

const ROUTE_STEPS = 50;

/** A probe is a GET, so it changes nothing. Undefined if no such request reaches the route. */
function requestTo(
  table: NamespaceRoutes,
  label: string,
  domain: string,
  route: Route,
): Pick<Example, 'url' | 'headers'> | undefined {
  const values = exampleValuesOf(route);
  const entriesOf = (source: string): [string, string][] =>
    [...values].filter(([key]) => key.startsWith(source)).map(([key, value]) => [key.slice(source.length), value]);
  const [headers, query] = [entriesOf('header '), new URLSearchParams(entriesOf('query '))];
  const isSendable = ([name, value]: [string, string]): boolean =>
    /^[\x20-\x7e]*$/.test(value) && (name === 'cookie' || !isWithheldHeader(name));
  if (values.get('method') !== 'GET' || !headers.every(isSendable)) return undefined;
  const url = pathsToTry(route, undefined)
    .map((path) => new URL(`https://${label}.${domain}${path}${query.size > 0 ? `?${query}` : ''}`))
    .find((one) => leadsTo(table, table.sites.get(label)!, one, route, () => values));
  return url && { url, headers };
}

/** The route's matches in the table, each with a name that serves it. */
function* routesIn(table: NamespaceRoutes, owner: string): Generator<[label: string, Route]> {
  spend(table.labels.size);
  for (const [holder, labels] of table.labels)
    for (const [host, label] of holder === owner || holder.endsWith(`/${owner}`) ? labels : []) {
      const { listener } = table.sites.get(label)!;
      const { routes = [] } = (listener ?? table).paths.get(host || (listener ? '' : hostlessKey(owner))) ?? {};
      spend(ROUTE_STEPS * routes.length);
      for (const route of routes) if (route.ingress === owner) yield [label, route];
    }
}

/** One for each backend that can get requests. Call it under a meter. */
export function* httpExamplesOf(
  table: NamespaceRoutes,
  namespace: string,
  name: string,
  domain: string,
): Generator<Example> {
  const owner = ownerOf('HTTPRoute', relativeName(table.namespace, namespace, name));
  const done = new Set<string>();
  for (const [label, route] of [...routesIn(table, owner)].sort(([, a], [, b]) => a.path.length - b.path.length)) {
    const { refusal, filters, backends } = route.http!.rule;
    const due = backends.filter(
      (one) => one.weight > 0 && !one.fault && !one.filters.redirect && !done.has(backendKey(one.backend)),
    );
    const request =
      refusal || filters.redirect || due.length === 0 ? undefined : requestTo(table, label, domain, route);
    for (const { backend } of request ? due : []) {
      const service = absoluteName(table.namespace, backend.service);
      const probed = backendKey(backend);
      yield {
        ...request!,
        label,
        probed,
        toCanary: false,
        service: relativeName(namespace, service.namespace, service.name),
      };
      if (done.add(probed).size === MAX_PROBES) return;
    }
  }
}
