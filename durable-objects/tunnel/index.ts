/**
 * The server's end of one agent's tunnel. Its name derives from the agent's credential, so it only ever sees one node's
 * streams. It stores nothing, and hibernates while no call is in progress. The Worker has authenticated every caller.
 */
import { DurableObject } from 'cloudflare:workers';
import type { Bindings } from '../../src/protocol/bindings.ts';
import {
  type CallHead,
  callOptionsOf,
  PING,
  PONG,
  TOO_MANY_CALLS,
  TUNNEL_PROTOCOL,
  type TunnelStatus,
} from '../../src/protocol/services/tunnel.ts';
import type { Stream } from '../../src/protocol/wire/multiplexer.ts';
import { within } from '../../src/protocol/within.ts';
import { AgentConnection } from './connection.ts';
import { broken, notConnected, responseOf } from './response.ts';
import { TunnelUsage } from './usage.ts';

const REVOKED = 'the credential of its agent was revoked';
/** How long the end of a revoked node's WebSockets waits for the last reading of usage. */
const FLUSH_MS = 500;

export class Tunnel extends DurableObject<Bindings> {
  readonly #usage = new TunnelUsage(this.ctx.id, this.env);
  #connection: AgentConnection | undefined;
  /** Calls that wait for the agent's second connection, by ticket. */
  readonly #tickets = new Map<string, (socket: WebSocket) => void>();
  #hasJoinedSockets = false;

  constructor(ctx: DurableObjectState, env: Bindings) {
    super(ctx, env);
    ctx.setWebSocketAutoResponse(new WebSocketRequestResponsePair(PING, PONG));
    const open = ctx.getWebSockets().filter(({ readyState }) => readyState === WebSocket.OPEN);
    const [newest] = open.map((socket) => this.#connectionOf(socket)).sort((a, b) => b.connectedAt - a.connectedAt);
    this.#connection = newest;
  }

  override async fetch(request: Request): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    this.#usage.request();
    if (pathname === '/call') return this.#call(request, searchParams);
    if (pathname === '/connect') return this.#connect();
    if (pathname === '/stream') return this.#join(searchParams);
    if (pathname === '/status') return Response.json(this.#status());
    if (pathname === '/disconnect') return this.#disconnect(searchParams.get('reason') ?? REVOKED);
    return new Response(null, { status: 404 });
  }

  override webSocketMessage(socket: WebSocket, message: string | ArrayBuffer): void {
    this.#usage.messages(1);
    if (this.#connection?.socket === socket) this.#connection.receive(message);
  }

  override webSocketClose(socket: WebSocket): void {
    if (this.#connection?.socket !== socket) return;
    this.#drop('its agent disconnected');
    this.#usage.agentLeft();
  }

  override webSocketError(socket: WebSocket): void {
    this.webSocketClose(socket);
  }

  #connectionOf(socket: WebSocket): AgentConnection {
    const lastPing = (): number => this.ctx.getWebSocketAutoResponseTimestamp(socket)?.getTime() ?? 0;
    return new AgentConnection(socket, socket.deserializeAttachment() as number, lastPing, this.#usage);
  }

  get #live(): AgentConnection | undefined {
    const connection = this.#connection;
    return connection?.socket.readyState === WebSocket.OPEN && connection.isAlive ? connection : undefined;
  }

  #drop(reason: string): void {
    this.#connection?.close(reason);
    this.#connection = undefined;
  }

  #connect(): Response {
    this.#drop('another connection of its agent took over');
    const { 0: agent, 1: socket } = new WebSocketPair();
    this.ctx.acceptWebSocket(socket);
    socket.serializeAttachment(Date.now());
    this.#connection = this.#connectionOf(socket);
    return new Response(null, {
      status: 101,
      webSocket: agent,
      headers: { 'Sec-WebSocket-Protocol': TUNNEL_PROTOCOL },
    });
  }

  #status(): TunnelStatus {
    const live = this.#live;
    if (live === undefined) return { connected: false, calls: 0 };
    return { connected: true, connectedAt: new Date(live.connectedAt).toISOString(), calls: live.calls };
  }

  #disconnect(reason: string): Response {
    this.#drop(reason);
    const flushed = this.#usage.flush();
    // Nothing else ends sockets that the runtime has joined.
    const abort = (): void => void setTimeout(() => this.ctx.abort(reason), 100);
    if (this.#hasJoinedSockets) within(FLUSH_MS, flushed).then(abort, abort);
    return new Response(null, { status: 204 });
  }

  async #call(request: Request, query: URLSearchParams): Promise<Response> {
    const connection = this.#live;
    if (connection === undefined) return notConnected();
    const { method, headers, body, signal } = request;
    const ticket = headers.has('upgrade') ? crypto.randomUUID() : undefined;
    const head: CallHead = { ...callOptionsOf(query), method, headers: [...headers], hasBody: body !== null, ticket };
    const stream = connection.open({ ...head, ...(ticket && { takesReports: true }) });
    if (stream === undefined) return broken(TOO_MANY_CALLS);
    signal.addEventListener('abort', () => stream.reset('context canceled'));
    void stream.sendBody(body);
    const socket = ticket === undefined ? undefined : this.#awaitSocket(ticket, stream);
    const endsAt = Date.now() + (head.endsInMs ?? Infinity);
    try {
      const response = await responseOf(stream, method, socket);
      if (endsAt < Infinity) stream.resetIn(endsAt - Date.now(), 'context deadline exceeded');
      return response;
    } catch (error) {
      stream.reset('malformed response');
      return broken((error as Error).message);
    } finally {
      this.#tickets.delete(ticket ?? '');
    }
  }

  #awaitSocket(ticket: string, { signal }: Stream): Promise<WebSocket | undefined> {
    return new Promise((resolve) => {
      this.#tickets.set(ticket, resolve);
      signal.addEventListener('abort', () => resolve(undefined));
    });
  }

  /**
   * Gives one end of a pair to the agent and the other to the caller. The runtime then copies between them with
   * backpressure, which a script cannot apply to a WebSocket.
   */
  #join(query: URLSearchParams): Response {
    const ticket = query.get('ticket') ?? '';
    const deliver = this.#tickets.get(ticket);
    if (deliver === undefined) return new Response(null, { status: 404 });
    this.#tickets.delete(ticket);
    this.#hasJoinedSockets = true;
    const { 0: agent, 1: caller } = new WebSocketPair();
    deliver(caller);
    return new Response(null, { status: 101, webSocket: agent });
  }
}
