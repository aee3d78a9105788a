/** What a route does to a request's path, and to the places that its responses lead to. */
import { asciiLowerCase } from '../../machinery/meta/ingress.ts';
import { spend } from '../../util/work-meter.ts';
import { REDIRECTING_TARGET } from './annotations.ts';
import { isRewritten, type Route } from './plan.ts';
import { AUTHORITY } from './redirect-hosts.ts';
import { hostlessRoutes, type Match, type Rules, type Site } from './rules.ts';
import { escapeArgument, escapePath, type PodRequest, requireOneReading } from './target.ts';
import { expand, requireWithinLimit } from './variables.ts';

/** For each character of a capture that is escaped. */
const ESCAPE_STEPS = 20;

/** The edge responds by itself. */
export interface Redirect {
  status: number;
  /** Absent for a preflight. */
  location?: string;
}

function escaped({ captures }: Match, escapeBytes: (bytes: string) => string): string[] {
  return captures.map((capture) => {
    spend(ESCAPE_STEPS * capture.length);
    return escapeBytes(capture);
  });
}

/** As nginx's `rewrite`: the target replaces the whole path, and the visitor's query follows unless it ends in `?`. */
function rewritten(template: string, match: Match, request: PodRequest): string {
  const [pathTemplate = '', ...rest] = template.split('?');
  const path = expand('rewrite-target', pathTemplate, request, escaped(match, escapePath));
  const queryTemplate = rest.filter(Boolean).join('?');
  const own = queryTemplate && expand('rewrite-target', queryTemplate, request, escaped(match, escapeArgument));
  const query = [own, template.endsWith('?') ? '' : request.target.query.slice(1)].filter(Boolean).join('&');
  return path + (query && `?${query}`);
}

/** The path and query that the pod gets, or a redirect. */
export function destinationOf(match: Match, request: PodRequest): string | Redirect {
  const { path, options } = match.route;
  if (options.redirect !== undefined) {
    const { status, annotation, location } = options.redirect;
    return { status, location: expand(annotation, location, request, escaped(match, escapePath)) };
  }
  if (!isRewritten(path, options)) return request.target.path + request.target.query;
  const result = rewritten(options.rewriteTarget!, match, request);
  const isRedirect = REDIRECTING_TARGET.test(options.rewriteTarget!);
  // A header or cookie may hold a `#`, at which a server would end the path.
  const target = isRedirect ? result : (result.startsWith('/') ? result : `/${result}`).replaceAll('#', '%23');
  requireWithinLimit('rewrite-target', target.length);
  if (isRedirect) return { status: 302, location: target };
  // A capture can be part of a segment.
  requireOneReading(target.split('?', 1)[0]!);
  return target;
}

/** The headers that the pod gets. */
export function headersFor(match: Match, request: PodRequest): PodRequest['headers'] {
  const template = match.route.options.forwardedPrefix;
  if (template === undefined) return request.headers;
  const prefix = expand('x-forwarded-prefix', template, request, escaped(match, escapePath));
  return { ...request.headers, 'x-forwarded-prefix': prefix };
}

/** What replaces the start of a response's `Location`. */
export function replacementOf({ options: { proxyRedirect } }: Route, request: PodRequest): Place['replacement'] {
  return (
    proxyRedirect && {
      from: expand('proxy-redirect-from', proxyRedirect.from, request),
      to: expand('proxy-redirect-to', proxyRedirect.to, request),
    }
  );
}

/** `app-root` holds for its host, also where no rule matches the root. */
export function appRootOf(rules: Rules, site: Site): string | undefined {
  const routes = site.host === '' ? hostlessRoutes(rules, site) : (site.listener ?? rules).paths.get(site.host);
  const root = routes?.appRoot ?? site.defaultRoute?.options.appRoot;
  return root === '/' ? undefined : root;
}

export interface Place {
  rules: Rules;
  site: Site;
  route: Route;
  /** With the port. */
  domain: string;
  /** The visited name, with the port. */
  host: string;
  replacement: { from: string; to: string } | undefined;
}

/** The generated name that stands for a host of the namespace, or that is such a name. */
function authorityFor({ rules, site, route, domain, host }: Place, given: string): string | undefined {
  const visited = host.split(':')[0]!;
  if (given === site.host || given === visited) return host;
  // As in `www.$host`.
  const hostname = site.host && given.endsWith(`.${visited}`) ? given.slice(0, -visited.length) + site.host : given;
  const [first = ''] = hostname.split('.');
  const isGenerated = hostname === `${first}.${domain.split(':')[0]}` && rules.sites.has(first);
  const ofRule = (site.listener ? [site] : [site, route])
    .map((one) => rules.labels.get(one.ingress)?.get(hostname))
    .find(Boolean);
  // The routes of a shared Gateway may be another namespace's, which must not learn the names of this one.
  const ofOthers = site.isShared ? undefined : rules.redirectHosts.get(hostname)?.label;
  const label = isGenerated ? first : (ofRule ?? ofOthers);
  return label && `${label}.${domain}`;
}

function keptLocation(place: Place, given: string): string {
  const { from, to = '' } = place.replacement ?? {};
  const location = from && given.startsWith(from) ? to + given.slice(from.length) : given;
  const [origin = '', hostname = ''] = AUTHORITY.exec(location) ?? [];
  const authority = hostname && authorityFor(place, asciiLowerCase(hostname));
  const rest = location.slice(origin.length);
  return authority ? `https://${authority}${rest.startsWith('/') ? '' : '/'}${rest}` : location;
}

/** Redirects to the namespace's own hosts, to plain HTTP or to the pod's port stay on the generated names. */
export function keepRedirects(headers: Headers, place: Place): void {
  const location = headers.get('location');
  if (location !== null) headers.set('location', keptLocation(place, location));
  const [, delay, url = ''] = /^(\d+; *url=)(.*)$/i.exec(headers.get('refresh') ?? '') ?? [];
  if (delay !== undefined) headers.set('refresh', delay + keptLocation(place, url));
}
