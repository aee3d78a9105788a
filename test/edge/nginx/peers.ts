/** The pod, the visitor and the nginx of the comparison. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, request as plainRequest } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { request } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { vi } from 'vitest';
import { fieldsOf } from '../../../src/local/tls-proxy/request-head.ts';
import { stateFolder } from '../../support/agents.ts';
import { POD_ADDRESS, sha256 } from '../../support/ingress.ts';
import type { Exchange } from './cases.ts';

export const REWRITTEN = { path: '/api(/|$)(.*)', target: '/v1/$2' };
/** The suite has a network namespace of its own. */
const NGINX_PORT = 18_080;

/** Framing, what each proxy adds by design, and the rig's own header. */
const OF_PROXY =
  /^(:.*|connection|keep-alive|transfer-encoding|content-length|host|date|server|x-forwarded-.*|x-real-ip|cf-connecting-ip|origin-agent-cluster|x-edge-depth)$/;

/** HTTP allows a proxy to join a repeated header, apart from `Set-Cookie`. */
function comparable(raw: string[]): [string, string[]][] {
  const byName = Map.groupBy(
    fieldsOf(raw).filter(({ name }) => !OF_PROXY.test(name)),
    ({ name }) => name,
  );
  const valuesOf = (name: string, values: string[]) => (name === 'set-cookie' ? values : [values.join(', ')]);
  return [...byName]
    .map(([name, all]): [string, string[]] => [
      name,
      valuesOf(
        name,
        all.map(({ value }) => value),
      ),
    ])
    .sort();
}

function responseBytes({ interim, statusLine, fields, body, framing, newline }: Exchange, isHead: boolean): Buffer {
  const framed = { length: [['Content-Length', body.length]], chunked: [['Transfer-Encoding', 'chunked']], close: [] };
  const lines = [...framed[framing], ...fields, ['Connection', 'close']].map((field) => field.join(': '));
  const parts = framing === 'chunked' ? [`${body.length.toString(16)}\r\n`, body, '\r\n0\r\n\r\n'] : [body];
  const all = [interim + [statusLine, ...lines, '', ''].join(newline), ...(isHead ? [] : parts)];
  return Buffer.concat(all.map((part) => (typeof part === 'string' ? Buffer.from(part, 'latin1') : part)));
}

export async function startRawPod(resources: AsyncDisposableStack) {
  const pod = { port: 0, exchange: undefined as Exchange | undefined, seen: [] as object[] };
  const server = createServer({ maxHeaderSize: 1 << 20 }, async (incoming) => {
    const { method, url: target, rawHeaders, socket } = incoming;
    const headers = Object.fromEntries(comparable(rawHeaders));
    pod.seen.push({ method, target, headers, body: sha256(await buffer(incoming)) });
    socket.end(responseBytes(pod.exchange!, method === 'HEAD'));
  });
  resources.defer(() => server.close().closeAllConnections());
  await once(server.listen(0, POD_ADDRESS), 'listening');
  return Object.assign(pod, { port: (server.address() as AddressInfo).port });
}

/** With ingress-nginx's settings for streaming, and buffers that hold large headers. Returns its URL. */
export async function startNginx(resources: AsyncDisposableStack, podPort: number): Promise<string> {
  const [folder, pass] = [stateFolder(resources), `proxy_pass http://${POD_ADDRESS}:${podPort};`];
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${folder};`);
  const config = `daemon off; master_process off; pid ${folder}/pid; events {}
    http { ${temporary.join(' ')} access_log off; underscores_in_headers on; client_max_body_size 0;
      large_client_header_buffers 4 32k; proxy_buffering off; proxy_request_buffering off; proxy_http_version 1.1;
      proxy_buffer_size 128k; proxy_buffers 4 128k; proxy_redirect off; absolute_redirect off;
      server { listen 127.0.0.1:${NGINX_PORT};
        location ~* "^${REWRITTEN.path}" { rewrite "(?i)${REWRITTEN.path}" ${REWRITTEN.target} break; ${pass} }
        location ~* "^/" { ${pass} } } }`;
  writeFileSync(join(folder, 'nginx.conf'), config);
  const child = spawn('nginx', ['-e', join(folder, 'errors'), '-c', join(folder, 'nginx.conf')], { stdio: 'inherit' });
  const exited = once(child, 'exit');
  resources.defer(async () => void (child.kill() && (await exited)));
  await vi.waitFor(async () => {
    const socket = connect(NGINX_PORT, '127.0.0.1');
    await once(socket, 'connect').finally(() => socket.destroy());
  }, 20_000);
  return `http://localhost:${NGINX_PORT}/`;
}

const received = (status: number, raw: string[], body: Buffer) => ({
  status,
  headers: Object.fromEntries(comparable(raw)),
  body: body.length < 500 ? body.toString('latin1') : sha256(body),
});

function framingOf({ upload, isChunked }: Exchange): [string, string][] {
  if (upload === undefined) return [];
  return [isChunked ? ['transfer-encoding', 'chunked'] : ['content-length', String(upload.length)]];
}

export async function overHttp1(address: string, ca: string, exchange: Exchange) {
  const { protocol, host, hostname, port } = new URL(address);
  const headers = [['host', host], ...framingOf(exchange), ...exchange.sent].flat();
  const options = { host: '127.0.0.1', port, method: exchange.method, path: exchange.target, headers, agent: false };
  const send = protocol === 'https:' ? request : plainRequest;
  const outgoing = send({ ...options, servername: hostname, ca, maxHeaderSize: 1 << 20 }).on('error', () => undefined);
  outgoing.on('upgrade', (_, socket) => outgoing.emit('error', new Error(`upgraded ${socket.destroy().destroyed}`)));
  const [response] = (await once(outgoing.end(exchange.upload), 'response')) as [IncomingMessage];
  return received(response.statusCode!, response.rawHeaders, await buffer(response));
}

export async function overHttp2(address: string, ca: string, exchange: Exchange) {
  const { host, hostname, port } = new URL(address);
  const session = connectHttp2(`https://127.0.0.1:${port}`, { servername: hostname, ca, maxHeaderListPairs: 1_000 });
  const length = exchange.isChunked ? [] : framingOf(exchange);
  const headers = [
    [':method', exchange.method],
    [':path', exchange.target],
    [':authority', host],
    ...length,
    ...exchange.sent,
  ];
  try {
    const stream = session.request(headers.flat() as never, { endStream: exchange.upload === undefined });
    if (exchange.upload !== undefined) stream.end(exchange.upload);
    const [head, , raw] = await once(stream, 'response');
    return received(head[':status'], raw, await buffer(stream));
  } finally {
    session.destroy();
  }
}
