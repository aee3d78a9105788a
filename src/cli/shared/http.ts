/** Requests to other servers than a cluster: Cloudflare's API, identity providers and GitHub. */

import { once } from 'node:events';
import { type IncomingMessage, request as plainRequest } from 'node:http';
import { Agent, request as secureRequest } from 'node:https';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { UsageError } from '../../local/usage.ts';
import { proxyOptions } from './client.ts';

const REQUEST_MS = 30_000;
const RETRY_PAUSES_MS = [250, 1000, 2000];
const UNAVAILABLE = [429, 502, 503, 504];

export interface Options {
  method?: string;
  headers: Record<string, string>;
  body?: unknown;
}

export class UnreachableError extends UsageError {}

/** `fetch` with a private CA and HTTPS_PROXY. It follows no redirect. */
export async function send(url: string, { method = 'GET', headers, body }: Options, ca?: string): Promise<Response> {
  const options = { method, headers, signal: AbortSignal.timeout(REQUEST_MS) };
  try {
    const request = url.startsWith('http:')
      ? plainRequest(url, { ...options, agent: false })
      : secureRequest(url, { ...options, agent: new Agent({ ...proxyOptions(url), ...(ca && { ca }) }) });
    const [response] = (await once(request.end(body ? String(body) : undefined), 'response')) as [IncomingMessage];
    // A failure after the headers also ends the body.
    request.on('error', () => undefined);
    const bytes = await buffer(response);
    const { 'content-type': type = '', location = '' } = response.headers;
    return new Response(bytes.length > 0 ? bytes : null, {
      status: response.statusCode!,
      headers: { 'content-type': type, location },
    });
  } catch (error) {
    const { name, message, code } = error as NodeJS.ErrnoException;
    const reason = name === 'AbortError' ? `no response within ${REQUEST_MS / 1000} s` : message || code;
    throw new UnreachableError(`${URL.parse(url)?.origin ?? url} cannot be reached: ${reason}`);
  }
}

/** As {@link send}, but repeats the request while the server reports an overload or outage. */
export async function sendWithRetries(url: string, options: Options, ca?: string): Promise<Response> {
  for (const pauseMs of RETRY_PAUSES_MS) {
    const response = await send(url, options, ca);
    if (!UNAVAILABLE.includes(response.status)) return response;
    await sleep(pauseMs);
  }
  return send(url, options, ca);
}
