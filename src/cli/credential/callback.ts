/** The loopback server that the browser returns to (RFC 8252). */

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { UsageError } from '../../local/usage.ts';
import { throwIfRefused } from './refusals.ts';

/** Calls `ready` with the URL that it listens on, and returns the first request that carries `state`. */
export async function awaitCallback(
  redirect: URL,
  state: string,
  ready: (url: URL) => Promise<void>,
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
    await ready(url);
    [url.search] = (await once(server, 'callback', { signal })) as [string];
    // Some providers leave `iss` out of an error, which the library would report instead.
    throwIfRefused(url.searchParams);
    return url;
  } finally {
    server.close().closeAllConnections();
  }
}
