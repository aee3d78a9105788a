/** The egress service's side of a WebSocket from the Worker: passed on as it is, or bridged to another protocol. */
import type { ClientRequest, IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { Duplex } from 'node:stream';
import {
  BASE64_LOG_PROTOCOL,
  BRIDGED_HEADER,
  type Bridge,
  COMMAND_PROTOCOL,
  type EgressTarget,
  FAILURE_STATUS,
  TUNNEL_PREFIX,
} from '../apiserver/outbound/egress-protocol.ts';
import type { EgressAgents } from './agents.ts';
import { failureOf } from './failures.ts';
import { pipeTo } from './pipe-to.ts';
import { failureHeaders, headFor } from './replies.ts';
import { headersOf, isStale, openPeer, type PeerRequest, type Reply, replyTo } from './requests.ts';
import { logMessages, tunnelledBytes, wrappedBytes } from './streams/byte-streams.ts';
import { answeringPings } from './streams/pings.ts';
import { splice, unchanged } from './streams/relay.ts';
import { remoteCommand, SPDY_COMMAND_PROTOCOLS } from './streams/remote-command.ts';
import { SPDY, SPDY_PROTOCOL, STREAM_PROTOCOL_HEADER } from './streams/spdy.ts';
import { acceptKeyFor, WEBSOCKET } from './streams/websocket.ts';

const SUBPROTOCOL_HEADER = 'sec-websocket-protocol';
/** The protocols of exec and attach. */
const CHANNELS = /channel\.k8s\.io$/;
/** How a peer that speaks only WebSockets refuses SPDY. */
const WRONG_UPGRADE: readonly number[] = [400, 405, 426];

const linesOf = (headers: readonly string[]): string =>
  headers.map((part, i) => (i % 2 === 0 ? `${part}: ` : `${part}\r\n`)).join('');

function writeHead(client: Duplex, status: number, headers: readonly string[]): void {
  client.write(
    `HTTP/1.1 ${status} ${status === 101 ? 'Switching Protocols' : '-'}\r\n${linesOf(headers)}\r\n`,
    'latin1',
  );
}

export function failUpgrade(client: Duplex, reason: string): void {
  rejectUpgrade(client, FAILURE_STATUS, failureHeaders(reason));
}

export function rejectUpgrade(client: Duplex, status: number, headers: readonly string[]): void {
  writeHead(client, status, [...headers, 'connection', 'close', 'content-length', '0']);
  client.resume().end();
}

export class Upgrade {
  readonly #request: IncomingMessage;
  readonly #client: Duplex;
  readonly #target: EgressTarget;
  readonly #agents: EgressAgents;
  #reply: Reply | undefined;

  constructor(request: IncomingMessage, client: Duplex, target: EgressTarget, agents: EgressAgents) {
    this.#request = request;
    this.#client = client;
    this.#target = target;
    this.#agents = agents;
  }

  /** Resolves once the Worker has its response. Rejects with the reason if the peer gave none. */
  serve(): Promise<void> {
    const { bridge } = this.#target;
    switch (bridge?.type) {
      case 'upgrade':
        return this.#unwrap(bridge);
      case 'log':
        return this.#frameLog(bridge);
      case 'remote-command':
        return this.#translateCommand();
      case 'port-forward':
        return this.#translateTunnel();
      default:
        return this.#passOn();
    }
  }

  /** Ends both sides at once. The end of one side alone leaves the other half open. */
  close(): void {
    this.#client.destroy();
    (this.#reply?.peer ?? this.#reply?.answer)?.destroy();
  }

  async #passOn(): Promise<void> {
    const { method, headers } = this.#request;
    const { answer, peer } = await this.#ask({ method, headers, upgrade: headers.upgrade });
    if (peer === undefined) return this.#refuse(answer);
    writeHead(this.#client, 101, ['connection', 'Upgrade', ...headersOf(answer)]);
    const isCommand = CHANNELS.test(answer.headers[SUBPROTOCOL_HEADER] ?? '');
    splice(this.#client, peer, isCommand ? answeringPings(WEBSOCKET) : unchanged);
  }

  async #unwrap({ method, path, protocol }: Extract<Bridge, { type: 'upgrade' }>): Promise<void> {
    const { answer, peer } = await this.#ask({ method, path, headers: this.#plainHeaders(), upgrade: protocol });
    if (peer === undefined) return this.#refuse(answer, [BRIDGED_HEADER, 'true']);
    this.#accept('', [BRIDGED_HEADER, Buffer.from(linesOf(answer.rawHeaders), 'latin1').toString('base64')]);
    const isCommand = CHANNELS.test(String(answer.headers[STREAM_PROTOCOL_HEADER]));
    splice(this.#client, peer, wrappedBytes('server', isCommand ? answeringPings(SPDY) : unchanged));
  }

  async #frameLog({ path, subprotocol }: Extract<Bridge, { type: 'log' }>): Promise<void> {
    const { answer, peer } = await this.#ask({ method: 'GET', path, headers: this.#plainHeaders() });
    if (peer !== undefined) {
      peer.destroy();
      throw new Error('unexpected upgrade');
    }
    if (answer.statusCode! > 206) return this.#refuse(answer, [BRIDGED_HEADER, 'true']);
    this.#accept(subprotocol, [BRIDGED_HEADER, 'true']);
    splice(this.#client, connectionOf(answer), logMessages(subprotocol === BASE64_LOG_PROTOCOL));
  }

  async #translateCommand(): Promise<void> {
    const { peer } = (await this.#openSpdy(SPDY_COMMAND_PROTOCOLS)) ?? {};
    const { searchParams } = new URL(this.#target.url);
    if (peer === undefined) return;
    splice(
      this.#client,
      peer,
      remoteCommand(searchParams, () => this.#accept(COMMAND_PROTOCOL)),
    );
  }

  async #translateTunnel(): Promise<void> {
    const offered = (this.#request.headers[SUBPROTOCOL_HEADER] ?? '').split(',').map((one) => one.trim());
    const protocols = offered
      .filter((one) => one.startsWith(TUNNEL_PREFIX))
      .map((one) => one.slice(TUNNEL_PREFIX.length));
    const reply = await this.#openSpdy(protocols);
    if (reply === undefined) return;
    const chosen = reply.answer.headers[STREAM_PROTOCOL_HEADER];
    this.#accept(chosen ? `${TUNNEL_PREFIX}${chosen}` : '');
    splice(this.#client, reply.peer, tunnelledBytes);
  }

  /** Undefined if the Worker has been answered instead: with the refusal, or by a peer that takes the WebSocket itself. */
  async #openSpdy(protocols: readonly string[]): Promise<Required<Reply> | undefined> {
    const headers = { ...this.#plainHeaders(), [STREAM_PROTOCOL_HEADER]: [...protocols] };
    const { answer, peer } = await this.#ask({ method: 'POST', headers, upgrade: SPDY_PROTOCOL });
    if (peer !== undefined && answer.headers.upgrade?.toUpperCase() === SPDY_PROTOCOL) return { answer, peer };
    if (peer === undefined && !WRONG_UPGRADE.includes(answer.statusCode!)) this.#refuse(answer);
    else {
      (peer ?? answer).destroy();
      await this.#passOn();
    }
    return undefined;
  }

  /** The Worker's headers without its WebSocket handshake. */
  #plainHeaders(): IncomingHttpHeaders {
    const entries = Object.entries(this.#request.headers);
    return Object.fromEntries(entries.filter(([name]) => name !== 'upgrade' && !name.startsWith('sec-websocket-')));
  }

  async #ask(request: PeerRequest, mayRetry = true): Promise<Reply> {
    const out = openPeer(request, this.#target, this.#agents);
    const cancel = (): ClientRequest => out.destroy();
    this.#client.on('end', cancel).on('close', cancel);
    try {
      this.#reply = await replyTo(out);
      return this.#reply;
    } catch (error) {
      if (mayRetry && this.#client.readable && isStale(out, error as Error)) return this.#ask(request, false);
      throw new Error(failureOf(error as Error, this.#target));
    } finally {
      this.#client.off('end', cancel).off('close', cancel);
    }
  }

  #accept(subprotocol: string, more: readonly string[] = []): void {
    const key = acceptKeyFor(this.#request.headers['sec-websocket-key'] ?? '');
    const handshake = ['connection', 'Upgrade', 'upgrade', 'websocket', 'sec-websocket-accept', key];
    writeHead(this.#client, 101, [...handshake, ...(subprotocol ? [SUBPROTOCOL_HEADER, subprotocol] : []), ...more]);
  }

  #refuse(answer: IncomingMessage, more: readonly string[] = []): void {
    const [status, headers] = headFor(answer, this.#target);
    writeHead(this.#client, status, [...headers, 'connection', 'close', ...more]);
    this.#client.resume().on('end', () => answer.destroy());
    pipeTo(answer, this.#client);
  }
}

/** A response's body as a connection. Ending its output cancels the request. */
function connectionOf(answer: IncomingMessage): Duplex {
  const cancel = (done: () => void): void => {
    answer.destroy();
    done();
  };
  const connection = new Duplex({
    read: () => answer.resume(),
    final: cancel,
    destroy: (error, done) => cancel(() => done(error)),
  });
  answer.on('data', (bytes: Buffer) => connection.push(bytes) || answer.pause());
  answer.on('close', () => connection.push(null));
  return connection;
}
