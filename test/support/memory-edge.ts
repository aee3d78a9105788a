/** A cluster's API and its Ingress edge in memory. The tunnel is a stub that records what each pod would get. */
import { afterEach, beforeEach, expect, vi } from 'vitest';
import { type Config, parseConfig } from '../../src/apiserver/config/index.ts';
import { servedLabelOf } from '../../src/apiserver/config/ingress-names.ts';
import { errorPage } from '../../src/apiserver/ingress/error-page.ts';
import { IngressProxy } from '../../src/apiserver/ingress/index.ts';
import { Metrics } from '../../src/apiserver/metrics/metrics.ts';
import type { Tunnels } from '../../src/apiserver/nodes/tunnel.ts';
import { decodeTarget, type EgressTarget, TARGET_HEADER } from '../../src/apiserver/outbound/egress-protocol.ts';
import { credentialKey } from '../../src/apiserver/policy/issued-credentials.ts';
import { agentKey } from '../../src/apiserver/policy/node-agents.ts';
import type { ClientRequest } from '../../src/apiserver/request/client-request.ts';
import type { IsolateDeployment } from '../../src/deployment/deployment.ts';
import { serveIngress } from '../../src/deployment/ingress.ts';
import type { KubeObject } from '../../src/machinery/api/object.ts';
import { INGRESS_LINKS_PATH, LINK_PARAMETER, labelBelow } from '../../src/machinery/meta/ingress.ts';
import { tenantUidOf } from '../../src/protocol/groups/placement.ts';
import { PLAIN_META } from '../../src/protocol/storage/keyspace.ts';
import { type Answer, type TestApp, testApp } from './app.ts';
import { backend, nginxAnnotations } from './ingress.ts';
import { viewOf } from './view.ts';

const DOMAIN = 'apps.example';

/** Time passes only by a timer, and a timer fires as soon as nothing else runs. */
export function useHeldClock(): void {
  beforeEach(
    () => void vi.useFakeTimers({ toFake: ['Date', 'setTimeout', 'clearTimeout'] }).setTimerTickMode('nextTimerAsync'),
  );
  afterEach(() => void vi.useRealTimers());
}

export interface Delivery {
  method: string;
  /** With the query. */
  path: string;
  headers: Record<string, string>;
  host: string;
  signal: AbortSignal;
  address: string;
  isStreamed: boolean;
}

/** A rule whose paths are `PATH [TYPE [SERVICE]]`. */
export const rule = (host: string, ...paths: string[]) => ({
  ...(host && { host }),
  http: {
    paths: paths
      .map((one) => one.split(' '))
      .map(([path, pathType = 'Prefix', service = 'web']) => ({ path, pathType, backend: backend(service) })),
  },
});

interface IngressOptions {
  namespace?: string;
  annotations?: Record<string, string>;
  rules?: object[];
  spec?: object;
}

interface VisitOptions {
  method?: string;
  headers?: Record<string, string>;
  body?: string;
  signal?: AbortSignal;
}

export class MemoryEdge {
  readonly deliveries: Delivery[] = [];
  /** Plays the pods. */
  respond: (delivery: Delivery) => Response | Promise<Response> = () => new Response('served');
  readonly config: Config;
  readonly app: TestApp;
  readonly #deployment: IsolateDeployment;
  readonly #proxy: IngressProxy;

  private constructor(config: Config, app: TestApp) {
    [this.config, this.app] = [config, app];
    const tunnels = { openForApplications: async () => undefined, fetch: this.#deliver } as unknown as Tunnels;
    const deps = { config, tunnels, metrics: new Metrics(new Date()), keyspace: () => viewOf(app.keyspace) };
    const proxy = new IngressProxy({ ...deps, keep: () => undefined, reporter: undefined, usageReporter: undefined });
    this.#proxy = proxy;
    this.#deployment = {
      environment: { rootKey: 'set' },
      directory: { lookUpByUid: async (uid: string) => (uid === config.tenant.uid ? { uid } : undefined) },
      runtimeOf: () => ({}),
      serve: (_: unknown, { request }: { request: ClientRequest }) =>
        proxy.serve(request).catch((error: unknown) => errorPage(error, request)),
    } as unknown as IsolateDeployment;
  }

