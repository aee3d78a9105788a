/** Serves a visitor's request for one of a cluster's Ingresses. It passes none of the API's stages. See docs/ingress.md. */
import type { KeyspaceView } from '../../keyspace/shared/view.ts';
import type { TenantUid } from '../../machinery/api/identity.ts';
import { labelBelow } from '../../machinery/meta/ingress.ts';
import { isIdempotent } from '../../protocol/tunnel.ts';
import type { Config } from '../config/index.ts';
import { servedDomain } from '../config/ingress-names.ts';
import type { Metrics } from '../metrics/metrics.ts';
import type { Reporters } from '../metrics/reporters.ts';
import type { Tunnels } from '../nodes/tunnel.ts';
import { type PolicyBundle, passivePolicy, policyFor } from '../policy/bundle.ts';
import { dropUnacceptedEncoding } from '../proxy/headers.ts';
import { type ClientRequest, isWebSocket } from '../request/client-request.ts';
import { affinityOf } from './affinity.ts';
import { balance } from './balancer.ts';
import { ANONYMOUS_HEADER, dropLinkCookies, requestHeaders } from './headers.ts';
import { openLink, requireLink, type Visit } from './links.ts';
import { overloaded, Page, unknownHost } from './page.ts';
import { answerPreflight, markPrivate, requireWelcomeSender, revealOrigin } from './private.ts';
import { SERVE_UNPROTECTED } from './protections.ts';
import { RateLimit } from './rate-limit.ts';
import { appRootOf, destinationOf, keepRedirects, type Redirect, withCaptures } from './rewrites.ts';
import { type Found, Routes } from './routes.ts';
import { type Match, protectionOf, routeFor } from './rules.ts';
import { senderOf, withBody } from './sender.ts';
import { answerAnonymously, WORKER_TARGET, workerScript } from './service-worker.ts';
import { mergeSlashes, parseTarget, printable, type Target, unescaped } from './target.ts';
import { expand, type Variables } from './variables.ts';

/** For each WebSocket the agent makes a request of the API, so they get only a part of that limit. */
const WEBSOCKET_SHARE = 0.1;

export interface IngressDeps extends Reporters {
  config: Config;
  metrics: Pick<Metrics, 'usage'>;
  tunnels: Tunnels;
  keyspace(tenant: TenantUid): KeyspaceView;
  keep(work: Promise<unknown>): void;
}

/** A request that has a route. */
interface Routed extends Found {
  request: ClientRequest;
  url: URL;
  match: Match;
  variables: Variables;
}

const limitOf = (perSecond = Infinity): RateLimit | undefined =>
  perSecond === Infinity ? undefined : new RateLimit(perSecond);

const redirectTo = ({ status, location }: Redirect): Response => new Response(null, { status, headers: { location } });

/** Repeated slashes pass unchanged, unless merging them was what selected the route. */
function matchFor({ routes, site }: Found, { hostname }: URL, target: Target): [Match | undefined, Target] {
  const match = routeFor(routes, site, target.matched, hostname);
  const isSame =
    !target.path.includes('//') || routeFor(routes, site, unescaped(target.path), hostname)?.route === match?.route;
  return [match, isSame ? target : { ...target, path: mergeSlashes(target.path) }];
}

function requireNoProtection(protection: string | undefined): void {
  if (protection === undefined) return;
  const cause = `This Ingress is not served, because the ${protection} restricts access and is not enforced here.`;
  throw new Page(403, `${cause} Make the cluster private, or annotate the Ingress with "${SERVE_UNPROTECTED}: true".`);
}

export class IngressProxy {
  readonly #deps: IngressDeps;
  readonly #uid: TenantUid;
  readonly #routes: Routes;
  readonly #requests: RateLimit | undefined;
  readonly #webSockets: RateLimit | undefined;

  constructor(deps: IngressDeps) {
    const { config, keep } = deps;
    this.#deps = deps;
    this.#uid = config.tenant.uid as TenantUid;
    this.#routes = new Routes({ config, keep, keyspace: () => deps.keyspace(this.#uid).passive.records });
    this.#requests = limitOf(config.limits?.ingressRequestsPerSecond);
    this.#webSockets = limitOf(config.limits && config.limits.requestsPerSecond * WEBSOCKET_SHARE);
  }

