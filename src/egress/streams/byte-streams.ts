/** Byte streams carried in WebSocket messages. In each of these translators the WebSocket is on the client side. */
import { EMPTY } from './frames.ts';
import { type Translator, unchanged } from './relay.ts';
import { type Role, WebSocketEnd } from './websocket.ts';

/** A wrapped upgrade (src/apiserver/request/wrapped-upgrade.ts). An empty message ends one direction. `inner` gets the bytes. */
export const wrappedBytes =
  (role: Role, inner: Translator = unchanged): Translator =>
  ({ client, peer }) => {
    const open = new Set<'in' | 'out'>(['in', 'out']);
    const endInput = (): void => {
      if (open.delete('in')) from.client.end();
      if (open.size === 0) socket.close();
    };
    const endOutput = (): void => {
      if (open.delete('out')) socket.send(EMPTY);
      if (open.size === 0) socket.close();
    };
    const socket = new WebSocketEnd(role, client, {
      data(bytes, offset, isLast) {
        if (bytes.length > 0) from.client.write(bytes);
        else if (offset === 0 && isLast) endInput();
      },
      closed: endInput,
    });
    const write = (bytes: Buffer): void => (bytes.length > 0 ? socket.send(bytes) : undefined);
    const from = inner({ client: { write, end: endOutput, backlog: () => client.backlog() }, peer });
    return { client: socket, peer: from.peer };
  };

/** Kubernetes' tunnel for port forwarding, which closes as a whole. */
export const tunnelledBytes: Translator = ({ client, peer }) => {
  const socket = new WebSocketEnd('server', client, { data: (bytes) => peer.write(bytes), closed: () => peer.end() });
  return { client: socket, peer: { write: (bytes) => socket.send(bytes), end: () => socket.close() } };
};

/** A log. As upstream, the first message is empty and the client's messages are ignored. */
export const logMessages =
  (isBase64: boolean): Translator =>
  ({ client, peer }) => {
    const socket = new WebSocketEnd('server', client, { closed: () => peer.end() });
    const write = (bytes: Buffer): void => (isBase64 ? socket.sendText(bytes.toString('base64')) : socket.send(bytes));
    write(EMPTY);
    return { client: socket, peer: { write, end: () => socket.close() } };
  };
