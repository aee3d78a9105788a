/** A visitor of Ingresses, and HTTP servers that stand for their pods. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { type ClientRequest, createServer, type IncomingMessage, type RequestListener } from 'node:http';
import { request } from 'node:https';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { vi } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import type { KubeObject } from '../../src/machinery/api/object.ts';
import { ingressUrls } from '../../src/machinery/meta/ingress.ts';

/** Of test/runner/network.sh. */
export const POD_ADDRESS = '198.18.0.1';
export const INGRESSES = '/apis/networking.k8s.io/v1/namespaces/default/ingresses';
const SLICES = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices';
const PODS = '/api/v1/namespaces/default/pods';

export interface Client {
  json<T = unknown>(path: string, options?: { method?: string; body?: unknown }): Promise<T>;
}

export interface VisitOptions {
  method?: string;
  headers?: Record<string, string>;
  body?: string | Buffer;
  /** Sent as it is, in place of the URL's. */
  path?: string;
}

export const sha256 = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex');

/** Connects to loopback whatever the host is, and verifies the certificate for that host. */
export class Visitor {
  readonly #ca: string;

  constructor(ca: string) {
    this.#ca = ca;
  }

  open(address: string | URL, { method = 'GET', headers, path }: VisitOptions = {}): ClientRequest {
    const { host, hostname, port, pathname, search } = new URL(address);
    const target = { host: '127.0.0.1', port, servername: hostname, ca: this.#ca, path: path ?? pathname + search };
    return request({ ...target, method, headers: { host, ...headers } }).on('error', () => undefined);
  }

  async responseTo(outgoing: ClientRequest) {
    const [response] = (await once(outgoing, 'response')) as [IncomingMessage];
    const bytes = await buffer(response);
    const text = bytes.toString();
    return { status: response.statusCode!, headers: response.headers, bytes, text, json: () => JSON.parse(text) };
  }

  visit(address: string | URL, options: VisitOptions = {}) {
    return this.responseTo(this.open(address, options).end(options.body));
  }

  /** The status and the text. */
  async page(address: string | URL, options?: VisitOptions): Promise<string> {
    const { status, text } = await this.visit(address, options);
    return `${status} ${text.trim()}`;
  }

  webSocket(address: string | URL, protocols: string[] = [], headers: Record<string, string> = {}): WebSocket {
    const { host, hostname, port, pathname, search } = new URL(address);
    const options = { ca: this.#ca, servername: hostname, headers: { host, ...headers } };
    return new WebSocket(`wss://127.0.0.1:${port}${pathname}${search}`, protocols, options);
  }
}

/** What a pod responds with, unless it has a handler for the path. */
export interface Echo {
  pod: string;
  method: string;
  url: string;
  headers: Record<string, string>;
  sha256: string;
}

interface PodOptions {
  name: string;
  node: string;
  /** Default: the pod's name. The Service is created with port 80, named `http`, unless it exists. */
  service?: string;
  ready?: boolean;
  handlers?: Record<string, RequestListener>;
}

export async function createPod(cluster: Client, name: string, nodeName: string): Promise<void> {
  const spec = { nodeName, containers: [{ name: 'main', image: 'none' }] };
  await cluster.json(PODS, { body: { metadata: { name }, spec } });
  await cluster.json(`${PODS}/${name}/status`, { method: 'PATCH', body: { status: { podIP: POD_ADDRESS } } });
}

export const endpointOf = (name: string, ready = true) => ({
  addresses: [POD_ADDRESS],
  conditions: { ready },
  targetRef: { kind: 'Pod', namespace: 'default', name },
});

/** A name without a prefix is ingress-nginx's. */
export const nginxAnnotations = (given: Record<string, string>): Record<string, string> =>
  Object.fromEntries(
    Object.entries(given).map(([key, value]) => [
      key.includes('/') ? key : `nginx.ingress.kubernetes.io/${key}`,
      value,
    ]),
  );

/** A pod with an EndpointSlice of its own, which stands in for the workload controllers. */
export async function startPod(resources: AsyncDisposableStack, cluster: Client, options: PodOptions) {
  const { name, node, service = name, ready = true, handlers = {} } = options;
  const requests: IncomingMessage[] = [];
  const server = createServer(async (incoming, response) => {
    requests.push(incoming);
    const { method = '', url = '', headers } = incoming;
    const handler = Object.hasOwn(handlers, url) ? handlers[url] : undefined;
    if (handler !== undefined) return handler(incoming, response);
    const body = await buffer(incoming).catch(() => undefined);
    response.end(body && JSON.stringify({ pod: name, method, url, headers, sha256: sha256(body) }));
  });
  new WebSocketServer({ server }).on('connection', (socket, incoming) => {
    requests.push(incoming);
    resources.defer(() => socket.terminate());
    socket.on('error', () => socket.terminate()).on('message', (data, binary) => socket.send(data, { binary }));
  });
  resources.defer(() => server.close().closeAllConnections());
  await once(server.listen(0, POD_ADDRESS), 'listening');
  const { port } = server.address() as AddressInfo;
  await createPod(cluster, name, node);
  if (service === name) await createService(cluster, service);
  await createSlice(cluster, name, service, port, [endpointOf(name, ready)]);
  const setReady = (isReady: boolean) =>
    cluster.json(`${SLICES}/${name}`, { method: 'PATCH', body: { endpoints: [endpointOf(name, isReady)] } });
  return { server, port, requests, setReady };
}

export const createService = (cluster: Client, name: string, spec: object = {}) =>
  cluster.json('/api/v1/namespaces/default/services', {
    body: { metadata: { name }, spec: { ports: [{ name: 'http', port: 80 }], ...spec } },
  });

export const createSlice = (cluster: Client, name: string, service: string, port: number, endpoints: object[]) =>
  cluster.json(SLICES, {
    body: {
      metadata: { name, labels: { 'kubernetes.io/service-name': service } },
      addressType: 'IPv4',
      ports: [{ name: 'http', port }],
      endpoints,
    },
  });

export const backend = (name: string, port: number | string = 80) => ({
  service: { name, port: typeof port === 'number' ? { number: port } : { name: port } },
});

export async function urlsOf(cluster: Client, name: string): Promise<string[]> {
  const read = async () => ingressUrls(await cluster.json<KubeObject>(`${INGRESSES}/${name}`));
  return vi.waitUntil(() => read().then((urls) => urls.length > 0 && urls), 30_000);
}

/** Returns the URLs in its status. */
export async function createIngress(
  cluster: Client,
  name: string,
  spec: object,
  annotations = {},
): Promise<[string, ...string[]]> {
  const metadata = { name, annotations: nginxAnnotations(annotations) };
  await cluster.json(INGRESSES, { body: { metadata, spec: { ingressClassName: 'gunwale', ...spec } } });
  return (await urlsOf(cluster, name)) as [string];
}
