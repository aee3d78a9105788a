import { once } from 'node:events';
import { type IncomingMessage, request as plainRequest } from 'node:http';
import { Agent, request as secureRequest } from 'node:https';
import { buffer } from 'node:stream/consumers';
import { UsageError } from '../../local/usage.ts';
import { proxyOptions } from '../client.ts';

const REQUEST_MS = 30_000;

interface Options {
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
    const type = response.headers['content-type'] ?? '';
    return new Response(bytes.length > 0 ? bytes : null, {
      status: response.statusCode!,
      headers: { 'content-type': type },
    });
  } catch (error) {
    const { name, message, code } = error as NodeJS.ErrnoException;
    const reason = name === 'AbortError' ? `no response within ${REQUEST_MS / 1000} s` : message || code;
    throw new UnreachableError(`${URL.parse(url)?.origin ?? url} cannot be reached: ${reason}`);
  }
}
