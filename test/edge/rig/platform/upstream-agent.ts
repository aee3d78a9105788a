import { Agent, type ClientRequestArgs } from 'node:http';
import type { Socket } from 'node:net';
import { ignoreWriteErrors } from '../../../../src/local/tls-proxy/early-response.ts';

/** Well below the 5 s after which workerd closes an idle connection. */
const IDLE_MS = 1000;

/** Connections to workerd. */
export class UpstreamAgent extends Agent {
  constructor() {
    super({ keepAlive: true, timeout: IDLE_MS });
  }

  override createConnection(options: ClientRequestArgs): Socket {
    const socket = super.createConnection(options) as Socket;
    ignoreWriteErrors(socket);
    return socket;
  }
}
