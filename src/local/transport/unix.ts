/** Unix sockets, which the mode of their folder guards. */

import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { join } from 'node:path';
import { removeStaleSocket } from '../platform/files.ts';
import { SERVER_OPTIONS, type Transport } from './transport.ts';

export const socketPath = (folder: string, name: string): string => join(folder, `${name}.sock`);

export function unixTransport(folder: string): Transport {
  const servers: Server[] = [];
  const address = (name: string): string => `unix:${socketPath(folder, name)}`;
  return {
    listenAddress: address,
    dialAddress: address,
    async serve(name, handler, options) {
      const server = createServer({ ...SERVER_OPTIONS, ...options }, handler);
      servers.push(server);
      await once(server.listen(socketPath(folder, name)), 'listening');
      return server;
    },
    endpoint: (name) => ({ path: socketPath(folder, name) }),
    reset: (name) => removeStaleSocket(socketPath(folder, name)),
    close() {
      for (const server of servers) server.close().closeAllConnections();
    },
  };
}
