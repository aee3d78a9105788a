/** Chooses the transport of a local server. */

import { canBeSocket } from '../platform/files.ts';
import { UsageError } from '../usage.ts';
import type { Endpoint } from './endpoint.ts';
import { LoopbackTransport, recordedPort } from './loopback.ts';
import type { Transport } from './transport.ts';
import { socketPath, unixTransport } from './unix.ts';

const LONGEST_NAME = 'replica-10';

/** `folder` is private, and `listeners` are those of workerd. */
export async function openTransport(folder: string, listeners: readonly string[]): Promise<Transport> {
  const chosen = process.env.GUNWALE_TRANSPORT;
  if (chosen && chosen !== 'loopback') throw new UsageError('GUNWALE_TRANSPORT must be "loopback", or unset.');
  const usesSockets = !chosen && canBeSocket(socketPath(folder, LONGEST_NAME));
  return usesSockets ? unixTransport(folder) : LoopbackTransport.open(folder, listeners);
}

/** A listener of a server that another process runs. `folder` is `sockets` in its run.json. */
export const runningEndpoint = (folder: string, name: string): Endpoint =>
  recordedPort(folder, name) ?? { path: socketPath(folder, name) };
