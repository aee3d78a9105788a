/** Makes the calls that arrive through the tunnel, by way of an egress service in this process. */

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { Agent, type IncomingMessage, request } from 'node:http';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Duplex, Readable } from 'node:stream';
import { destinationOf } from '../../apiserver/outbound/destinations.ts';
import {
  type EgressTarget,
  encodeTarget,
  FAILURE_HEADER,
  KEY_HEADER,
  TARGET_HEADER,
} from '../../apiserver/outbound/egress-protocol.ts';
import { type Egress, openEgress } from '../../egress/index.ts';
import { type Reply, replyTo } from '../../egress/requests.ts';
import { handshakeHeaders } from '../../egress/streams/websocket.ts';
import { ipcPath } from '../../local/platform/files.ts';
import { fieldsOf } from '../../local/tls-proxy/request-head.ts';
import {
  AGENT_PATH,
  APPLICATIONS_PARAMETER,
  type CallHead,
  type ResponseHead,
} from '../../protocol/services/tunnel.ts';
import type { Stream } from '../../protocol/wire/multiplexer.ts';
import { Applications } from './applications.ts';
import type { NodeIdentity } from './identity.ts';
import type { SocketReports } from './socket-reports.ts';
import { credentialHeaders, HANDSHAKE_MS, type Upstream } from './upstream.ts';
import { joinWebSockets } from './websockets.ts';

/** Most responses come sooner, which saves a billed message. */
const ACK_AFTER_MS = 1_000;
/** The egress service closes a connection that was idle for 5 s. */
const IDLE_MS = 3_000;
const PER_HOP =
  /^(connection|keep-alive|transfer-encoding|upgrade|host|sec-websocket-(key|accept|version|extensions))$/;

type HeaderMap = Record<string, string>;

const isOwnAddress = (host: string): boolean =>
  Object.values(networkInterfaces()).some((addresses) => addresses?.some(({ address }) => address === host));

function headOf({ statusCode, rawHeaders }: IncomingMessage): ResponseHead {
  const fields = fieldsOf(rawHeaders).filter(({ name }) => !PER_HOP.test(name));
  return { status: statusCode!, headers: fields.map(({ name, value }) => [name, value]) };
}

export class Calls {
  readonly #identity: NodeIdentity;
  readonly #upstream: Upstream;
  readonly #folder = mkdtempSync(join(tmpdir(), 'gunwale-agent-'));
  readonly #socketPath = ipcPath(this.#folder, 'egress.sock');
  readonly #key = randomUUID();
  readonly #agent = new Agent({ keepAlive: true });
  readonly #applications = new Applications();
  #egress: Egress | undefined;

  constructor(identity: NodeIdentity, upstream: Upstream) {
    this.#identity = identity;
    this.#upstream = upstream;
    this.#agent.on('free', (socket) => socket.setTimeout(IDLE_MS));
  }

  async start(): Promise<void> {
    this.#egress = await openEgress(this.#socketPath, this.#key);
  }

  async serve(stream: Stream, head: CallHead, reports: SocketReports): Promise<void> {
    const acknowledgement = setTimeout(() => stream.acknowledge(), ACK_AFTER_MS);
    try {
      if (head.application) {
        const socket = await this.#applications.serve(stream, head);
        if (socket !== undefined) void this.#dialBack(stream, head, socket, reports);
        return;
      }
      const headers = await this.#headersOf(head);
      const { answer, peer } = await (head.ticket === undefined
        ? this.#request(stream, head, headers)
        : this.#upgrade(stream, headers));
      stream.sendHead(headOf(answer));
      if (peer === undefined) void stream.sendBody(answer);
      else void this.#dialBack(stream, head, peer, reports);
    } catch (error) {
      const reason = encodeURIComponent((error as Error).message.toWellFormed());
      stream.sendHead({ status: 502, headers: [[FAILURE_HEADER, reason]] } satisfies ResponseHead);
      await stream.sendBody(null);
      // Nothing will read the rest of an upload.
      if (head.hasBody) stream.reset('the call has failed');
    } finally {
      clearTimeout(acknowledgement);
    }
  }

  close(): void {
    this.#agent.destroy();
    this.#applications.close();
    this.#egress?.close();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #headersOf({ headers, identity }: CallHead): Promise<HeaderMap> {
    const kept = Object.fromEntries(headers.filter(([name]) => !PER_HOP.test(name)));
    const target = JSON.parse(Buffer.from(kept[TARGET_HEADER]!, 'base64').toString()) as EgressTarget;
    if (identity !== undefined) {
      const { cert, key } = await this.#identity.clientCertificate(identity);
      target.identity = { certificate: cert, key };
    }
    const { host, port } = destinationOf(new URL(target.url));
    // A host name may resolve nowhere, and an external address may belong to a NAT gateway.
    if (identity === 'kubelet') target.dial = { host: isOwnAddress(host) ? host : '127.0.0.1', port };
    return { ...kept, [TARGET_HEADER]: encodeTarget(target), [KEY_HEADER]: this.#key };
  }

  async #request(stream: Stream, { method, hasBody }: CallHead, headers: HeaderMap): Promise<Reply> {
    const framing = hasBody && !('content-length' in headers) && { 'transfer-encoding': 'chunked' };
    const options = { socketPath: this.#socketPath, agent: this.#agent, signal: stream.signal };
    const outgoing = request({ ...options, method, headers: { ...headers, ...framing } });
    // Later errors reach the caller through the response's body.
    outgoing.on('error', () => undefined);
    Readable.from(stream.body, { highWaterMark: 1 })
      .on('error', (error) => outgoing.destroy(error))
      .pipe(outgoing);
    const [answer] = (await once(outgoing, 'response')) as [IncomingMessage];
    return { answer };
  }

  async #upgrade(stream: Stream, headers: HeaderMap): Promise<Reply> {
    const options = { socketPath: this.#socketPath, agent: false, headers: { ...headers, ...handshakeHeaders() } };
    const outgoing = request(options);
    const abort = (): void => void outgoing.destroy(stream.signal.reason);
    stream.signal.addEventListener('abort', abort);
    // The call's stream ends when the WebSocket begins.
    outgoing.on('upgrade', () => stream.signal.removeEventListener('abort', abort));
    return replyTo(outgoing);
  }

  /** A WebSocket gets a connection of its own, because only then can the server apply backpressure to it. */
  async #dialBack(stream: Stream, head: CallHead, peer: Duplex, reports: SocketReports): Promise<void> {
    const { ticket = '', application, takesReports } = head;
    const query = new URLSearchParams({ ticket, ...(application && { [APPLICATIONS_PARAMETER]: '' }) });
    const path = `${this.#upstream.prefix}${AGENT_PATH}/stream?${query}`;
    const headers = { ...credentialHeaders(this.#identity.state.credential.token), ...handshakeHeaders() };
    const outgoing = this.#upstream.request('GET', path, headers);
    const timer = setTimeout(() => outgoing.destroy(new Error('no response')), HANDSHAKE_MS);
    try {
      const { answer, peer: socket } = await replyTo(outgoing);
      if (socket === undefined) throw new Error(`status ${answer.resume().statusCode}`);
      joinWebSockets(socket, peer, takesReports && reports);
    } catch (error) {
      peer.destroy();
      stream.reset(`its agent could not open a stream: ${(error as Error).message}`);
    } finally {
      clearTimeout(timer);
    }
  }
}
