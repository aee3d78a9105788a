import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { setTimeout as sleep, setImmediate as turn } from 'node:timers/promises';
import fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { type WebSocket as ServerSocket, WebSocketServer } from 'ws';
import type { ClientRequest } from '../../../../src/apiserver/request/client-request.ts';
import { WholeResponse } from '../../../../src/apiserver/request/whole-response.ts';
import { SharedRequests } from '../../../../src/local/tls-proxy/shared-requests.ts';
import type { ResponseHead, ResponseSink } from '../../../../src/local/tls-proxy/upstream-types.ts';
import { serveSharedRequests } from '../../../../src/local/worker/shared-requests.ts';

const eventually = <T>(check: () => T): Promise<T> => vi.waitFor(check, { timeout: 60_000, interval: 1 });

const CF_HEADER = 'cf-0123456789abcdef';
const NAMED = '/api/v1/namespaces/default/configmaps/a';

/** A client at the front: what it was given, and how it ended. */
class Client implements ResponseSink {
  readonly unsent = 0;
  answer: ResponseHead | undefined;
  bytes = Buffer.alloc(0);
  over: 'ended' | 'failed' | undefined;
  head(head: ResponseHead): void {
    expect(this.answer).toBeUndefined();
    this.answer = head;
  }
  body(bytes: Buffer): void {
    expect(this.answer).toBeDefined();
    this.bytes = Buffer.concat([this.bytes, bytes]);
  }
  end(): void {
    expect(this.over).toBeUndefined();
    this.over = 'ended';
  }
  fail(): void {
    expect(this.over).toBeUndefined();
    this.over = 'failed';
  }
}

const headOf = (method: string, target: string, lines = '') =>
  `${method} ${target} HTTP/1.1\r\nhost: here:6443\r\n${lines}\r\n`;

const streamOf = (chunks: Iterable<Buffer> | AsyncIterable<Buffer>) =>
  Readable.toWeb(Readable.from(chunks)) as unknown as ReadableStream;

let folder: string;
let server: Server;
let sockets: ServerSocket[];
let front: SharedRequests;
/** The API behind the connection. */
let serve: (request: ClientRequest) => Promise<Response>;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'shared-'));
  server = createServer();
  sockets = [];
  new WebSocketServer({ server }).on('connection', (socket, { headers }) => {
    sockets.push(socket);
    const { sharedRequests } = JSON.parse(String(headers[CF_HEADER]));
    const worker = Object.assign(socket, { accept: () => undefined }) as unknown as WebSocket;
    serveSharedRequests(worker, sharedRequests, (request) => serve(request));
  });
  const path = join(folder, 'api.sock');
  await once(server.listen(path), 'listening');
  front = new SharedRequests({ path }, CF_HEADER, () => undefined);
});

afterEach(async () => {
  front.close();
  server.closeAllConnections();
  server.close();
  rmSync(folder, { recursive: true });
});

/** Sends once there is a connection: until then requests go by themselves. */
async function send(client: Client, head = headOf('GET', NAMED), body?: Buffer) {
  return eventually(() => {
    const exchange = front.send(head, body, client);
    expect(exchange).toBeDefined();
    return exchange!;
  });
}

const name = fc.stringMatching(/^[a-z][a-z0-9-]{0,8}$/).map((text) => `x-${text}`);
const value = fc.stringMatching(/^[!-~]([ -~é€]{0,20}[!-~])?$/);
const fields = fc.array(fc.tuple(name, value), { maxLength: 5 });
const bytes = fc.uint8Array({ maxLength: 300 }).map((array) => Buffer.from(array));