  /** It has the node `one`, and in `default` the Service `web` with a pod. `overrides`: of its configuration. */
  static async start(ingress: Config['ingress'] = 'public', overrides: object = {}): Promise<MemoryEdge> {
    const uid = tenantUidOf(crypto.randomUUID());
    const settings = {
      tenant: { uid, name: 'shop', replicas: [1] },
      admissionPlugins: { disable: ['ServiceAccount'] },
    };
    const config = {
      ...parseConfig(JSON.stringify({ ...settings, ingress })),
      ingressDomain: DOMAIN,
      serviceAccountSigningKey: { kid: 'test', privateJwk: { d: 'the same in every cluster' } },
      ...overrides,
    } as Config;
    const app = await testApp([], undefined, {}, { config, edge: async () => edge.#proxy });
    const edge: MemoryEdge = new MemoryEdge(config, app);
    await edge.store(agentKey('one'), { name: 'one', tunnel: uid });
    await edge.store(credentialKey('agent'), { id: 'agent', node: 'one', expiresAt: '2999-01-01T00:00:00Z' });
    await edge.namespace('default');
    return edge;
  }

  /** Fails the test unless the request succeeds. The edge sees the change at its next visit. */
  async call(method: string, path: string, body?: object): Promise<Answer> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const answer = await this.app.call(method, path, body, { 'content-type': type });
    expect(answer.status, answer.body.message).toBeLessThan(300);
    vi.advanceTimersByTime(2_000);
    return answer;
  }

  /** Writes or deletes a record that the API does not serve. */
  async store(key: string, value?: object): Promise<void> {
    const bytes = new TextEncoder().encode(JSON.stringify(value));
    const operation = value
      ? { type: 'put' as const, key, value: bytes, meta: PLAIN_META }
      : { type: 'delete' as const, key };
    await this.app.keyspace.propose({ conditions: [], operations: [operation] });
    // The isolate learns of a new policy from any response of the replicas.
    await this.call('GET', '/api/v1/namespaces');
  }

  async namespace(name: string): Promise<void> {
    await this.call('POST', '/api/v1/namespaces', { metadata: { name } });
    await this.service('web', name);
  }

  /** With a pod of the same name at each address, numbered after the first. */
  async service(name: string, namespace = 'default', addresses = ['10.1.0.7']): Promise<void> {
    const core = `/api/v1/namespaces/${namespace}`;
    await this.call('POST', `${core}/services`, {
      metadata: { name },
      spec: { clusterIP: 'None', ports: [{ port: 80 }] },
    });
    const endpoints = [];
    for (const [i, podIP] of addresses.entries()) {
      const metadata = { name: `${name}${i || ''}` };
      await this.call('POST', `${core}/pods`, {
        metadata,
        spec: { nodeName: 'one', containers: [{ name: 'main', image: 'none' }] },
      });
      await this.call('PATCH', `${core}/pods/${metadata.name}/status`, { status: { podIP } });
      endpoints.push({ addresses: [podIP], targetRef: { kind: 'Pod', namespace, ...metadata } });
    }
    await this.call('POST', `/apis/discovery.k8s.io/v1/namespaces/${namespace}/endpointslices`, {
      metadata: { name, labels: { 'kubernetes.io/service-name': name } },
      addressType: 'IPv4',
      ports: [{ port: 8080 }],
      endpoints,
    });
  }

  /** Returns the origin of its first host, and the API's warnings. */
  async ingress(name: string, options: IngressOptions = {}): Promise<{ url: string; warnings: string }> {
    const { namespace = 'default', annotations = {}, rules = [rule('', '/')], spec } = options;
    const { headers, body } = await this.call('POST', `/apis/networking.k8s.io/v1/namespaces/${namespace}/ingresses`, {
      metadata: { name, annotations: nginxAnnotations(annotations) },
      spec: { ingressClassName: 'gunwale', rules, ...spec },
    });
    return { url: this.urlOf(body, body.spec.rules?.[0]?.host), warnings: headers.get('warning') ?? '' };
  }

  urlOf(ingress: KubeObject, host = ''): string {
    return `https://${servedLabelOf(this.config.tenant.uid, ingress, host)}.${DOMAIN}`;
  }

  /** The token of a link. */
  async link(name: string, namespace = 'default', expirationSeconds = 3_600): Promise<string> {
    const { body } = await this.call('POST', INGRESS_LINKS_PATH, { namespace, name, expirationSeconds });
    return new URL(body.links[0].url).searchParams.get(LINK_PARAMETER)!;
  }

  /** The URL and the headers arrive as they are written, as in a Worker. */
  visit(url: string, { method = 'GET', headers = {}, body, signal }: VisitOptions = {}): Promise<Response> {
    const all = new Map(Object.entries({ ...(body && { 'content-length': `${body.length}` }), ...headers }));
    const content = new Response(body);
    const request = {
      url,
      method,
      signal: signal ?? new AbortController().signal,
      headers: {
        get: (name: string) => all.get(name) ?? null,
        keys: () => all.keys(),
        [Symbol.iterator]: () => all.entries(),
      },
      body: content.body,
      arrayBuffer: () => content.arrayBuffer(),
    } as unknown as ClientRequest;
    return serveIngress(this.#deployment, request, labelBelow(new URL(url).host, DOMAIN)!);
  }

  /** The status and the text, a second after the previous visit. */
  async page(url: string, options?: VisitOptions): Promise<string> {
    vi.advanceTimersByTime(1_000);
    const response = await this.visit(url, options);
    return `${response.status} ${(await response.text()).trim()}`;
  }

  /** What the pod gets. */
  async delivered(url: string, options?: VisitOptions): Promise<Delivery> {
    expect(await this.page(url, options)).toBe('200 served');
    return this.deliveries.at(-1)!;
  }

  readonly #deliver = async (
    _agent: unknown,
    call: string,
    { method, headers: sent, signal }: RequestInit,
  ): Promise<Response> => {
    const { [TARGET_HEADER]: encoded, ...headers } = sent as Record<string, string>;
    const { url, dial } = decodeTarget(encoded!) as EgressTarget;
    const path = url.replace(/^https?:\/\/[^/]*/, '');
    const [host, address] = [new URL(url).host, dial!.host];
    const delivery = {
      method: method!,
      path,
      headers,
      host,
      signal: signal!,
      address,
      isStreamed: call.includes('upload'),
    };
    this.deliveries.push(delivery);
    return this.respond(delivery);
  };
}