  /** Throws what `errorPage` turns into a page. */
  async serve(request: ClientRequest): Promise<Response> {
    const { config, keyspace } = this.#deps;
    const [url, isPrivate] = [new URL(request.url), config.ingress === 'private'];
    const label = labelBelow(url.host, servedDomain(config));
    if (config.offline && config.ingress !== 'off') throw new Page(503, 'The cluster of this application is offline.');
    if (label === undefined) throw unknownHost();
    if (url.pathname + url.search === WORKER_TARGET) return workerScript(isPrivate);
    const bundle = await policyFor(this.#uid, keyspace(this.#uid));
    let finding: Promise<Found | undefined> | undefined;
    const find: Visit['find'] = () => (finding ??= this.#routes.find(label));
    const currentCredentials: Visit['currentCredentials'] = async () =>
      (await passivePolicy(this.#uid, keyspace(this.#uid))).credentials;
    const visit: Visit = { config, credentials: bundle.credentials, currentCredentials, request, url, label, find };
    const own = (await openLink(visit)) ?? (isPrivate ? answerPreflight(visit) : undefined);
    if (own !== undefined) return own;
    if (isPrivate) await requireLink(visit).then(() => requireWelcomeSender(visit));
    const found = await find();
    if (found === undefined) throw unknownHost();
    this.#admit(request, found);
    const given = await this.#respond(request, url, found, bundle);
    const response = request.headers.get(ANONYMOUS_HEADER) === null ? given : answerAnonymously(given, request);
    if (isPrivate) markPrivate(response.headers, request);
    if (isPrivate && found.routes.hasSeveralNames) revealOrigin(response.headers);
    return response;
  }

  /** Only now, so that strangers use up neither the limit nor the money of a private cluster. */
  #admit(request: ClientRequest, { routes, site }: Found): void {
    const { metrics, reporter, usageReporter } = this.#deps;
    metrics.usage.request();
    (reporter ?? usageReporter)?.changed();
    const limits = isWebSocket(request) ? [this.#requests, this.#webSockets] : [this.#requests];
    if (limits.some((limit) => limit?.take(`${routes.namespace}/${site.ingress}`, Date.now()) === false))
      throw overloaded();
  }

  async #respond(request: ClientRequest, url: URL, found: Found, bundle: PolicyBundle): Promise<Response> {
    const [{ config }, { routes, site }] = [this.#deps, found];
    const [match, target] = matchFor(found, url, parseTarget(request.url));
    if (config.ingress === 'public') requireNoProtection(protectionOf(routes, site, target.matched, match));
    const variables = { host: url.host, target, headers: request.headers };
    const root = target.matched === '/' ? appRootOf(routes, site) : undefined;
    if (root !== undefined) return redirectTo({ status: 302, location: `https://${url.host}${root}` });
    if (match === undefined) throw new Page(404, 'No rule of the Ingress matches this path.');
    const destination = destinationOf(match, variables);
    const response =
      typeof destination === 'string'
        ? await this.#forward({ ...found, request, url, match, variables }, destination, bundle)
        : redirectTo(destination);
    keepRedirects(response.headers, {
      rules: routes,
      site,
      route: match.route,
      domain: config.ingressDomain!,
      variables,
    });
    return response;
  }

  async #forward(
    { request, url, routes, match, variables }: Routed,
    path: string,
    bundle: PolicyBundle,
  ): Promise<Response> {
    const { config, tunnels } = this.#deps;
    const { ingress, backend, options } = match.route;
    const headers = requestHeaders(request, url);
    if (options.forwardedPrefix !== undefined)
      headers['x-forwarded-prefix'] = printable(expand(options.forwardedPrefix, withCaptures(variables, match)));
    const affinity = affinityOf(match.route, routes.services, variables);
    const { response, endpoint } = await withBody(request, config, (body) => {
      const outgoing = {
        host: url.host,
        path,
        headers,
        body,
        scheme: options.scheme,
        ingress: `${routes.namespace}/${ingress}`,
      };
      const isRepeatable = isIdempotent(request.method) && !(body instanceof ReadableStream);
      const send = senderOf(tunnels, request, outgoing);
      return balance({ config, bundle, routes: this.#routes, backend, affinity, isRepeatable, send }, routes);
    });
    // A body that is passed on unread stays compressed.
    const passed = new Response(response.body, response);
    dropUnacceptedEncoding(passed.headers, request);
    const cookie = affinity?.cookieFor?.(endpoint);
    if (cookie !== undefined) passed.headers.append('set-cookie', cookie);
    dropLinkCookies(passed.headers);
    return passed;
  }
}
