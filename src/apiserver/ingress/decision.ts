/** What the rules make of one request. All work that users program happens here without waiting, so one meter bounds it. */

import { type ClientRequest, isWebSocket } from '../request/client-request.ts';
import { type Affinity, affinityOf } from './affinity.ts';
import { choosesCanary, viaCanary } from './canary-choice.ts';
import { applyRule, type Filtered } from './gateway/filters.ts';
import { type Values, valuesOf } from './matching.ts';
import { kindOfOwner } from './owners.ts';
import { Page } from './page.ts';
import type { Route } from './plan.ts';
import { labelOfPage } from './private.ts';
import { SERVE_UNPROTECTED } from './protections.ts';
import { appRootOf, destinationOf, headersFor, type Place, replacementOf } from './rewrites.ts';
import type { Found } from './routes.ts';
import { type Match, protectionOf, refusalOf, routeFor } from './rules.ts';
import { mergeSlashes, type PodRequest, type Target, unescaped } from './target.ts';

export interface Decision extends Omit<Filtered, 'route'> {
  route: Route | undefined;
  affinity?: Affinity | undefined;
  replacement?: Place['replacement'];
}

export interface Question extends Found {
  request: ClientRequest;
  url: URL;
  /** A probe says whether it is for the route's canary. */
  toCanary?: boolean;
  /** A probe of an HTTPRoute names its backend. */
  probed?: string | undefined;
}

/** Repeated slashes pass unchanged, unless merging them was what selected the route. */
function matchFor({ routes, site, url }: Question, target: Target, values: Values): [Match | undefined, Target] {
  const find = (path: string): Match | undefined => routeFor(routes, site, path, url.hostname, values);
  const match = find(target.matched);
  const isSame = !target.path.includes('//') || find(unescaped(target.path))?.route === match?.route;
  return [match, isSame ? target : { ...target, path: mergeSlashes(target.path) }];
}

function requireNoProtection(cause: string | undefined, kind: string): void {
  if (cause === undefined) return;
  const holder = kind === 'Ingress' ? 'that Ingress' : 'the object that has it';
  const remedy = `Make the cluster private, or annotate ${holder} with "${SERVE_UNPROTECTED}: true".`;
  throw new Page(403, `This ${kind} is not served, because ${cause}. ${remedy}`);
}

/** Undefined unless the request goes to the canary. */
function canaryMatch({ routes, toCanary }: Question, match: Match | undefined, request: PodRequest): Match | undefined {
  const canary = match && viaCanary(routes, match.route);
  if (canary === undefined || !(toCanary ?? choosesCanary(match!.route, canary, routes.services, request)))
    return undefined;
  return { ...match!, route: canary.route };
}

function originBehind({ routes, url }: Question, origin: string): string | undefined {
  const config = { ingressDomain: url.host.slice(url.host.indexOf('.') + 1) };
  const label = labelOfPage({ url, config }, URL.parse(origin));
  const site = routes.sites.get(label ?? '');
  // Another namespace may own a name that is only claimed.
  return site?.host && !site.isClaimed ? `https://${site.host}` : undefined;
}

export function decide(question: Question, given: PodRequest, isPublic: boolean): Decision {
  const {
    routes,
    site,
    url,
    probed,
    request: { method },
  } = question;
  const upgrade = isWebSocket(question.request) && { upgrade: 'websocket', connection: 'Upgrade' };
  const host = site.host === '' || site.host.startsWith('*') ? url.hostname : site.host;
  const values = valuesOf(method, given, { host, ...upgrade });
  const [primary, target] = matchFor(question, given.target, values);
  const [match, kind] = [canaryMatch(question, primary, given) ?? primary, kindOfOwner(site.ingress)];
  const refusal = refusalOf(routes, site, target.matched, primary, url.hostname, values);
  if (refusal !== undefined) throw new Page(500, `This request is not served, because ${refusal}.`);
  for (const one of new Set([primary, match]))
    if (isPublic) requireNoProtection(protectionOf(routes, site, target.matched, one, url.hostname, values), kind);
  const root = target.matched === '/' ? appRootOf(routes, site) : undefined;
  if (root !== undefined)
    return { route: undefined, headers: {}, destination: { status: 302, location: `https://${url.host}${root}` } };
  if (match === undefined)
    throw new Page(404, `No rule of the ${kind} matches this ${kind === 'Ingress' ? 'path' : 'request'}.`);
  const [{ route }, request] = [match, { ...given, target }];
  const decision: Decision & { route: Route } = route.http
    ? applyRule(route, { method, request, probed, aliasOf: (origin) => originBehind(question, origin) })
    : { route, destination: destinationOf(match, request), replacement: replacementOf(route, request), headers: {} };
  if (typeof decision.destination !== 'string') return decision;
  const headers = route.http ? decision.headers : headersFor(match, request);
  return { ...decision, headers, affinity: affinityOf(decision.route, routes.services, request) };
}
