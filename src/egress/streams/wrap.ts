/** The client's end of a wrapped upgrade (src/apiserver/request/wrapped-upgrade.ts). */
import type { ClientRequest, IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import {
  WRAPPED_METHOD_HEADER,
  WRAPPED_METHODS,
  WRAPPED_RESPONSE_HEADER,
  WRAPPED_UPGRADE_HEADER,
} from '../../apiserver/request/wrapped-upgrade.ts';
import { wrappedBytes } from './byte-streams.ts';
import { splice } from './relay.ts';
import { handshakeHeaders } from './websocket.ts';

/** Whether a request asks for a protocol that reaches a Worker only inside a WebSocket. */
export const needsWrapping = ({ method = '', headers: { upgrade = '' } }: IncomingMessage): boolean =>
  upgrade !== '' && upgrade.toLowerCase() !== 'websocket' && WRAPPED_METHODS.includes(method);

/**
 * Carries a client's upgrade to the Worker in a WebSocket. `open` starts a GET with the client's end-to-end headers and
 * the given ones, and handles its 'response' and 'error' events: both mean that nothing was upgraded.
 */
export function wrapUpgrade(
  request: IncomingMessage,
  socket: Duplex,
  early: Buffer,
  open: (headers: Record<string, string>) => ClientRequest,
): void {
  const outgoing = open({
    ...handshakeHeaders(),
    [WRAPPED_UPGRADE_HEADER]: request.headers.upgrade ?? '',
    [WRAPPED_METHOD_HEADER]: request.method ?? '',
  });
  socket.unshift(early);
  outgoing.end().on('upgrade', ({ headers }, upstream, received) => {
    const lines = headers[WRAPPED_RESPONSE_HEADER];
    if (typeof lines !== 'string') {
      upstream.destroy();
      outgoing.emit('error', new Error(`the server cannot upgrade to ${request.headers.upgrade}`));
      return;
    }
    socket.write(
      `HTTP/1.1 101 Switching Protocols\r\n${Buffer.from(lines, 'base64').toString('latin1')}\r\n`,
      'latin1',
    );
    upstream.unshift(received);
    splice(upstream, socket, wrappedBytes('client'));
  });
}
