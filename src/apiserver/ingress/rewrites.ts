/** What a route does to a request's path, and to the places that its responses lead to. */
import { isRewritten, type Route } from './plan.ts';
import type { Match, Rules, Site } from './rules.ts';
import { escapeArgument, escapePath, printable, requireOneReading } from './target.ts';
import { expand, type Variables } from './variables.ts';

const AUTHORITY = /^(?:https?:)?\/\/([^/?#\\@:]*)(?::\d*)?(?=[/?#]|$)/i;

/** The edge responds by itself. */
export interface Redirect {
  status: number;
  location: string;
}

export const withCaptures = (variables: Variables, { captures }: Match): Variables => ({
  ...variables,
  captures: captures.map(escapePath),
});

/** As nginx's `rewrite`: the target replaces the whole path, and the visitor's query follows unless it ends in `?`. */
function rewritten(template: string, match: Match, variables: Variables): string {
  const [path = '', ...rest] = template.split('?');
  const own = expand(rest.filter(Boolean).join('?'), { ...variables, captures: match.captures.map(escapeArgument) });
  const query = [own, template.endsWith('?') ? '' : variables.target.query.slice(1)].filter(Boolean).join('&');
  return printable(expand(path, withCaptures(variables, match)) + (query && `?${query}`));
}

/** The path and query that the pod gets, or a redirect. */
export function destinationOf(match: Match, variables: Variables): string | Redirect {
  const { path, options } = match.route;
  if (options.redirect !== undefined)
    return {
      ...options.redirect,
      location: printable(expand(options.redirect.location, withCaptures(variables, match))),
    };
  if (!isRewritten(path, options)) return variables.target.path + variables.target.query;
  const result = rewritten(options.rewriteTarget!, match, variables);
  if (/^(?:https?|\$scheme):\/\//.test(options.rewriteTarget!)) return { status: 302, location: result };
  const target = result.startsWith('/') ? result : `/${result}`;
  // A capture can be part of a segment.
  requireOneReading(target.split('?', 1)[0]!);
  return target;
}

/** `app-root` holds for its host, also where no rule matches the root. */
export function appRootOf({ paths }: Rules, { host, ingress, defaultRoute }: Site): string | undefined {
  const routes = (paths.get(host) ?? []).filter((route) => host !== '' || route.ingress === ingress);
  const root = [...routes, defaultRoute].find((route) => route?.options.appRoot !== undefined)?.options.appRoot;
  return root === '/' ? undefined : root;
}

export interface Place {
  rules: Rules;
  site: Site;
  route: Route;
  /** With the port. */
  domain: string;
  variables: Variables;
}

/** The generated name that stands for a host of the visitor's or the route's Ingress, or that is such a name. */
function authorityFor({ rules, site, route, domain, variables }: Place, hostname: string): string | undefined {
  if (hostname === site.host || hostname === variables.host.split(':')[0]) return variables.host;
  const [first = ''] = hostname.split('.');
  const isGenerated = hostname === `${first}.${domain.split(':')[0]}` && rules.sites.has(first);
  const ofRule = [site, route].map((one) => rules.labels.get(one.ingress)?.get(hostname)).find(Boolean);
  const label = isGenerated ? first : ofRule;
  return label && `${label}.${domain}`;
}

function keptLocation(place: Place, given: string): string {
  const { from, to = '' } = place.route.options.proxyRedirect ?? {};
  const start = from && expand(from, place.variables);
  const location = start && given.startsWith(start) ? expand(to, place.variables) + given.slice(start.length) : given;
  const [origin = '', hostname = ''] = AUTHORITY.exec(location) ?? [];
  const authority = hostname && authorityFor(place, hostname.toLowerCase());
  const rest = location.slice(origin.length);
  return authority ? `https://${authority}${rest.startsWith('/') ? '' : '/'}${rest}` : location;
}

/** Redirects to the chart's own hosts, to plain HTTP or to the pod's port stay on the generated names. */
export function keepRedirects(headers: Headers, place: Place): void {
  const location = headers.get('location');
  if (location !== null) headers.set('location', keptLocation(place, location));
  const [, delay, url = ''] = /^(\d+; *url=)(.*)$/i.exec(headers.get('refresh') ?? '') ?? [];
  if (delay !== undefined) headers.set('refresh', delay + keptLocation(place, url));
}
