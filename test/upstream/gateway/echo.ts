/** Stands in for upstream's image echo-basic, as far as the tests of HTTPRoutes use it. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { WebSocketServer } from 'ws';

const PORT = 3000;

interface Identity {
  namespace: string;
  pod: string;
}

const capitalized = (name: string): string => name.replace(/(?<=^|-)[a-z]/g, (letter) => letter.toUpperCase());

function millisecondsOf(duration: string): number {
  const [, amount, unit] = /^(\d+)(ms|s)$/.exec(duration) ?? [];
  if (amount === undefined) throw new Error(`The delay ${duration} is not in whole seconds or milliseconds.`);
  return Number(amount) * (unit === 's' ? 1000 : 1);
}

async function respond(identity: Identity, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { url: path = '', method, httpVersion, headersDistinct } = request.resume();
  const delay = new URL(path, 'http://pod').searchParams.get('delay');
  if (delay !== null) await sleep(millisecondsOf(delay));
  // Go's server capitalizes the names, and keeps Host apart.
  const entries = Object.entries(headersDistinct).map(([name, values]) => [capitalized(name), values] as const);
  const { Host: [host] = [], ...headers } = Object.fromEntries(entries);
  for (const pair of (headers['X-Echo-Set-Header'] ?? []).flatMap((list) => list.split(','))) {
    const [name, ...value] = pair.trim().split(':');
    if (name) response.setHeader(name, [response.getHeader(name) ?? [], value.join(':')].flat().join(','));
  }
  const body = { path, host, method, proto: `HTTP/${httpVersion}`, headers, httpPort: String(PORT), ...identity };
  response.setHeader('content-type', 'application/json').end(JSON.stringify(body));
}

export async function startEcho(address: string, identity: Identity): Promise<Server> {
  const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    respond(identity, request, response).catch((error) => response.writeHead(500).end(String(error)));
  });
  new WebSocketServer({ server, path: '/ws' }).on('connection', (socket) => {
    socket.on('error', () => socket.terminate()).on('message', (data, binary) => socket.send(data, { binary }));
  });
  await once(server.listen(PORT, address), 'listening');
  return server;
}
