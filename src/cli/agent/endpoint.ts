/** The API on a node: ends TLS for the kubelet and for pods. */
import { once } from 'node:events';
import { createSecureServer } from 'node:http2';
import type { AddressInfo, Socket } from 'node:net';
import { createSecureContext } from 'node:tls';
import type { Endpoint } from '../../apiserver/config/agents.ts';
import { hostPort } from '../../apiserver/config/fields/network.ts';
import type { KeyPair } from '../../apiserver/tenants/pki.ts';
import { MAX_HEADER_BYTES } from '../../local/tls-proxy/request-head.ts';
import { UsageError } from '../../local/usage.ts';
import { forwardRequest, forwardUpgrade } from './forward.ts';
import type { NodeIdentity } from './identity.ts';
import { KUBELET_SERVER_NAME } from './kubelet-files.ts';
import type { Upstream } from './upstream.ts';

export interface ApiEndpoint {
  port: number;
  useCertificate(pair: KeyPair): void;
  close(): void;
}

/** Longer than Go's clients keep an idle connection, so that they close it first. */
const IDLE_MS = 120_000;

/** `onForwarded` is called when a request has ended. Throws UsageError if the port cannot be opened. */
export async function openEndpoint(
  { address, port }: Endpoint,
  upstream: Upstream,
  identity: NodeIdentity,
  onForwarded?: (method: string, url: string) => void,
): Promise<ApiEndpoint> {
  const forKubelet = createSecureContext(await identity.servingForKubelet());
  const server = createSecureServer({
    ...identity.serving,
    SNICallback: (name, done) => done(null, name === KUBELET_SERVER_NAME ? forKubelet : undefined),
    allowHTTP1: true,
    noDelay: true,
    maxSessionMemory: 64,
    maxHeaderListPairs: 10_000,
    settings: { maxHeaderListSize: MAX_HEADER_BYTES, maxConcurrentStreams: 1000 },
  });
  Object.assign(server, { maxHeaderSize: MAX_HEADER_BYTES, keepAliveTimeout: IDLE_MS, requestTimeout: 0 });
  const sockets = new Set<Socket>();
  server.on('connection', (socket: Socket) => {
    sockets.add(socket.setKeepAlive(true, IDLE_MS));
    socket.on('close', () => sockets.delete(socket));
  });
  server.on('request', (request, response) => forwardRequest(request, response, upstream));
  if (onForwarded)
    server.on('request', ({ method, url }, response) => response.once('close', () => onForwarded(method, url)));
  server.on('upgrade', (request, socket, early) => forwardUpgrade(request, socket, early, upstream));
  await once(server.listen(port, address), 'listening').catch(({ message }: Error) => {
    throw new UsageError(`The agent cannot listen on ${hostPort(address, port)}: ${message}`);
  });
  return {
    port: (server.address() as AddressInfo).port,
    useCertificate: (pair) => server.setSecureContext(pair),
    close() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