describe('requests that share a connection', () => {
  it('and their answers come through as they were', async () => {
    const exchange = fc.record({
      method: fc.constantFrom('POST', 'PUT', 'PATCH', 'DELETE'),
      fields,
      body: bytes,
      status: fc.constantFrom(200, 201, 404, 409, 500),
      answered: fields,
      /** A body at hand, or what comes piece by piece. */
      answer: fc.oneof(
        bytes,
        fc.array(
          bytes.filter(({ length }) => length > 0),
          { maxLength: 4 },
        ),
      ),
    });
    await fc.assert(
      fc.asyncProperty(fc.array(exchange, { minLength: 1, maxLength: 8 }), async (exchanges) => {
        const seen: { request: ClientRequest; body: Buffer }[] = [];
        serve = async (request) => {
          const n = Number(new URL(request.url).searchParams.get('n'));
          seen[n] = { request, body: Buffer.from(await request.arrayBuffer()) };
          const { status, answered, answer } = exchanges[n]!;
          const headers = new Headers();
          for (const [header, text] of answered) headers.append(header, Buffer.from(text).toString('latin1'));
          return Array.isArray(answer)
            ? new Response(streamOf(answer), { status, headers })
            : new WholeResponse(answer, { status, headers });
        };
        const clients = await Promise.all(
          exchanges.map(async ({ method, fields, body }, n) => {
            const client = new Client();
            const lines = fields.map(([header, text]) => `${header}: ${text}\r\n`).join('');
            const head = headOf(method, `${NAMED}?n=${n}`, Buffer.from(lines).toString('latin1'));
            await send(client, head, body.length > 0 ? body : undefined);
            return client;
          }),
        );
        await eventually(() => expect(clients.every(({ over }) => over === 'ended')).toBe(true));
        for (const [n, { method, fields, body, status, answer }] of exchanges.entries()) {
          const { request, body: came } = seen[n]!;
          expect(request.method).toBe(method);
          expect(request.url).toBe(`http://here:6443${NAMED}?n=${n}`);
          for (const [header] of fields) {
            const values = fields.filter(([other]) => other === header).map(([, text]) => text);
            expect(request.headers.get(header.toUpperCase())).toBe(values.join(', '));
          }
          expect([...request.headers.keys()]).toEqual([...new Set(['host', ...fields.map(([h]) => h)])].sort());
          expect(came).toEqual(body);
          expect(clients[n]!.answer!.status).toBe(status);
          const whole = Array.isArray(answer) ? Buffer.concat(answer) : answer;
          expect(clients[n]!.bytes).toEqual(whole);
          const length = clients[n]!.answer!.fields.find((field) => field.name === 'content-length')?.value;
          expect(length).toBe(Array.isArray(answer) ? undefined : String(whole.length));
        }
      }),
      { numRuns: 60 },
    );
  });

  it('have answers of any size', async () => {
    const large = Buffer.alloc(40_000_000, 'abcdefghijklm');
    serve = async () => new WholeResponse(large, {});
    const client = new Client();
    client.body = (bytes) => {
      pieces.push(bytes);
    };
    const pieces: Buffer[] = [];
    await send(client, headOf('DELETE', '/api/v1/namespaces/default/configmaps'));
    await eventually(() => expect(client.over).toBe('ended'));
    expect(Buffer.concat(pieces).equals(large)).toBe(true);
  });

  it('tell who their client is in a header that no client can write', async () => {
    const found: unknown[] = [];
    serve = async ({ cf }) => {
      found.push(cf);
      return new WholeResponse(Buffer.from('ok'), {});
    };
    const cf = { tlsClientAuth: { certPresented: '1', certRFC9440: ':QUJD:' }, fanOut: { header: 'x-1' } };
    const client = new Client();
    await send(client, headOf('GET', NAMED, `${CF_HEADER}: ${JSON.stringify(cf)}\r\n`));
    await send(new Client(), headOf('GET', NAMED, `x-other: ${JSON.stringify(cf)}\r\n`));
    await eventually(() => expect(found).toEqual([{ tlsClientAuth: cf.tlsClientAuth }, undefined]));
  });

  it('give every warning a line of its own', async () => {
    const warnings = ['299 - "one, 299 - \\"not"', '299 - "two"'];
    serve = async () => {
      const headers = new Headers();
      for (const warning of warnings) headers.append('Warning', warning);
      return new WholeResponse(Buffer.alloc(0), { headers });
    };
    const client = new Client();
    await send(client);
    await eventually(() => expect(client.over).toBe('ended'));
    const lines = client.answer!.fields.filter(({ name }) => name === 'warning');
    expect(lines.map(({ value }) => value)).toEqual(warnings);
  });

  it('get no more of an answer while their client cannot take it', async () => {
    let given = 0;
    const endless = async function* () {
      for (; ; given++) {
        await turn();
        yield Buffer.from('x');
      }
    };
    let gone: AbortSignal | undefined;
    serve = async ({ signal }) => {
      gone = signal;
      return new Response(streamOf(endless()));
    };
    const client = new Client();
    const exchange = await send(client);
    await eventually(() => expect(client.bytes.length).toBeGreaterThan(0));
    exchange.pause();
    // Round trips, not time, bring the pause to the Worker and let its stream fill its buffers.
    for (let i = 0; i < 100; i++) {
      sockets[0]!.ping();
      await once(sockets[0]!, 'pong');
    }
    const before = [given, client.bytes.length];
    await sleep(50);
    expect([given, client.bytes.length]).toEqual(before);
    exchange.resume();
    await eventually(() => expect(client.bytes.length).toBeGreaterThan(before[1]!));
    exchange.abort();
    await eventually(() => expect(gone?.aborted).toBe(true));
    const after = client.bytes.length;
    await sleep(20);
    expect(client.bytes.length).toBe(after);
    expect(client.over).toBeUndefined();
  });

  it('fail with their connection, and the next go over a new one', async () => {
    const signals: AbortSignal[] = [];
    serve = ({ signal }) => {
      signals.push(signal);
      return new Promise(() => undefined);
    };
    const clients = [new Client(), new Client()];
    for (const client of clients) await send(client);
    await eventually(() => expect(signals.length).toBe(2));
    sockets[0]!.terminate();
    await eventually(() => expect(clients.map(({ over }) => over)).toEqual(['failed', 'failed']));
    await eventually(() => expect(signals.every(({ aborted }) => aborted)).toBe(true));
    serve = async () => new WholeResponse(Buffer.from('back'), {});
    const client = new Client();
    await send(client);
    await eventually(() => expect(client.bytes.toString()).toBe('back'));
    expect(sockets.length).toBe(2);
  });

  it('are answered 500 where the API throws, and break off where their answer does', async () => {
    const log = vi.spyOn(console, 'error').mockImplementation(() => undefined);
    serve = async ({ url }) => {
      if (url.endsWith('?bad')) throw new Error('no answer');
      if (url.endsWith('?broken')) return new Response(streamOf(broken()));
      return new WholeResponse(Buffer.from('ok'), {});
    };
    const broken = async function* () {
      yield Buffer.from('half');
      throw new Error('the backend has gone');
    };
    const [bad, half, good] = [new Client(), new Client(), new Client()];
    await send(bad, headOf('GET', `${NAMED}?bad`));
    await send(half, headOf('GET', `${NAMED}?broken`));
    await send(good);
    await eventually(() => expect([bad, half, good].map(({ over }) => over)).toEqual(['ended', 'failed', 'ended']));
    expect([bad, half, good].map(({ answer }) => answer!.status)).toEqual([500, 200, 200]);
    expect(log).toHaveBeenCalledOnce();
    log.mockRestore();
  });

  it.each([
    ['GET', NAMED, true],
    ['GET', '/api/v1/namespaces/default', true],
    ['GET', '/apis/apps/v1/namespaces/default/deployments/a?pretty=true', true],
    ['POST', '/api/v1/namespaces/default/configmaps', true],
    ['DELETE', '/apis/rbac.authorization.k8s.io/v1/clusterroles/a', true],
    ['GET', '/api/v1/namespaces/default/configmaps', false],
    ['GET', '/api/v1/configmaps?watch=true', false],
    ['GET', '/api/v1/watch/configmaps', false],
    ['GET', '/api/v1/namespaces/default/pods/a/log?follow=true', false],
    ['GET', '/openapi/v3', false],
    ['GET', '/apis/apps/v1', false],
    ['HEAD', NAMED, false],
    ['POST', '/healthz', false],
  ])('%s %s: %s', async (method, target, isShared) => {
    serve = async () => new WholeResponse(Buffer.alloc(0), {});
    await send(new Client());
    expect(front.send(headOf(method, target), undefined, new Client()) !== undefined).toBe(isShared);
  });
});
