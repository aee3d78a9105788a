import { timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import {
  createServer,
  type IncomingMessage,
  type RequestListener,
  type Server,
  type ServerOptions,
  type ServerResponse,
} from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { Duplex } from 'node:stream';
import {
  decodeTarget,
  type EgressTarget,
  GUARDED_KEY_HEADER,
  KEY_HEADER,
  REFUSED_HEADER,
  TARGET_HEADER,
  WRONG_KEY,
} from '../apiserver/outbound/egress-protocol.ts';
import type { KeyPair } from '../apiserver/tenants/pki.ts';
import { sendHead } from '../util/send-head.ts';
import { EgressAgents } from './agents.ts';
import { OpenCalls } from './calls.ts';
import { failureOf } from './failures.ts';
import { fail, type Reply, replyFor, VERSION } from './replies.ts';
import { isStale, openPeer } from './requests.ts';
import { failUpgrade, rejectUpgrade, Upgrade } from './upgrades.ts';

/** The running egress service. */
export interface Egress {
  close(): void;
}

/** Bundles of authorities travel in a header. */
const MAX_HEADER_BYTES = 8 << 20;
/** Bodies up to this size are kept, to send them again when an idle connection turns out to be closed. */
const MAX_KEPT_BODY = 32 << 20;
const REFUSAL: string[] = [REFUSED_HEADER, WRONG_KEY, ...VERSION];

/**
 * Calls peers for the Worker: TLS against a given authority, which the Worker's runtime cannot do. With `npm start` it
 * listens on a unix socket in a folder of this user's, in production on a port of the network of the peers; it answers
 * only calls with the key. With `tls` it serves HTTPS.
 */
export function openEgress(
  address: string | { host: string; port: number },
  key: string,
  tls?: KeyPair,
): Promise<Egress> {
  return serveEgress(key, async (handler, options) => {
    const server = tls ? createSecureServer({ ...options, ...tls }, handler) : createServer(options, handler);
    await once(server.listen(address), 'listening');
    return server;
  });
}

/** As {@link openEgress}, on the server that `listen` opens. */
export async function serveEgress(
  key: string,
  listen: (handler: RequestListener, options: ServerOptions) => Promise<Server>,
): Promise<Egress> {
  const agents = new EgressAgents();
  const isOwn = (request: IncomingMessage) =>
    sameKey(String(request.headers[KEY_HEADER] ?? request.headers[GUARDED_KEY_HEADER] ?? ''), key);
  const calls = new OpenCalls();
  const handle = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const target = decodeTarget(String(request.headers[TARGET_HEADER]));
    if ('close' in target) {
      calls.close(target.close);
      response.writeHead(204).end();
      return;
    }
    calls.add(target.tenant, response, () => response.destroy());
    const reply = replyFor(response, target);
    await forward(request, response, reply, target, agents).catch((error: Error) => reply.fail(error.message));
  };
  const serve: RequestListener = (request, response) => {
    if (isOwn(request)) handle(request, response).catch((error: Error) => fail(response, error.message));
    else response.writeHead(403, REFUSAL).end();
  };
  const server = await listen(serve, { maxHeaderSize: MAX_HEADER_BYTES, requestTimeout: 0 });
  const upgraded = new Set<Duplex>();
  server.on('upgrade', async (request: IncomingMessage, client: Duplex, head: Buffer) => {
    upgraded.add(client);
    client.on('error', () => client.destroy()).on('close', () => upgraded.delete(client));
    client.unshift(head);
    try {
      if (!isOwn(request)) return rejectUpgrade(client, 403, REFUSAL);
      const target = decodeTarget(String(request.headers[TARGET_HEADER]));
      if ('close' in target) return void client.destroy();
      const upgrade = new Upgrade(request, client, target, agents);
      calls.add(target.tenant, client, () => upgrade.close());
      await upgrade.serve();
    } catch (error) {
      failUpgrade(client, (error as Error).message);
    }
  });
  return {
    close: () => {
      server.close();
      server.closeAllConnections();
      for (const client of upgraded) client.destroy();
      agents.close();
    },
  };
}

function sameKey(given: string, key: string): boolean {
  const [a, b] = [Buffer.from(given), Buffer.from(key)];
  return a.length === b.length && timingSafeEqual(a, b);
}

async function forward(
  request: IncomingMessage,
  response: ServerResponse,
  reply: Reply,
  target: EgressTarget,
  agents: EgressAgents,
): Promise<void> {
  const length = Number(request.headers['content-length'] ?? Number.NaN);
  const isKept = length <= MAX_KEPT_BODY || !('transfer-encoding' in request.headers || length > 0);
  const body = isKept ? await bodyOf(request) : undefined;
  if (isKept) reply.begin();
  else request.once('end', () => reply.begin());
  const attempt = async (again: boolean): Promise<void> => {
    const out = openPeer({ method: request.method, headers: request.headers }, target, agents);
    let isAnswered = false;
    out.on('response', (answer) => {
      isAnswered = true;
      reply.send(answer);
    });
    out.on('error', (error) => {
      if (isAnswered) response.destroy();
      else if (isStale(out, error) && again && body !== undefined && !response.destroyed)
        attempt(false).catch((cause: Error) => reply.fail(cause.message));
      else reply.fail(failureOf(error, target));
    });
    response.once('close', () => response.writableFinished || out.destroy());
    if (body === undefined) sendHead(request.pipe(out));
    else out.end(body);
  };
  await attempt(true);
}

async function bodyOf(request: IncomingMessage): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of request) chunks.push(chunk as Buffer);
  return Buffer.concat(chunks);
}
