/** Serves a visitor's request for one of a cluster's Ingresses or HTTPRoutes. It passes none of the API's stages. See docs/ingress.md. */
import type { KeyspaceView } from '../../keyspace/shared/view.ts';
import type { TenantUid } from '../../machinery/api/identity.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { labelBelow, ruleHostsOf } from '../../machinery/meta/ingress.ts';
import type { Probe } from '../../machinery/meta/probes.ts';
import { isIdempotent } from '../../protocol/services/tunnel.ts';
import { sum } from '../../util/counts.ts';
import { spend } from '../../util/work-meter.ts';
import type { Config } from '../config/index.ts';
import { servedDomain, servedLabelOf } from '../config/ingress-names.ts';
import { originalUidOf } from '../config/original-uid.ts';
import type { Metrics } from '../metrics/metrics.ts';
import type { Reporters } from '../metrics/reporters.ts';
import type { Tunnels } from '../nodes/tunnel.ts';
import { type PolicyBundle, passivePolicy, policyAsOf, policyFor } from '../policy/bundle.ts';
import { dropUnacceptedEncoding } from '../proxy/headers.ts';
import { type ClientRequest, isWebSocket } from '../request/client-request.ts';
import { balance, type Delivered } from './balancer.ts';
import { Budget } from './budgets.ts';
import { type Decision, decide, type Question } from './decision.ts';
import { kindsOf } from './gateway/kinds.ts';
import { httpExamplesOf } from './gateway/probes.ts';
import { ANONYMOUS_HEADER, dropForeignCookies } from './headers.ts';
import { openLink, requireLink, type Visit } from './links.ts';
import { ambiguousName, overloaded, Page, unknownHost } from './page.ts';
import { newPatternMeter } from './patterns.ts';
import { serviceNamesOf } from './plan.ts';
import { podRequestOf } from './pod-request.ts';
import { answerPreflight, markPrivate, requireWelcomeSender, revealOrigin } from './private.ts';
import { type Example, examplesOf, probeOf } from './probes.ts';
import { RateLimit } from './rate-limit.ts';
import { keepRedirects, type Redirect } from './rewrites.ts';
import { type Found, type NamespaceRoutes, Routes } from './routes.ts';
import { senderOf, withBody } from './sender.ts';
import { answerAnonymously, WORKER_TARGET, workerScript } from './service-worker.ts';
import { withTimeout } from './timeout.ts';

/** For each WebSocket the agent makes a request of the API, so they get only a part of that limit. */
const WEBSOCKET_SHARE = 0.1;
/** The URL and headers of a request. Cloudflare allows 16 KB and 128 KB. */
const MAX_HEAD_LENGTH = 160 << 10;
/** A visit holds its head as it arrived, as the pod gets it, and encoded for the tunnel. */
const [VISIT_BYTES, HEAD_COPIES] = [4 << 10, 3];
/** For each character of a head beyond the ordinary length. It is parsed and searched several times. */
const [HEAD_STEPS, ORDINARY_HEAD] = [40, 8 << 10];

export interface IngressDeps extends Reporters {
  config: Config;
  metrics: Pick<Metrics, 'usage'>;
  tunnels: Tunnels;
  keyspace(tenant: TenantUid): KeyspaceView;
  keep(work: Promise<unknown>): void;
}

interface Admitted extends Question {
  bundle: PolicyBundle;
  budget: Budget;
}

const lengthOf = (headers: Iterable<[string, string]>): number =>
  sum([...headers].map(([name, value]) => name.length + value.length));

const tooCostly = (): Page => new Page(503, 'The rules of this Ingress are too costly for this request.');

const limitOf = (perSecond = Infinity): RateLimit | undefined =>
  perSecond === Infinity ? undefined : new RateLimit(perSecond);

