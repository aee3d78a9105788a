import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';

/** Below the ephemeral range, in which any outgoing connection can take a port and block it for a minute. */
let next = randomInt(10_000, 30_000);

async function isFree(port: number): Promise<boolean> {
  const server = createServer().listen(port, '127.0.0.1');
  try {
    await once(server, 'listening');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return false;
    throw error;
  }
  await once(server.close(), 'close');
  return true;
}

/** The first of `count` consecutive free ports on loopback. No port is returned twice. */
export async function freePort(count = 1): Promise<number> {
  const ports = Array.from({ length: count }, () => next++);
  return (await Promise.all(ports.map(isFree))).includes(false) ? freePort(count) : ports[0]!;
}
