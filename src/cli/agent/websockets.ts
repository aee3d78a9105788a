/** Joins two WebSockets as byte streams. The agent is the client of both. */
import type { Duplex } from 'node:stream';
import { frameReader } from '../../egress/streams/frames.ts';
import { type Outlet, type Sink, splice } from '../../egress/streams/relay.ts';
import { WEBSOCKET } from '../../egress/streams/websocket.ts';
import type { SocketReports } from './socket-reports.ts';

/** Keeps proxies from closing a quiet stream. */
const PING_MS = 30_000;
const MASKED = 0x80;
const FINAL = 0x80;
const CONTROL = 0x08;
/** Masking guards plain-text proxies against browsers' scripts; here it would only cost a pass over every byte. */
const NULL_MASK = Buffer.alloc(4);
const PING = Buffer.of(0x89, MASKED, ...NULL_MASK);

/** Sends a server's frames on as a client's. */
function asClient(output: Outlet, reports: SocketReports | undefined): Sink & { pingIfQuiet(): void } {
  let [isInFrame, isQuiet] = [false, true];
  const write = frameReader(WEBSOCKET.measure, ({ header, payload, offset, isLast }) => {
    if (offset === 0) {
      // The header of a control frame includes its payload.
      const maskAt = header[0]! & CONTROL ? 2 : header.length;
      const masked = Buffer.concat([header.subarray(0, maskAt), NULL_MASK, header.subarray(maskAt)]);
      masked[1]! |= MASKED;
      output.write(masked);
      if ((header[0]! & (FINAL | CONTROL)) === FINAL) reports?.message();
    }
    output.write(payload);
    [isInFrame, isQuiet] = [!isLast, false];
  });
  function pingIfQuiet(): void {
    if (isQuiet && !isInFrame && output.backlog() === 0) output.write(PING);
    isQuiet = true;
  }
  return { write, end: () => output.end(), pingIfQuiet };
}

export function joinWebSockets(server: Duplex, peer: Duplex, reports: SocketReports | undefined): void {
  reports?.opened();
  server.once('close', () => reports?.closed());
  splice(server, peer, (to) => {
    const toServer = asClient(to.client, reports);
    const timer = setInterval(toServer.pingIfQuiet, PING_MS).unref();
    server.on('close', () => clearInterval(timer));
    return { client: asClient(to.peer, reports), peer: toServer };
  });
}
