import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { fieldsOf } from '../../../../src/local/tls-proxy/request-head.ts';
import { UpstreamPool } from '../../../../src/local/tls-proxy/upstream.ts';
import type { ResponseSink } from '../../../../src/local/tls-proxy/upstream-types.ts';

const body = Buffer.alloc(1 << 20);
const fields = fieldsOf(['host', 'x', 'content-length', String(body.length)]);
const head = { method: 'POST', path: '/api/v1/namespaces', fields };

const SENDERS = {
  whole: (pool, sink) => pool.send(head, body, sink),
  streamed: (pool, sink) => pool.open(head, 'body', sink).request.write(body),
} satisfies Record<string, (pool: UpstreamPool, sink: ResponseSink) => unknown>;

/** The status that the client gets when the Worker writes `response` and closes the connection with the body unread. */
async function statusAfter(response: string, how: keyof typeof SENDERS): Promise<number | undefined> {
  const folder = mkdtempSync(join(tmpdir(), 'upstream-'));
  const path = join(folder, 'api.sock');
  const worker = createServer({ pauseOnConnect: true }, (socket) => {
    socket.write(response);
    socket.destroy();
  });
  await once(worker.listen(path), 'listening');
  const pool = new UpstreamPool({ path });
  onTestFinished(() => {
    pool.close();
    worker.close();
    rmSync(folder, { recursive: true });
  });
  const { promise: status, resolve } = Promise.withResolvers<number | undefined>();
  SENDERS[how](pool, {
    head: (received) => resolve(received.status),
    body() {},
    end() {},
    fail: (failure) => resolve(failure?.status),
  });
  return status;
}

test.each(['whole', 'streamed'] as const)('a rejection arrives although a %s body is left unread', async (how) => {
  expect(await statusAfter('HTTP/1.1 401 Unauthorized\r\ncontent-length: 0\r\n\r\n', how)).toBe(401);
});

test.each(['whole', 'streamed'] as const)('no status is guessed if the Worker ends during a %s body', async (how) => {
  expect(await statusAfter('', how)).toBeUndefined();
});
