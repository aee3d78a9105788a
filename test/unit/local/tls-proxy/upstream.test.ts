import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { fieldsOf } from '../../../../src/local/tls-proxy/request-head.ts';
import { UpstreamPool } from '../../../../src/local/tls-proxy/upstream.ts';

test('a rejection arrives although the Worker closes the connection with the body unread', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'upstream-'));
  const path = join(folder, 'api.sock');
  const worker = createServer({ pauseOnConnect: true }, (socket) => {
    socket.write('HTTP/1.1 401 Unauthorized\r\ncontent-length: 0\r\n\r\n');
    socket.destroy();
  });
  await once(worker.listen(path), 'listening');
  const pool = new UpstreamPool({ path });
  onTestFinished(() => {
    pool.close();
    worker.close();
    rmSync(folder, { recursive: true });
  });
  const body = Buffer.alloc(1 << 20);
  const fields = fieldsOf(['host', 'x', 'content-length', String(body.length)]);
  const { promise: status, resolve } = Promise.withResolvers<number | undefined>();
  pool.send({ method: 'POST', path: '/api/v1/namespaces', fields }, body, {
    head: (head) => resolve(head.status),
    body() {},
    end() {},
    fail: (failure) => resolve(failure?.status),
  });
  expect(await status).toBe(401);
});
