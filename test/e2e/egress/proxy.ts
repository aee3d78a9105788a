/** Stands for a Cloudflare Tunnel in front of the egress service. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type OutgoingHttpHeaders, request } from 'node:http';
import type { AddressInfo } from 'node:net';

export interface Page {
  status: number;
  headers?: OutgoingHttpHeaders;
  body?: string | Buffer;
}

export interface TunnelProxy {
  url: string;
  /** Responds in the service's place. */
  intercept: ((request: IncomingMessage) => Page | undefined) | undefined;
  /** What it has passed on of the latest response. */
  latest: Page & { body: Buffer };
  /** Ends the responses in progress as if they were complete. */
  cut(): void;
  close(): void;
}

export async function startProxy(port: number): Promise<TunnelProxy> {
  const cuts = new Set<() => void>();
  const server = createServer((incoming, response) => {
    const show = ({ status, headers, body }: Page): void => void response.writeHead(status, headers).end(body);
    const page = proxy.intercept?.(incoming);
    if (page !== undefined) return show(page);
    const { method, headers } = incoming;
    const out = request({ host: '127.0.0.1', port, method, headers, agent: false }, (answer) => {
      const status = answer.statusCode!;
      if (status === 502 || status === 504) return show({ status, body: `error code: ${status}` });
      const latest = { status, headers: answer.headers, body: Buffer.alloc(0) };
      proxy.latest = latest;
      answer.on('data', (chunk: Buffer) => {
        latest.body = Buffer.concat([latest.body, chunk]);
      });
      answer.on('error', () => response.destroy()).pipe(response.writeHead(status, answer.headers));
      cuts.add(() => answer.unpipe(response) && response.end());
    });
    out.on('error', () => response.headersSent || show({ status: 502, body: 'error code: 502' }));
    response.on('close', () => out.destroy());
    incoming.pipe(out);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const proxy: TunnelProxy = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    intercept: undefined,
    latest: { status: 0, body: Buffer.alloc(0) },
    cut() {
      for (const cut of cuts) if (cuts.delete(cut)) cut();
    },
    close: () => server.close().closeAllConnections(),
  };
  return proxy;
}
