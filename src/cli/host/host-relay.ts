/** The host's end of a node's relay. A node reaches only the endpoints that its host has chosen. */
import type { Readable, Writable } from 'node:stream';
import type { Endpoint, HostRequest, ListenResponse, NodeRequest } from '../container-node/protocol.ts';
import { Relay, spliceTo } from '../container-node/relay.ts';
import { Listeners } from './listeners.ts';

const SHARED_HOST: ListenResponse = {
  refusal:
    "The cluster's nodes run on a shared host, which opens no port for a load balancer. Use an Ingress or kubectl port-forward",
};

export interface RelayOptions {
  server: Endpoint;
  forwards?: readonly Endpoint[];
  /** Without it, LoadBalancer Services get no address. */
  loadBalancers?: { clusterUid: string; warn(message: string): void } | undefined;
}

export function serveRelay(input: Readable, output: Writable, options: RelayOptions): Relay<HostRequest> {
  const { server, forwards = [], loadBalancers } = options;
  const relay: Relay<HostRequest> = new Relay(input, output, (stream, head) => {
    if (relay.isFull) return stream.reset('too many connections');
    const request = head as NodeRequest | null;
    if (request?.type === 'listen')
      return listeners ? void listeners.serve(stream, head) : stream.sendHead(SHARED_HOST);
    const endpoint = request?.type === 'forward' ? forwards.find((_, index) => index === request.index) : server;
    if (endpoint === undefined) stream.reset('the host forwards no such endpoint');
    else spliceTo(stream, endpoint);
  });
  const listeners: Listeners | undefined =
    loadBalancers && new Listeners(relay, loadBalancers.clusterUid, loadBalancers.warn);
  void relay.ended.then(() => output.destroy());
  return relay;
}
