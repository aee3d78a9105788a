import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { type Agent, request } from 'node:https';
import { Readable } from 'node:stream';
import { CF_HEADER, ISOLATE_HEADER } from './request.ts';

export interface ClientOptions {
  /** Default: GET, or POST with a body. */
  method?: string | undefined;
  /** A list is sent as a repeated header. */
  headers?: Record<string, string | string[]>;
  /** For the Host header and TLS. The request still goes to the rig, whose port is added if there is none. */
  host?: string | undefined;
  /** Anything but text, bytes and a Readable is sent as JSON, with PATCH as a merge patch. */
  body?: unknown;
  /** `null` sends no credentials. */
  token?: string | null | undefined;
  /** Default: each request goes to the next isolate. */
  isolate?: number | undefined;
  /** Merged into `request.cf`. */
  cf?: object;
  signal?: AbortSignal;
}

const WITHOUT_BODY = new Set([204, 205, 304]);

/** Like `fetch`, but trusts the agent's CA and can repeat headers. It follows no redirect and decodes no body. */
export async function fetchThrough(agent: Agent, url: string, options: ClientOptions): Promise<Response> {
  const { body, method = body === undefined ? 'GET' : 'POST', host, token, isolate, cf, signal } = options;
  const isRaw = typeof body === 'string' || body instanceof Uint8Array || body instanceof Readable;
  const payload = isRaw ? body : JSON.stringify(body);
  const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
  const headers = {
    ...(host && { host: host.includes(':') ? host : `${host}:${new URL(url).port}` }),
    ...(body !== undefined && { 'content-type': type }),
    ...(body !== undefined && !(payload instanceof Readable) && { 'content-length': Buffer.byteLength(payload) }),
    ...(token && { authorization: `Bearer ${token}` }),
    ...(isolate !== undefined && { [ISOLATE_HEADER]: isolate }),
    ...(cf && { [CF_HEADER]: JSON.stringify(cf) }),
    ...options.headers,
  };
  // Errors after the response has begun surface in its body.
  const outgoing = request(url, { agent, method, headers, signal }).on('error', () => {});
  if (payload instanceof Readable) payload.on('error', (error) => outgoing.destroy(error)).pipe(outgoing);
  else outgoing.end(payload);
  const [reply] = (await once(outgoing, 'response')) as [IncomingMessage];
  const status = reply.statusCode!;
  const stream = Readable.toWeb(reply) as unknown as ReadableStream;
  const lines = Object.entries(reply.headers).flatMap(([name, values = []]) =>
    [values].flat().map((value): [string, string] => [name, value]),
  );
  return new Response(WITHOUT_BODY.has(status) ? null : stream, { status, headers: lines });
}
