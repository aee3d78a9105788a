/** Serves a visitor's request for one of a cluster's Ingresses. It passes none of the API's stages. See docs/ingress.md. */
import type { KeyspaceView } from '../../keyspace/shared/view.ts';
import type { TenantUid } from '../../machinery/api/identity.ts';
import { labelBelow } from '../../machinery/meta/ingress.ts';
import { isIdempotent } from '../../protocol/tunnel.ts';
import { contentLength } from '../../util/content-length.ts';
import { TokenBucket } from '../../util/token-bucket.ts';
import type { Config } from '../config/index.ts';
import { servedDomain } from '../config/ingress-names.ts';
import { SharedSeats } from '../flowcontrol/limits/seats.ts';
import type { Metrics } from '../metrics/metrics.ts';
import type { Reporters } from '../metrics/reporters.ts';
import type { Tunnels } from '../nodes/tunnel.ts';
import type { OutboundRequest } from '../outbound/types.ts';
import { policyFor } from '../policy/bundle.ts';
import { dropUnacceptedEncoding } from '../proxy/headers.ts';
import { cleanPath } from '../proxy/proxies.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { isWebSocket } from '../request/client-request.ts';
import { endsOnce } from '../request/ends-once.ts';
import { decodedPath } from '../request/url.ts';
import { balance, type Exchange } from './balancer.ts';
import { deliver } from './delivery.ts';
import { dropLinkCookie, keepRedirect, requestHeaders } from './headers.ts';
import { openLink, requireLink, type Visit } from './links.ts';
import { overloaded, Page, unknownHost } from './page.ts';
import { Routes } from './routes.ts';
import { backendFor } from './rules.ts';

/** A page asks for its scripts and images all at once. */
const BURST_SECONDS = 2;
/** For each WebSocket the agent makes a request of the API, so they get only a part of that limit. */
const WEBSOCKET_SHARE = 0.1;
/** Leaves time to try another pod. */
const HANDSHAKE_MS = 8_000;
/** A body up to this size is read first, which saves a call. */
const BUFFERED_BYTES = 32 << 10;
/** For such bodies, in all clusters of the isolate. A request without a seat streams its body. */
const buffers = new SharedSeats(256);

export interface IngressDeps extends Reporters {
  config: Config;
  metrics: Pick<Metrics, 'usage'>;
  tunnels: Tunnels;
  keyspace(tenant: TenantUid): KeyspaceView;
  keep(work: Promise<unknown>): void;
}

const bucketFor = (perSecond = Infinity): TokenBucket | undefined =>
  perSecond === Infinity ? undefined : new TokenBucket(Math.ceil(perSecond * BURST_SECONDS), 1_000 / perSecond);

export class IngressProxy {
  readonly #deps: IngressDeps;
  readonly #uid: TenantUid;
  readonly #routes: Routes;
  readonly #requests: TokenBucket | undefined;
  readonly #webSockets: TokenBucket | undefined;

  constructor(deps: IngressDeps) {
    const { config, keep } = deps;
    this.#deps = deps;
    this.#uid = config.tenant.uid as TenantUid;
    this.#routes = new Routes({ config, keep, keyspace: () => deps.keyspace(this.#uid).passive.records });
    this.#requests = bucketFor(config.limits?.ingressRequestsPerSecond);
    this.#webSockets = bucketFor(config.limits && config.limits.requestsPerSecond * WEBSOCKET_SHARE);
  }

  /** Throws what `errorPage` turns into a page. */
  async serve(request: ClientRequest): Promise<Response> {
    const { config, keyspace } = this.#deps;
    const url = new URL(request.url);
    const label = labelBelow(url.host, servedDomain(config));
    if (config.offline && config.ingress !== 'off') throw new Page(503, 'The cluster of this application is offline.');
    if (label === undefined) throw unknownHost();
    const bundle = await policyFor(this.#uid, keyspace(this.#uid));
    const visit: Visit = { config, credentials: bundle.credentials, request, url, label };
    const redirect = await openLink(visit);
    if (redirect !== undefined) return redirect;
    if (config.ingress === 'private') await requireLink(visit);
    const found = await this.#routes.find(label);
    if (found === undefined) throw unknownHost();
    this.#admit(request);
    const backend = backendFor(found.routes, found.site, cleanPath(decodedPath(url.pathname)));
    if (backend === undefined) throw new Page(404, 'No rule of the Ingress matches this path.');
    const response = await this.#withBody(request, (body) => {
      const isRepeatable = isIdempotent(request.method) && !(body instanceof ReadableStream);
      const send = this.#sender(request, url, body);
      return balance({ config, bundle, routes: this.#routes, backend, isRepeatable, send }, found.routes);
    });
    // A body that is passed on unread stays compressed.
    const passed = new Response(response.body, response);
    dropUnacceptedEncoding(passed.headers, request);
    keepRedirect(passed.headers, url, found.site.host);
    dropLinkCookie(passed.headers);
    return passed;
  }

  /** Only now, so that strangers use up neither the limit nor the money of a private cluster. */
  #admit(request: ClientRequest): void {
    const { metrics, reporter, usageReporter } = this.#deps;
    metrics.usage.request();
    (reporter ?? usageReporter)?.changed();
    const now = Date.now();
    if (this.#requests?.take(now) === false || (isWebSocket(request) && this.#webSockets?.take(now) === false))
      throw overloaded();
  }

  async #withBody(
    request: ClientRequest,
    use: (body: OutboundRequest['body']) => Promise<Response>,
  ): Promise<Response> {
    if (request.method === 'GET' || request.method === 'HEAD') return use(undefined);
    const [holder, group] = [this.#uid, this.#deps.config.owner];
    if (!((contentLength(request.headers) ?? Infinity) <= BUFFERED_BYTES && buffers.take(holder, group)))
      return use(request.body ?? undefined);
    const release = endsOnce(request.signal, () => buffers.release(holder, group));
    try {
      return await use(new Uint8Array(await request.arrayBuffer()));
    } finally {
      release();
    }
  }

  #sender(request: ClientRequest, url: URL, body: OutboundRequest['body']): Exchange['send'] {
    const { method, signal } = request;
    const headers = requestHeaders(request, url);
    const protocols = request.headers.get('sec-websocket-protocol');
    const upgrade = isWebSocket(request) && {
      headers: { ...headers, upgrade: 'websocket', ...(protocols && { 'sec-websocket-protocol': protocols }) },
      timeoutMilliseconds: HANDSHAKE_MS,
    };
    return (agent, { address, port, scheme }) => {
      const target = { url: `${scheme}://${url.host}${url.pathname}${url.search}`, dial: { host: address, port } };
      const sent = { ...target, insecure: true, method, headers, signal, ...(body && { body }), ...upgrade };
      return deliver(this.#deps.tunnels, agent, sent, contentLength(request.headers));
    };
  }
}
