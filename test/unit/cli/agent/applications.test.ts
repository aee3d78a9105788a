import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createSecureServer, type ServerOptions } from 'node:https';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { encodeTarget, TARGET_HEADER } from '../../../../src/apiserver/outbound/egress-protocol.ts';
import { Applications } from '../../../../src/cli/agent/applications.ts';
import { type CallHead, type CallOptions, MAX_CALLS } from '../../../../src/protocol/services/tunnel.ts';
import { Multiplexer } from '../../../../src/protocol/wire/multiplexer.ts';
import { authority } from '../../../support/authority.ts';

/** The server's end of a tunnel to a pod. */
async function tunnelTo(handle: RequestListener, { idleMs, tls }: { idleMs?: number; tls?: ServerOptions } = {}) {
  const pod = tls ? createSecureServer(tls, handle) : createServer(handle);
  const applications = new Applications(idleMs);
  onTestFinished(() => {
    applications.close();
    pod.close().closeAllConnections();
  });
  await once(pod.listen(0, '127.0.0.1'), 'listening');
  const server: Multiplexer = new Multiplexer((frame) => queueMicrotask(() => agent.receive(frame)));
  const agent = new Multiplexer(
    (frame) => queueMicrotask(() => server.receive(frame)),
    (stream, head) => applications.serve(stream, head as CallHead).catch((error) => stream.reset(error.message)),
  );
  const dial = { host: '127.0.0.1', port: (pod.address() as AddressInfo).port };
  function call(method: string, headers: [string, string][] = [], options: CallOptions = {}) {
    const target = encodeTarget({ url: `${tls ? 'https' : 'http'}://web.example.net/`, dial, insecure: true });
    const stream = server.open({ ...options, method, headers: [[TARGET_HEADER, target], ...headers], hasBody: false });
    void stream.sendBody(null);
    return stream;
  }
  const fetch = async (method: string, options?: CallOptions) => {
    const stream = call(method, [], options);
    await stream.head;
    return new Response(stream.body as ReadableStream).text();
  };
  return { server, call, fetch };
}

test('a pod that hangs and a visitor who does not read lose their places', async () => {
  const { server, call } = await tunnelTo(
    (request, response) => {
      if (request.method === 'GET') response.write(Buffer.alloc(32 << 20));
    },
    { idleMs: 300 },
  );
  const unread = call('GET');
  await expect(call('POST').head).rejects.toThrow('timeout awaiting the response');
  expect(await unread.head).toMatchObject({ status: 200 });
  await vi.waitUntil(() => server.size === 0, 5_000);
});

test('only the first delivery of a GET uses an idle connection, and the agent repeats nothing', async () => {
  const used = new Set<unknown>();
  const seen: string[] = [];
  const { fetch } = await tunnelTo(({ socket, method }, response) => {
    seen.push(`${method} ${used.has(socket) ? 'reused' : 'new'}`);
    if (used.has(socket)) socket.destroy();
    else response.end('served');
    used.add(socket);
  });
  expect([await fetch('GET'), await fetch('POST'), await fetch('GET', { isRepeat: true })]).toEqual(
    Array(3).fill('served'),
  );
  await expect(fetch('GET')).rejects.toThrow('EOF');
  expect(seen).toEqual(['GET new', 'POST new', 'GET new', 'GET reused']);
});

test('abandoned uploads of one Ingress leave room for those of another', async () => {
  const { call } = await tunnelTo(() => undefined);
  const begin = (ingress: string) =>
    call('POST', [], { ingress, upload: { id: crypto.randomUUID(), part: 'head' } }).head;
  for (let i = 0; i < MAX_CALLS; i++) await begin('default/busy');
  await expect(begin('default/busy')).rejects.toThrow('too many uploads');
  expect(await begin('default/other')).toMatchObject({ status: 204 });
});

test('header values keep their UTF-8', async () => {
  const { call } = await tunnelTo(({ headers }, response) => response.setHeader('x-name', headers['x-name']!).end());
  const { headers } = (await call('GET', [['x-name', 'résumé ✓']]).head) as { headers: string[][] };
  expect(headers).toContainEqual(['x-name', 'résumé ✓']);
});

test('a pod may serve HTTPS with any certificate', async () => {
  const tls = await (await authority('pod')).issue(['other']);
  const { fetch } = await tunnelTo(({ headers }, response) => response.end(headers.host), { tls });
  for (const method of ['GET', 'POST']) expect(await fetch(method)).toBe('web.example.net');
});
