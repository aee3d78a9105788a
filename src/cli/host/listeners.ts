/** Opens the ports of a cluster's LoadBalancer Services on this machine's loopback. */
import { createHash } from 'node:crypto';
import type { AddressInfo, Server } from 'node:net';
import * as v from 'valibot';
import { isLoopbackIPv4 } from '../../machinery/meta/container-nodes.ts';
import type { Stream } from '../../protocol/wire/multiplexer.ts';
import type { HostRequest, ListenRequest, ListenResponse, OpenPort } from '../container-node/protocol.ts';
import type { Relay } from '../container-node/relay.ts';

/** Of one cluster. Each takes a descriptor of the host. */
export const MAX_LISTENERS = 256;

const port = v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65_535));
const requestSchema = v.object({
  service: v.pipe(v.string(), v.regex(/^[a-z\d-]{1,63}\/[a-z\d-]{1,63}$/)),
  address: v.optional(v.pipe(v.string(), v.check(isLoopbackIPv4))),
  ports: v.array(v.object({ port, nodePort: v.optional(port) })),
});

const OBSTACLES: Readonly<Record<string, string>> = {
  EACCES:
    'only root may open that port on the host. On Linux, "sysctl net.ipv4.ip_unprivileged_port_start=0" allows it',
  EADDRINUSE: 'that port is in use on the host',
};

/** The same at every start, and another for each Service, so that all can have the same port. */
function addressFor(clusterUid: string, service: string): string {
  const [first, second, third] = createHash('sha256').update(`${clusterUid}/${service}`).digest();
  return `127.${1 + (first! % 254)}.${second}.${1 + (third! % 254)}`;
}

export class Listeners {
  readonly #relay: Pick<Relay<HostRequest>, 'listen'>;
  readonly #clusterUid: string;
  readonly #warn: (message: string) => void;
  #count = 0;

  constructor(relay: Pick<Relay<HostRequest>, 'listen'>, clusterUid: string, warn: (message: string) => void) {
    this.#relay = relay;
    this.#clusterUid = clusterUid;
    this.#warn = warn;
  }

  /** The ports stay open until the stream ends. */
  async serve(stream: Stream, head: unknown): Promise<void> {
    const respond = (response: ListenResponse): void => stream.sendHead(response);
    const { success, output: request } = v.safeParse(requestSchema, head);
    if (!success) return respond({ refusal: 'The host listens only on IPv4 loopback addresses' });
    if (this.#count + request.ports.length > MAX_LISTENERS)
      return respond({ refusal: `The host opens at most ${MAX_LISTENERS} ports for a cluster's load balancers` });
    const servers: Server[] = [];
    const close = (): void => {
      for (const server of servers.splice(0)) server.close();
    };
    this.#count += request.ports.length;
    stream.signal.addEventListener('abort', () => {
      this.#count -= request.ports.length;
      close();
    });
    const address = request.address ?? addressFor(this.#clusterUid, request.service);
    try {
      // macOS has no other loopback address.
      const response = await this.#openAll(request, address, servers).catch((error: NodeJS.ErrnoException) =>
        error.code === 'EADDRNOTAVAIL' ? this.#openAll(request, '127.0.0.1', servers) : Promise.reject(error),
      );
      respond(response);
    } catch (error) {
      close();
      respond({ refusal: `The host cannot listen: ${(error as Error).message}` });
    }
    if (stream.signal.aborted) close();
  }

  async #openAll({ service, ports }: ListenRequest, address: string, servers: Server[]): Promise<ListenResponse> {
    const opened: OpenPort[] = [];
    for (const { port, nodePort } of ports) {
      let obstacle: string | undefined;
      // kubectl shows the node port, so the user can find it. 0 is any free port.
      for (const candidate of [port, nodePort ?? 0, 0]) {
        const server = await this.#relay
          .listen({ host: address, port: candidate }, { type: 'visit', service, port })
          .catch((error: NodeJS.ErrnoException) => {
            if (candidate === 0 || !Object.hasOwn(OBSTACLES, error.code ?? '')) throw error;
            obstacle ??= OBSTACLES[error.code!];
          });
        if (!server) continue;
        servers.push(server);
        const listening = (server.address() as AddressInfo).port;
        if (obstacle)
          this.#warn(`port ${port} of Service ${service} is at ${address}:${listening}, because ${obstacle}.`);
        opened.push({ port, listening, obstacle });
        break;
      }
    }
    return { address, ports: opened };
  }
}
