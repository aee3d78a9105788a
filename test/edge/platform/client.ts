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
  /** Anything but text and bytes is sent as JSON, with PATCH as a merge patch. */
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

/** Like `fetch`, but trusts the agent's CA and can repeat headers. */
export async function fetchThrough(agent: Agent, url: string, options: ClientOptions): Promise<Response> {
  const { body, method = body === undefined ? 'GET' : 'POST', token, isolate, cf, signal } = options;
  const payload = typeof body === 'string' || body instanceof Uint8Array ? body : JSON.stringify(body);
  const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
  const headers = {
    ...(body !== undefined && { 'content-type': type, 'content-length': Buffer.byteLength(payload) }),
    ...(token && { authorization: `Bearer ${token}` }),
    ...(isolate !== undefined && { [ISOLATE_HEADER]: isolate }),
    ...(cf && { [CF_HEADER]: JSON.stringify(cf) }),
    ...options.headers,
  };
  // Errors after the response has begun surface in its body.
  const outgoing = request(url, { agent, method, headers, signal }).on('error', () => {});
  const [reply] = (await once(outgoing.end(payload), 'response')) as [IncomingMessage];
  const status = reply.statusCode!;
  const stream = Readable.toWeb(reply) as unknown as ReadableStream;
  return new Response(WITHOUT_BODY.has(status) ? null : stream, { status, headers: reply.headers as HeadersInit });
}
