/** Mock kubelets and pods, which note the requests that reach them. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { networkInterfaces } from 'node:os';
import { authority } from '../../support/authority.ts';
import { BACKEND_ADDRESS, kubeletPort, NAMES, NAMESPACES, podPort } from './resources.ts';

export interface Backends extends Disposable {
  /** What arrived since the last call. */
  take(): string[];
}

/** Streams end at the handshake, by which time the API server has made every decision. */
const REJECTED_UPGRADE = 'HTTP/1.1 418 Mock\r\nConnection: close\r\nContent-Length: 4\r\n\r\nmock';

function summary({ method, url, headers }: IncomingMessage): string {
  const [path, ...query] = url!.split('?');
  const parameters = new URLSearchParams(query.join('?'));
  parameters.sort();
  const identity = Object.keys(headers).filter((name) => /^(authorization|impersonate-|x-remote-)/.test(name));
  return [method, parameters.size > 0 ? `${path}?${parameters}` : path, ...identity.sort()].join(' ');
}

export async function startBackends(): Promise<Backends> {
  if (!networkInterfaces().test0?.some(({ address }) => address === BACKEND_ADDRESS))
    throw new Error('The servers dial pod and node addresses, so run this through test/runner/network.sh.');
  const keys = await (await authority('kubelet')).issue([BACKEND_ADDRESS]);
  const calls: string[] = [];
  const servers: Server[] = [];
  const listen = async (server: Server, name: string, port: number): Promise<void> => {
    servers.push(server);
    server.keepAliveTimeout = 0;
    server.on('request', (incoming, response) => {
      calls.push(`${name} ${summary(incoming)}`);
      incoming.resume().on('end', () => response.setHeader('Content-Type', 'text/plain').end('mock'));
    });
    server.on('upgrade', (incoming, socket) => {
      calls.push(`${name} ${summary(incoming)} upgrade`);
      socket
        .on('error', () => socket.destroy())
        .resume()
        .end(REJECTED_UPGRADE);
    });
    await once(server.listen(port, BACKEND_ADDRESS), 'listening');
  };
  for (const name of NAMES) {
    await listen(createSecureServer(keys), `kubelet ${name}`, kubeletPort(name));
    for (const namespace of NAMESPACES)
      await listen(createServer(), `pod ${namespace}/${name}`, podPort(name, namespace));
  }
  return {
    take: () => calls.splice(0),
    [Symbol.dispose]() {
      for (const server of servers) server.close().closeAllConnections();
    },
  };
}
