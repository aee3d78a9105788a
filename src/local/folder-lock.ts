import { createHash } from 'node:crypto';
import { rmSync } from 'node:fs';
import { connect, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { UsageError } from './usage.ts';

/** The longest path of a unix socket that every system takes. */
export const MAX_SOCKET_PATH = 100;

/**
 * Takes a data folder for this process until the server that it gives is closed. The lock is a socket that listens: a
 * process that dies lets go of it. Throws UsageError where another one has it.
 */
export async function lockFolder(data: string): Promise<Server> {
  const path = lockPath(data);
  const lock = await listen(path);
  if (lock !== undefined) return lock;
  const owner = await ownerOf(path);
  if (owner === undefined) rmSync(path, { force: true });
  const taken = owner === undefined ? await listen(path) : undefined;
  if (taken === undefined)
    throw new UsageError(`${data} is in use by ${owner ? `process ${owner}` : 'another process'}.`);
  return taken;
}

export const isLocked = async (data: string): Promise<boolean> => (await ownerOf(lockPath(data))) !== undefined;

function lockPath(data: string): string {
  const path = join(data, 'lock.sock');
  if (Buffer.byteLength(path) <= MAX_SOCKET_PATH) return path;
  return join(tmpdir(), `gunwale-${createHash('sha256').update(data).digest('hex').slice(0, 16)}.sock`);
}

/** Listens, and tells whoever connects the id of this process; undefined where the path is taken. */
function listen(path: string): Promise<Server | undefined> {
  const server = createServer((socket) => socket.on('error', () => {}).end(String(process.pid)));
  return new Promise((resolve, reject) => {
    server.on('error', (error: NodeJS.ErrnoException) =>
      error.code === 'EADDRINUSE' ? resolve(undefined) : reject(error),
    );
    server.listen(path, () => resolve(server.unref()));
  });
}

/** The process behind a lock; undefined where nobody listens any more. */
function ownerOf(path: string): Promise<string | undefined> {
  return new Promise((resolve) => {
    let owner = '';
    const socket = connect({ path });
    socket.on('data', (text) => (owner += text.toString()));
    socket.on('end', () => resolve(owner));
    socket.on('error', () => resolve(undefined));
  });
}