const responseOf = ({ status, location }: Redirect): Response =>
  new Response(null, { status, headers: location === undefined ? {} : { location } });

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
    this.#routes = new Routes({
      config,
      keep,
      keyspace: () => deps.keyspace(this.#uid).passive.records,
      kinds: async (revision) => kindsOf(await policyAsOf(this.#uid, deps.keyspace(this.#uid), revision)),
    });
    this.#requests = limitOf(config.limits?.ingressRequestsPerSecond);
    this.#webSockets = limitOf(config.limits && config.limits.requestsPerSecond * WEBSOCKET_SHARE);
  }

  /** Throws what `errorPage` turns into a page. */
  async serve(request: ClientRequest): Promise<Response> {
    const { config } = this.#deps;
    const [url, isPrivate] = [new URL(request.url), config.ingress === 'private'];
    const label = labelBelow(url.host, servedDomain(config));
    if (config.offline && config.ingress !== 'off') throw new Page(503, 'The cluster of this application is offline.');
    if (label === undefined) throw unknownHost();
    if (url.pathname + url.search === WORKER_TARGET) return workerScript(isPrivate);
    const headLength = request.url.length + lengthOf(request.headers);
    if (headLength > MAX_HEAD_LENGTH)
      throw new Page(431, `The URL and headers of this request exceed ${MAX_HEAD_LENGTH >> 10} KiB.`);
    // Until a visit is admitted it counts for no Ingress, so that strangers cannot use up the share of a private one.
    // The routes limit how many visits wait, which bounds ordinary heads.
    const isLarge = headLength > ORDINARY_HEAD;
    const release = isLarge ? new Budget(config, 'arriving').reserve(headLength, request.signal) : undefined;
    const admitted = await this.#receive(request, url, label).finally(release);
    if (admitted instanceof Response) return admitted;
    const given = await this.#respond(admitted, headLength);
    const response = request.headers.get(ANONYMOUS_HEADER) === null ? given : answerAnonymously(given, request);
    if (isPrivate) markPrivate(response.headers, request);
    if (isPrivate && admitted.routes.hasSeveralNames) revealOrigin(response.headers);
    return response;
  }

  /** Visits each backend of an Ingress of the edge's class. The caller's access to it takes the place of a link. */
  async probe(ingress: KubeObject, signal: AbortSignal): Promise<Probe[]> {
    const { config } = this.#deps;
    const [domain, { namespace = '', name = '' }] = [servedDomain(config), ingress.metadata];
    if (domain === undefined) return [];
    try {
      return await this.#probe(namespace, name, (routes) => examplesOf(routes, name, domain), signal);
    } catch (error) {
      if (!(error instanceof Page)) throw error;
      // Every visit gets this page.
      const url = `https://${servedLabelOf(originalUidOf(config), ingress, ruleHostsOf(ingress)[0]!)}.${domain}/`;
      const [service] = serviceNamesOf(ingress);
      return service ? [{ service, url, status: error.status, message: error.message }] : [];
    }
  }

  /** As {@link probe}, for an HTTPRoute. `parents`: the namespaces of its parents. Throws a page that every visit gets. */
  async probeRoute(route: KubeObject, parents: readonly string[], signal: AbortSignal): Promise<Probe[]> {
    const [domain, { namespace = '', name = '' }] = [servedDomain(this.#deps.config), route.metadata];
    for (const home of domain === undefined ? [] : parents) {
      const find = (routes: NamespaceRoutes): Iterable<Example> => httpExamplesOf(routes, namespace, name, domain!);
      const probes = await this.#probe(home, `probe/${namespace}/${name}`, find, signal);
      if (probes.length > 0) return probes;
    }
    return [];
  }

  async #probe(
    namespace: string,
    owner: string,
    find: (routes: NamespaceRoutes) => Iterable<Example>,
    signal: AbortSignal,
  ): Promise<Probe[]> {
    const visit = async ({ label, toCanary, probed }: Example, request: ClientRequest): Promise<Response> => {
      const bundle = await policyFor(this.#uid, this.#deps.keyspace(this.#uid));
      const found = await this.#routes.find(label);
      // A rule can claim the name of an Ingress in a namespace with the same hash.
      if (found !== undefined && found.routes.namespace !== namespace) throw ambiguousName();
      const admitted = this.#admitted(request, new URL(request.url), bundle, found);
      return this.#respond({ ...admitted, toCanary, probed }, request.url.length);
    };
    const routes = await this.#routes.of(namespace, 'fresh');
    if (routes.refusal !== undefined) throw routes.refusal;
    const budget = new Budget(this.#deps.config, `ingress/${namespace}/${owner}`);
    budget.requireNoDebt();
    const examples: Example[] = [];
    const collect = (): void => {
      for (const example of find(routes)) examples.push(example);
    };
    try {
      budget.compute(newPatternMeter(), collect, tooCostly);
    } catch (error) {
      // A visit matches only one path, so it can succeed where this search has run out.
      if (!(error instanceof Page) || examples.length === 0) throw error;
    }
    return (await Promise.all(examples.map((one) => probeOf(one, signal, (request) => visit(one, request))))).flat();
  }

  /** Finds the Ingress and checks the visitor's access. The edge responds by itself to links and private preflights. */
  async #receive(request: ClientRequest, url: URL, label: string): Promise<Admitted | Response> {
    const { config, keyspace } = this.#deps;
    const isPrivate = config.ingress === 'private';
    const bundle = await policyFor(this.#uid, keyspace(this.#uid));
    let finding: Promise<Found | undefined> | undefined;
    const findOwn = (): Promise<Found | undefined> => (finding ??= this.#routes.find(label));
    const find: Visit['find'] = (other) => (other ? this.#routes.find(other) : findOwn());
    const currentCredentials: Visit['currentCredentials'] = async () =>
      (await passivePolicy(this.#uid, keyspace(this.#uid))).credentials;
    const visit: Visit = { config, credentials: bundle.credentials, currentCredentials, request, url, label, find };
    const own = (await openLink(visit)) ?? (isPrivate ? await answerPreflight(visit) : undefined);
    if (own !== undefined) return own;
    if (isPrivate) await requireLink(visit);
    if (isPrivate) await requireWelcomeSender(visit);
    return this.#admitted(request, url, bundle, await find());
  }

  #admitted(request: ClientRequest, url: URL, bundle: PolicyBundle, found: Found | undefined): Admitted {
    if (found === undefined) throw unknownHost();
    this.#admit(request, found);
    const budget = new Budget(this.#deps.config, `ingress/${found.routes.namespace}/${found.site.ingress}`);
    return { ...found, request, url, bundle, budget };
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

  async #respond(admitted: Admitted, headLength: number): Promise<Response> {
    const [{ config }, { request, url, routes, site, budget }] = [this.#deps, admitted];
    const work = (): Decision => {
      spend(HEAD_STEPS * Math.max(0, headLength - ORDINARY_HEAD));
      return decide(admitted, podRequestOf(request, url), config.ingress === 'public');
    };
    budget.requireNoDebt();
    const decision = budget.compute(newPatternMeter(), work, tooCostly);
    const { route, destination, replacement } = decision;
    const response =
      typeof destination === 'string'
        ? await this.#forward(admitted, decision, destination, headLength)
        : responseOf(destination);
    decision.filterResponse?.(response.headers);
    dropForeignCookies(response.headers);
    const domain = config.ingressDomain!;
    if (route) keepRedirects(response.headers, { rules: routes, site, route, domain, host: url.host, replacement });
    return response;
  }

  async #forward(
    { request, url, routes, bundle, budget }: Admitted,
    { route, headers, host = url.host, affinity, replacement }: Decision,
    path: string,
    headLength: number,
  ): Promise<Response> {
    const { config, tunnels } = this.#deps;
    const { ingress, backend, options, http } = route!;
    const expanded = sum(
      [path, headers['x-forwarded-prefix'], replacement?.from, replacement?.to].map((one) => one?.length ?? 0),
    );
    // Filters can add to the head.
    const filtered = http ? lengthOf(Object.entries(headers)) : 0;
    const headBytes = VISIT_BYTES + HEAD_COPIES * (Math.max(headLength, filtered) + expanded);
    const releaseHead = budget.reserve(headBytes, request.signal);
    const timeouts = http?.rule.timeouts;
    const deadline = Date.now() + (timeouts?.request || Infinity);
    const deliver = (signal: AbortSignal): Promise<Delivered> =>
      withBody(request, config, budget, (body) => {
        const outgoing = {
          host,
          path,
          headers,
          body,
          scheme: options.scheme,
          ingress: `${routes.namespace}/${ingress}`,
          timeoutMs: timeouts?.backendRequest,
          deadline,
        };
        const isRepeatable = isIdempotent(request.method) && !(body instanceof ReadableStream);
        const send = senderOf(tunnels, request, outgoing, signal);
        return balance({ config, bundle, routes: this.#routes, backend, affinity, isRepeatable, send }, routes);
      });
    const delivering = withTimeout(timeouts?.request, request.signal, deliver);
    const { response, endpoint } = await delivering.finally(releaseHead);
    // A body that is passed on unread stays compressed.
    const passed = new Response(response.body, response);
    dropUnacceptedEncoding(passed.headers, request);
    const cookie = affinity?.cookieFor?.(endpoint);
    if (cookie !== undefined) passed.headers.append('set-cookie', cookie);
    return passed;
  }
}
