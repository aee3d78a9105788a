import { connect, createServer, type Server } from 'node:net';
import { ipcPath, removeStaleSocket } from '../platform/files.ts';
import { UsageError } from '../usage.ts';

/**
 * Takes a data folder for this process until the server that it gives is closed. The lock is a socket that listens: a
 * process that dies lets go of it. Throws UsageError where another one has it.
 */
export async function lockFolder(data: string): Promise<Server> {
  const path = lockPath(data);
  // Not every system rejects a second listener on a named pipe.
  const lock = (await isLocked(data)) ? undefined : await listen(path);
  if (lock !== undefined) return lock;
  const owner = await ownerOf(path);
  if (owner === undefined) removeStaleSocket(path);
  const taken = owner === undefined ? await listen(path) : undefined;
  if (taken === undefined)
    throw new UsageError(`${data} is in use by ${owner ? `process ${owner}` : 'another process'}.`);
  return taken;
}

export const isLocked = async (data: string): Promise<boolean> => (await ownerOf(lockPath(data))) !== undefined;

const lockPath = (data: string): string => ipcPath(data, 'lock.sock');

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
