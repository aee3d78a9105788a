/** The problems that the objects of one table cause for each other, where an HTTPRoute is among them. */

import { newMeter, type WorkMeter } from '../../../util/work-meter.ts';
import type { Problem } from '../../resources/pod-warnings.ts';
import { closedBy, type Guard, guardOfRoute } from '../guarded-paths.ts';
import { examplePathOf, exampleValuesOf, outranks, rankOf } from '../matching.ts';
import { kindOfOwner, titleOf } from '../owners.ts';
import { meterPatterns } from '../patterns.ts';
import { bounded, type Route, routesOf, shownRoute } from '../plan.ts';
import { leavesCluster } from '../redirect-hosts.ts';
import { type Rules, routeFor, type Site } from '../rules.ts';
import type { Compiled } from '../table.ts';
import { type Placement, redirectsInPlace } from './placement.ts';
import { quoted } from './schemas.ts';

const NOT_COMPARED: Problem = {
  reason: 'MoreProblems',
  message: 'the namespace has too many rules to tell which of them take or close the requests of this one',
};

function guardsOf(rules: Rules, site: Pick<Site, 'listener' | 'host'>, route: Route): Guard[] {
  const { guards } = site.listener ?? rules;
  const refusal = route.http?.rule.refusal ? undefined : guardOfRoute(guards, site.host, route, true);
  const protection = route.protection ? undefined : guardOfRoute(guards, site.host, route);
  return [refusal ?? [], protection ?? []].flat();
}

/** A more specific rule leaves it other requests, but an equal one takes them all. */
function hiddenProblem(rules: Rules, site: Site, route: Route): Problem | [] {
  const values = exampleValuesOf(route);
  const winner = routeFor(rules, site, examplePathOf(route), site.host, () => values)?.route;
  if (winner?.host !== route.host || winner.ingress === route.ingress) return [];
  if (winner.path !== route.path || outranks(rankOf(winner, false), rankOf(route, false))) return [];
  const message = `${route.http!.rule.title} gets no requests for ${shownRoute(route)}, because the ${titleOf(winner.ingress)} has the same host and match, and takes precedence`;
  return { reason: 'MatchRepeated', message };
}

function redirectProblem(rules: Rules, site: Site, route: Route): Problem | [] {
  const { rule } = route.http!;
  const { hostname, scheme, port } = rule.filters.redirect ?? {};
  if (redirectsInPlace(rule, route, route.host))
    return {
      reason: 'RedirectLoop',
      message: `${rule.title} redirects to its own URL, since the edge serves each name only over HTTPS and on one port`,
    };
  const isOwn = hostname === undefined || rules.labels.get(site.ingress)!.has(hostname);
  if (isOwn && (scheme === 'http' || (port ?? 443) !== 443))
    return {
      reason: 'UnsupportedField',
      message: `${rule.title} redirects to HTTPS on the edge's port, whatever scheme and port it names`,
    };
  if (isOwn || route.host === '' || !leavesCluster(rules.redirectHosts, route.host, hostname)) return [];
  const message = `${rule.title} sends visitors out of the cluster to ${quoted(hostname)}, because nothing in this namespace has that host`;
  return { reason: 'RedirectLeavesCluster', message };
}

/** `meter`: bounds the work for several routes together. */
export function routeConflicts(rules: Rules, { owner, routes }: Placement, meter: WorkMeter): Problem[] {
  const ofHost = ([host, own]: [string, Route[]]): Problem[] => {
    const site = rules.sites.get(rules.labels.get(owner)!.get(host)!)!;
    return own.flatMap((route) =>
      [
        guardsOf(rules, site, route).map((guard) => closedBy(guard, route)),
        hiddenProblem(rules, site, route),
        redirectProblem(rules, site, route),
      ].flat(),
    );
  };
  return meterPatterns(
    () => [...routes].flatMap(ofHost),
    () => [NOT_COMPARED],
    meter,
  );
}

/** By the name of an Ingress, its paths that an HTTPRoute closes. */
export function closedIngresses({ table, plans, attached }: Compiled): Map<string, Problem[]> {
  const meter = newMeter();
  const problemsOf = (name: string): Problem[] => {
    const plan = plans.get(name)!;
    return routesOf(plan).flatMap((route) =>
      (route.path === '' ? plan.hosts : [route.host])
        .flatMap((host) => guardsOf(table, { host }, route))
        .filter(({ ingress }) => kindOfOwner(ingress) !== 'Ingress')
        .map((guard) => closedBy(guard, route)),
    );
  };
  const names = attached.routes.length > 0 ? [...plans.keys()] : [];
  const all = names.map(
    (name) =>
      [
        name,
        meterPatterns(
          () => bounded(problemsOf(name)),
          () => [NOT_COMPARED],
          meter,
        ),
      ] as const,
  );
  return new Map(all.filter(([, problems]) => problems.length > 0));
}
