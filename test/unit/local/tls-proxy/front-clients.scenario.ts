import 'reflect-metadata';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { connect as connectTcp } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { connect as connectTls, type TLSSocket } from 'node:tls';
import { promisify } from 'node:util';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { clusterKeys, serverNames } from '../../../../src/local/pki/certificates.ts';
import { type Front, type FrontOptions, startFront } from '../../../../src/local/tls-proxy/front.ts';

const folder = mkdtempSync(join(tmpdir(), 'front-clients-'));
/** Longer than any client here waits. */
const PATIENT = { header: 600_000, preface: 600_000, idle: 600_000 };
/** Milliseconds of the one limit that a test is about: that the connection ends at all is its doing. */
const SHORT = 300;
let options: Omit<FrontOptions, 'limits'>;
let seen: IncomingMessage[] = [];
let upstream: Server;
let front: Front;

beforeAll(async () => {
  const keys = await clusterKeys(join(folder, 'pki'), serverNames('10.0.0.1', []));
  upstream = createServer((request, response) => {
    seen.push(request);
    if (request.url?.startsWith('/refuse/')) response.writeHead(Number(request.url.slice(-3))).end();
    else if (request.url !== '/wait') response.end('ok');
  });
  const path = join(folder, 'api.sock');
  await new Promise<void>((resolve) => upstream.listen(path, resolve));
  options = { port: 0, host: '127.0.0.1', tls: keys.server, upstream: { path }, cfBlobHeader: 'cf-0' };
  front = await startFront({ ...options, limits: PATIENT });
});

afterAll(() => {
  front.close();
  upstream.closeAllConnections();
  upstream.close();
  rmSync(folder, { recursive: true });
});

beforeEach(() => {
  seen = [];
});

const tls = (protocol: string, port = front.port) =>
  connectTls({ port, host: '127.0.0.1', rejectUnauthorized: false, ALPNProtocols: [protocol] });

/** What comes until the connection ends, and after how many milliseconds that is. */
function exchange(
  protocol: string,
  bytes: string | Buffer,
  every?: string,
  port?: number,
): Promise<{ text: string; after: number }> {
  return new Promise((resolve) => {
    const begun = performance.now();
    const socket = tls(protocol, port);
    let text = '';
    let timer: NodeJS.Timeout | undefined;
    socket.on('secureConnect', () => {
      socket.write(bytes, 'latin1');
      if (every !== undefined) timer = setInterval(() => socket.write(every), 50);
    });
    socket.on('data', (chunk: Buffer) => {
      text += chunk.toString('latin1');
    });
    socket.on('error', () => {});
    socket.on('close', () => {
      clearInterval(timer);
      resolve({ text, after: performance.now() - begun });
    });
  });
}

const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
const SETTINGS = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]);
const SMUGGLED = '\r\n\r\nGET /smuggled HTTP/1.1\r\nhost: x';

function frame(type: number, flags: number, stream: number, payload: Buffer): Buffer {
  const head = Buffer.alloc(9);
  head.writeUIntBE(payload.length, 0, 3);
  head[3] = type;
  head[4] = flags;
  head.writeUInt32BE(stream, 5);
  return Buffer.concat([head, payload]);
}

/** Resolves when a frame for a stream of HTTP/2 has come. Frames are taken to come whole. */
function answered(socket: TLSSocket, stream: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const read = (bytes: Buffer) => {
      for (let at = 0; at + 9 <= bytes.length; at += 9 + bytes.readUIntBE(at, 3)) {
        if (bytes.readUInt32BE(at + 5) !== stream) continue;
        socket.off('data', read);
        resolve();
      }
    };
    socket.on('data', read).on('close', () => reject(new Error('the connection ended')));
  });
}

/** Fields as HPACK writes them without tables and codes (RFC 7541, 6.2.2); each is shorter than 127 bytes. */
function headerBlock(fields: Record<string, string>): Buffer {
  const text = (value: string) => Buffer.concat([Buffer.from([value.length]), Buffer.from(value, 'latin1')]);
  const parts = Object.entries(fields).flatMap(([name, value]) => [Buffer.alloc(1), text(name), text(value)]);
  return Buffer.concat(parts);
}

const HALF_A_HEAD = 'GET / HTTP/1.1\r\nhost: x\r\n';

