/** The loopback server that the browser returns to (RFC 8252). */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { UsageError } from '../../local/usage.ts';

const HOSTS = ['127.0.0.1', '[::1]', 'localhost'];

export function parseRedirectUrl(text = 'http://127.0.0.1/callback'): URL {
  const url = URL.parse(text);
  if (url?.protocol === 'http:' && HOSTS.includes(url.hostname) && !url.search && !url.hash) return url;
  throw new UsageError(`The redirect URL ${text} must be http:// on 127.0.0.1, [::1] or localhost, without a query.`);
}

/** Calls `ready` with the URL that it listens on, and returns the first request that carries `state`. */
export async function awaitCallback(
  redirect: URL,
  state: string,
  ready: (url: string) => void,
  signal: AbortSignal,
): Promise<URL> {
  const url = new URL(redirect);
  const server = createServer((request, response) => {
    const received = URL.parse(request.url!, url.href);
    response.setHeader('content-type', 'text/plain; charset=utf-8').setHeader('connection', 'close');
    if (received?.searchParams.get('state') !== state)
      response.writeHead(400).end('This sign-in was not started here.');
    else
      response.end('You can close this page and return to the terminal.', () =>
        server.emit('callback', received.search),
      );
  });
  try {
    await once(server.listen(Number(url.port), url.hostname === '[::1]' ? '::1' : '127.0.0.1'), 'listening');
  } catch (error) {
    throw new UsageError(`The browser cannot return to ${url.href}: ${(error as Error).message}`);
  }
  try {
    url.port = String((server.address() as AddressInfo).port);
    ready(url.href);
    [url.search] = (await once(server, 'callback', { signal })) as [string];
    return url;
  } finally {
    server.close().closeAllConnections();
  }
}
