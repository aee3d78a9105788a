import { once } from 'node:events';
import { createServer } from 'node:net';
import type { Options } from '../options.ts';
import { UsageError } from '../usage.ts';

/** A UsageError for a failed system call, and any other error as it is. */
export function listenError({ port, bindAddress }: Options, error: unknown): unknown {
  if (!(error instanceof Error && 'code' in error)) return error;
  if (['EADDRNOTAVAIL', 'EAFNOSUPPORT', 'ENOTFOUND', 'EAI_AGAIN'].includes(String(error.code)))
    return new UsageError(`${bindAddress} is not an address of this machine: choose another with --bind-address.`);
  const reasons: Record<string, string> = { EADDRINUSE: 'is taken', EACCES: 'may not be used by this user' };
  return new UsageError(
    `Port ${port} on ${bindAddress} ${reasons[String(error.code)] ?? `cannot be opened (${error.message})`}: choose another with --port.`,
  );
}

/** Throws UsageError if the port cannot be opened. */
export async function checkPort(options: Options): Promise<void> {
  const server = createServer((socket) => socket.destroy()).listen(options.port, options.bindAddress);
  try {
    await once(server, 'listening');
  } catch (error) {
    throw listenError(options, error);
  }
  await once(server.close(), 'close');
}