describe('clients that keep it waiting are let go', () => {
  /** Uses a front that is patient but for one limit. */
  async function withLimit(limit: keyof typeof PATIENT, use: (port: number) => Promise<void>): Promise<void> {
    const strict = await startFront({ ...options, limits: { ...PATIENT, [limit]: SHORT } });
    await use(strict.port).finally(() => strict.close());
  }

  test.each([
    ['that say nothing', 'http/1.1', '', undefined, 'header'],
    ['whose request does not end', 'http/1.1', HALF_A_HEAD, undefined, 'header'],
    ['whose request comes in drops', 'http/1.1', HALF_A_HEAD, 'x: y\r\n', 'header'],
    ['with a second such request', 'http/1.1', `${HALF_A_HEAD}\r\n${HALF_A_HEAD}`, undefined, 'header'],
    ['without a second request', 'http/1.1', `${HALF_A_HEAD}\r\n`, undefined, 'idle'],
    ['that say nothing in HTTP/2', 'h2', '', undefined, 'preface'],
    ['with half a preface', 'h2', PREFACE.subarray(0, 9), undefined, 'preface'],
    ['without SETTINGS', 'h2', PREFACE, undefined, 'preface'],
    ['without a stream', 'h2', Buffer.concat([PREFACE, SETTINGS]), undefined, 'idle'],
  ] as const)('%s', (_title, protocol, bytes, every, limit) =>
    withLimit(limit, async (port) => {
      const { after } = await exchange(protocol, bytes, every, port);
      expect(after).toBeGreaterThan(SHORT * 0.9);
    }),
  );

  test('that make no TLS connection', () =>
    withLimit('header', async (port) => {
      const socket = connectTcp(port, '127.0.0.1').resume();
      await new Promise((resolve) => socket.on('error', () => {}).on('close', resolve));
    }));

  test('but not those that wait for an answer', () =>
    withLimit('idle', async (port) => {
      const session = connectHttp2(`https://127.0.0.1:${port}`, { rejectUnauthorized: false });
      const stream = session.request({ ':path': '/wait' }).on('error', () => {});
      await new Promise((resolve) => setTimeout(resolve, 4 * SHORT));
      expect([session.closed, stream.closed]).toEqual([false, false]);
      session.destroy();
    }));
});

describe('what a request is for', () => {
  test.each([
    ['/a/../b', '/a/../b'],
    ['//a', '//a'],
    ['http://other/x?y', '/x?y'],
    ['HTTPS://other?y', '/?y'],
    ['*', '/*'],
    ['/x#y', '/x%23y'],
    ['/x?a=%zz', '/x?a=%zz'],
  ])('%s goes on as %s', async (target, path) => {
    await exchange('http/1.1', `GET ${target} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n`);
    expect(seen.map(({ url }) => url)).toEqual([path]);
  });

  test.each([
    ['/%zz', 'HTTP/1.1', 'host: x\r\n', '400 Bad Request'],
    ['nowhere', 'HTTP/1.1', 'host: x\r\n', '400 Bad Request'],
    ['/', 'HTTP/1.1', '', '400 Bad Request: missing required Host header'],
    ['/', 'HTTP/1.1', 'host: x\r\nhost: y\r\n', '400 Bad Request'],
    ['/', 'HTTP/1.1', 'host: x y\r\n', '400 Bad Request: malformed Host header'],
    ['/', 'HTTP/2.0', 'host: x\r\n', '505 HTTP Version Not Supported: unsupported protocol version'],
  ])('%s %s with %j is %s', async (target, version, hosts, status) => {
    const { text } = await exchange('http/1.1', `GET ${target} ${version}\r\n${hosts}\r\n`);
    expect(text.startsWith(`HTTP/1.1 ${status}\r\n`)).toBe(true);
    expect(text).toContain('text/plain');
    expect(seen).toEqual([]);
  });

  test('a body in an encoding that is not taken off is refused', async () => {
    const lines = 'host: x\r\ntransfer-encoding: gzip, chunked\r\n\r\n0\r\n\r\n';
    expect((await exchange('http/1.1', `POST / HTTP/1.1\r\n${lines}`)).text).toMatch(/^HTTP\/1.1 501 /);
    expect(seen).toEqual([]);
  });

  test.each([
    ['a value', { x: `a${SMUGGLED}` }],
    ['a line end alone', { x: 'a\nx-remote-user: root' }],
    ['a name', { 'x: y\r\nx-remote-user': 'root' }],
    ['the path', { ':path': `/ HTTP/1.1${SMUGGLED}` }],
    ['the method', { ':method': `GET / HTTP/1.1${SMUGGLED}\r\n\r\nGET` }],
    ['the host', { ':authority': 'x\r\nx-remote-user: root' }],
    ['framing', { 'transfer-encoding': 'chunked' }],
  ])('HTTP/2: %s cannot hold another line or request', async (_what, fields) => {
    const usual = { ':method': 'GET', ':scheme': 'https', ':path': '/', ':authority': 'x' };
    const socket = tls('h2');
    socket.on('secureConnect', () =>
      socket.write(Buffer.concat([PREFACE, SETTINGS, frame(1, 5, 1, headerBlock({ ...usual, ...fields }))])),
    );
    // The stream is reset, or node:http2 drops the invalid header; then another goes on.
    await answered(socket, 1);
    socket.write(frame(1, 5, 3, headerBlock({ ...usual, ':path': '/after' })));
    await answered(socket, 3);
    socket.destroy();
    const dropped = Object.keys(fields)[0]!.startsWith('x');
    expect(seen.map(({ url }) => url)).toEqual(dropped ? ['/', '/after'] : ['/after']);
    for (const { headers } of seen)
      expect(Object.keys(headers)).toEqual(['host', 'cf-0', 'cf-connecting-ip', 'connection']);
  });

  test('words that are no request are refused as Go refuses them, unknown methods as the API does', async () => {
    expect((await exchange('http/1.1', 'hello\r\n\r\n')).text).toMatch(/^HTTP\/1.1 400 /);
    expect((await exchange('http/1.1', 'BREW / HTTP/1.1\r\nhost: x\r\n\r\n')).text).toMatch(/^HTTP\/1.1 405 /);
  });

  test('HTTP/2: a target that cannot be read resets its stream', async () => {
    const session = connectHttp2(`https://127.0.0.1:${front.port}`, { rejectUnauthorized: false });
    const code = (path: string) =>
      new Promise((resolve) => {
        const stream = session.request({ ':path': path }).on('error', () => {});
        stream.resume().on('close', () => resolve(stream.rstCode));
      });
    expect(await Promise.all(['/%zz', 'http://other/', 'nowhere', '/a b', '/a%20b'].map(code))).toEqual([
      1, 1, 1, 1, 0,
    ]);
    expect(seen.map(({ url }) => url)).toEqual(['/a%20b']);
    session.destroy();
  });

  test('HTTP/2: a head that the Worker does not take ends one stream, not the connection', async () => {
    const session = connectHttp2(`https://127.0.0.1:${front.port}`, {
      rejectUnauthorized: false,
      maxSendHeaderBlockLength: 1 << 20,
    });
    session.on('error', () => {});
    await new Promise((resolve) => session.once('remoteSettings', resolve));
    const status = (headers: Record<string, string>) =>
      new Promise((resolve) => {
        const stream = session.request({ ':path': '/', ...headers }).resume();
        stream.on('response', ({ ':status': code }) => resolve(code)).on('error', resolve);
      });
    const big = Object.fromEntries(Array.from({ length: 3 }, (_, i) => [`x-${i}`, 'y'.repeat(40_000)]));
    expect([await status(big), await status({})]).toEqual([431, 200]);
    session.destroy();
  });

  test('of several credentials the first counts', async () => {
    const lines = 'host: x\r\nauthorization: Bearer one\r\nAuthorization: Bearer two\r\nconnection: close\r\n\r\n';
    await exchange('http/1.1', `GET / HTTP/1.1\r\n${lines}`);
    expect(seen[0]!.headers.authorization).toBe('Bearer one');
  });
});

