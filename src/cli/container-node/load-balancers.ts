/** The controller of LoadBalancer Services. The host listens for them on its loopback, and relays each connection here. */
import { spawn } from 'node:child_process';
import { isIPv4 } from 'node:net';
import { inNamespace } from '../../apiserver/resources/change.ts';
import { at, mapOf, objects, text, texts } from '../../machinery/api/fields.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../machinery/api/object.ts';
import { isLoopbackIPv4, isServedByNodes } from '../../machinery/meta/container-nodes.ts';
import type { Stream } from '../../protocol/wire/multiplexer.ts';
import { together } from '../../util/together.ts';
import { type Client, ignoreStatus } from '../shared/client.ts';
import { Warnings } from './events.ts';
import type { Endpoint, ListenRequest, ListenResponse, NodeRequest } from './protocol.ts';
import { type Relay, splice, spliceTo } from './relay.ts';

const COMPONENT = 'gunwale.dev/load-balancer';
/** Of one Service. Its request must fit into a frame of the relay. */
const MAX_PORTS = 100;
const NOBODY = 65_534;

interface Balancer {
  service: KubeObject;
  request: ListenRequest;
  stream: Stream;
  isRefused?: boolean;
}

const portsOf = (service: KubeObject): JsonObject[] => objects(at(service, 'spec', 'ports'));
const isTcp = ({ protocol }: JsonObject): boolean => protocol === 'TCP';

function requestOf(service: KubeObject): ListenRequest {
  const asked = text(at(service, 'spec', 'loadBalancerIP'));
  const ports = portsOf(service).filter(isTcp).slice(0, MAX_PORTS);
  return {
    service: inNamespace(service),
    ...(isLoopbackIPv4(asked) && { address: asked }),
    ports: ports.map(({ port, nodePort }) => ({ port: Number(port), ...(nodePort && { nodePort: Number(nodePort) }) })),
  };
}

/** What the Service asks for and does not get. */
function shortcomingsOf(service: KubeObject, response: ListenResponse): string[] {
  if ('refusal' in response) return [response.refusal];
  const { loadBalancerIP, loadBalancerSourceRanges } = mapOf(service.spec);
  const others = portsOf(service).filter((port) => !isTcp(port));
  const moved = response.ports.filter(({ obstacle }) => obstacle !== undefined);
  return [
    ...moved.map(
      ({ port, listening, obstacle }) => `Port ${port} is at ${response.address}:${listening}, because ${obstacle}`,
    ),
    others.length > 0 &&
      `Only TCP is forwarded, and not ${others.map(({ port, protocol }) => `${port}/${protocol}`).join(', ')}`,
    portsOf(service).length - others.length > MAX_PORTS && `Only the first ${MAX_PORTS} ports are forwarded`,
    loadBalancerIP &&
      loadBalancerIP !== response.address &&
      `The address is on loopback, and cannot be ${loadBalancerIP}`,
    texts(loadBalancerSourceRanges).length > 0 &&
      "loadBalancerSourceRanges has no effect, because only the host's machine reaches the address",
  ].filter((line) => typeof line === 'string' && line !== '') as string[];
}

/** With the mode `Proxy`, kube-proxy leaves the address alone. */
function ingressOf(response: ListenResponse): JsonObject[] {
  if ('refusal' in response || response.ports.length === 0) return [];
  const ports = response.ports.map(({ listening }) => ({ port: listening, protocol: 'TCP' }));
  return [{ ip: response.address, ipMode: 'Proxy', ports }];
}

/** kube-network-policies admits all traffic of root on a pod's own node, which is meant for the kubelet's probes. */
function spliceAsNobody(stream: Stream, { host, port }: Endpoint): void {
  const address = `TCP:${isIPv4(host) ? host : `[${host}]`}:${port},nodelay`;
  const child = spawn('socat', ['-t', '60', 'STDIO,shut-down', address], {
    uid: NOBODY,
    gid: NOBODY,
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  child.on('error', ({ message }) => stream.reset(message));
  stream.signal.addEventListener('abort', () => child.kill());
  // Without descriptors to spare, it has no pipes.
  if (child.stdout) splice(stream, child.stdout, child.stdin);
}

export class LoadBalancers {
  readonly #relay: Pick<Relay<NodeRequest>, 'open'>;
  readonly #client: () => Client;
  readonly #warnings: Warnings;
  readonly #balancers = new Map<string, Balancer>();

  constructor(node: string, client: () => Client, relay: Pick<Relay<NodeRequest>, 'open'>) {
    this.#relay = relay;
    this.#client = client;
    this.#warnings = new Warnings(client, COMPONENT, node);
  }

  /** One Service that fails does not hold up the others. */
  async sync(services: readonly KubeObject[]): Promise<void> {
    const served = new Map(services.filter(isServedByNodes).map((service) => [inNamespace(service), service]));
    const before = this.#balancers.size;
    for (const [key, { request, stream }] of this.#balancers) {
      const service = served.get(key);
      if (service !== undefined && !stream.signal.aborted && deepEqual({ ...request }, { ...requestOf(service) }))
        continue;
      stream.reset('the Service has changed');
      this.#balancers.delete(key);
    }
    // The host may have room for them now.
    if (this.#balancers.size < before)
      for (const { stream, isRefused } of this.#balancers.values()) if (isRefused) stream.reset('it asks again');
    this.#warnings.keepOnly([...served.values()]);
    await together(...[...served.values()].map((service) => this.#serve(service)));
  }

  async #serve(service: KubeObject): Promise<void> {
    const request = requestOf(service);
    const open = this.#balancers.get(request.service)?.stream;
    const stream = open && !open.signal.aborted ? open : this.#relay.open({ type: 'listen', ...request });
    const balancer: Balancer = { service, request, stream };
    this.#balancers.set(request.service, balancer);
    const response = (await stream.head) as ListenResponse;
    balancer.isRefused = 'refusal' in response;
    const shortcomings = shortcomingsOf(service, response);
    const ingress = ingressOf(response);
    if (!deepEqual(ingress, objects(at(service, 'status', 'loadBalancer', 'ingress')))) {
      const { namespace, name, resourceVersion } = service.metadata;
      const patch = { metadata: { resourceVersion }, status: { loadBalancer: { ingress } } };
      // After a conflict, the watch brings the newer Service.
      await this.#client()
        .json('PATCH', `/api/v1/namespaces/${namespace}/services/${name}/status`, patch)
        .catch(ignoreStatus(404, 409));
    }
    const reason = ingress.length > 0 ? 'LoadBalancerDiffers' : 'NoLoadBalancer';
    if (shortcomings.length > 0) await this.#warnings.record('Service', service, reason, shortcomings.join('. '));
  }

  /**
   * Connects a visitor. The node port follows the external traffic policy, as a cloud's load balancer would.
   * `nodeAddress` is IPv4, like the engine's network.
   */
  visit(stream: Stream, key: string, port: number, nodeAddress: string, hasPolicies: boolean): void {
    const balancer = this.#balancers.get(key);
    if (balancer === undefined) {
      stream.reset('the Service is gone');
      return;
    }
    const addresses = texts(at(balancer.service, 'spec', 'clusterIPs'));
    const nodePort = balancer.request.ports.find((one) => one.port === port)?.nodePort;
    const target =
      nodePort && addresses.some(isIPv4) ? { host: nodeAddress, port: nodePort } : { host: addresses[0]!, port };
    if (hasPolicies) spliceAsNobody(stream, target);
    else spliceTo(stream, target);
  }
}
