/** Serves host names from the rig. Clients find it through HTTPS_PROXY, so no name is ever resolved. */
import { createServer as createProxy, type IncomingMessage, ServerResponse } from 'node:http';
import { createServer, request } from 'node:https';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { pipeTo } from '../../../src/egress/pipe-to.ts';
import { clusterKeys } from '../../../src/local/pki/certificates.ts';
import { listen } from '../../e2e/cli/run.ts';
import { LIMITS } from '../../edge/rig/model.ts';
import type { Rig } from '../../edge/rig/rig.ts';

export const WORKERS_HOST = 'gunwale.workers.test';
export const CUSTOM_HOST = 'k8s.example.test';
export const INGRESS_DOMAIN = 'apps.test';

/** Stands for a rule of the zone. It may change the request, and returns a truthy value if it has responded. */
export type Rule = (incoming: IncomingMessage, response: ServerResponse) => unknown;

export interface Zone {
  /** For clients in this process. */
  url: string;
  ca: string;
  /** Makes Node.js and kubectl use the zone and treat its CA as a public one. */
  env: NodeJS.ProcessEnv;
  rule?: Rule | undefined;
  /** Hosts that have no DNS record. */
  unknownHosts?: RegExp | undefined;
  close(): void;
}

export async function openZone(folder: string, origin: () => Rig): Promise<Zone> {
  const keys = await clusterKeys(folder, [
    WORKERS_HOST,
    CUSTOM_HOST,
    `*.${CUSTOM_HOST}`,
    `*.${INGRESS_DOMAIN}`,
    '127.0.0.1',
  ]);
  const server = createServer({ ...keys.server, maxHeaderSize: 4 * LIMITS.headerBytes }, (incoming, response) => {
    if (!zone.rule?.(incoming, response)) forward(origin(), incoming, response);
  });
  server.on('upgrade', (incoming: IncomingMessage, socket: Socket, head: Buffer) => {
    socket.on('error', () => {});
    const response = new ServerResponse(incoming).on('finish', () => socket.end());
    response.assignSocket(socket);
    if (zone.rule?.(incoming, response)) return;
    response.detachSocket(socket);
    forwardUpgrade(origin(), incoming, socket, head);
  });
  const proxy = createProxy().on('connect', ({ url }, socket) => {
    socket.on('error', () => {});
    if (zone.unknownHosts?.test(url!)) return void socket.end('HTTP/1.1 502 Bad Gateway\r\n\r\n');
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    server.emit('connection', socket);
  });
  const caFile = join(folder, 'ca.crt');
  const zone: Zone = {
    url: `https://127.0.0.1:${await listen(server)}`,
    ca: keys.ca.cert,
    env: {
      HTTPS_PROXY: `http://127.0.0.1:${await listen(proxy)}`,
      NO_PROXY: '127.0.0.1',
      NODE_EXTRA_CA_CERTS: caFile,
      SSL_CERT_FILE: caFile,
    },
    close: () => {
      server.close().closeAllConnections();
      proxy.close();
    },
  };
  return zone;
}

function forward({ url, ca }: Rig, incoming: IncomingMessage, response: ServerResponse): void {
  const { method, headers } = incoming;
  const outgoing = request(
    url + incoming.url,
    { method, headers, ca, servername: 'localhost', agent: false },
    (upstream) => {
      response.writeHead(upstream.statusCode!, upstream.headers).flushHeaders();
      pipeTo(upstream, response);
    },
  );
  incoming.pipe(outgoing.on('error', () => response.destroy()));
}

function forwardUpgrade({ url, ca }: Rig, incoming: IncomingMessage, socket: Socket, head: Buffer): void {
  const { hostname, port } = new URL(url);
  const upstream = connect({ host: hostname, port: Number(port), ca, servername: 'localhost' });
  const fields = Object.entries(incoming.headers).map(([name, value]) => `${name}: ${value}\r\n`);
  upstream.write(`${incoming.method} ${incoming.url} HTTP/1.1\r\n${fields.join('')}\r\n`, 'latin1');
  upstream.write(head);
  pipeTo(upstream, socket);
  pipeTo(socket, upstream);
}