describe('a client that reads only after it has sent everything gets the response', () => {
  // More than the kernel's socket buffers hold, so the server responds with input unread.
  const filler = 'a'.repeat(16 << 20);
  const post = (target: string, host = 'x'): string =>
    `POST ${target} HTTP/1.1\r\nhost: ${host}\r\ncontent-length: ${filler.length}\r\n\r\n${filler}`;
  const next = 'GET /next HTTP/1.1\r\nhost: x\r\n\r\n';

  test.each([
    ['large headers', 431, `GET / HTTP/1.1\r\nhost: x\r\nx-a: ${filler}\r\n\r\n`],
    ['a malformed header', 400, `POST / HTTP/1.1\r\nhost: x\r\nx a: b\r\n\r\n${filler}`],
    ['a malformed host', 400, post('/', 'a b')],
    ['a large body', 413, post('/refuse/413')],
    ['a long target', 414, post('/refuse/414')],
  ])('%s', async (_name, status, bytes) => {
    const socket = tls('http/1.1').pause();
    await once(socket, 'secureConnect');
    await promisify(socket.on('error', () => {}).write.bind(socket))(bytes + next);
    expect((await readText(socket)).match(/^HTTP\/1\.1 \d+/gm)).toEqual([`HTTP/1.1 ${status}`]);
    expect(seen.map(({ url }) => url)).not.toContain('/next');
  });

  test('but not one that never stops sending', async () => {
    const impatient = await startFront({ ...options, limits: { ...PATIENT, header: SHORT } });
    const socket = tls('http/1.1', impatient.port).on('error', () => {});
    socket.allowHalfOpen = true;
    const timer = setInterval(() => socket.write('no request\r\n'), 20);
    await new Promise((resolve) => socket.resume().on('close', resolve));
    clearInterval(timer);
    expect(impatient.connections.open.size).toBe(0);
    impatient.close();
  });
});
