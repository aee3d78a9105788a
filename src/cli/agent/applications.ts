/** Makes the requests of an Ingress's visitors. Bodies are streamed, and never held. */

import type { ClientRequest, IncomingHttpHeaders } from 'node:http';
import type { Socket } from 'node:net';
import { type Duplex, Readable } from 'node:stream';
import { decodeTarget, type EgressTarget, TARGET_HEADER } from '../../apiserver/outbound/egress-protocol.ts';
import { EgressAgents } from '../../egress/agents.ts';
import { failureOf } from '../../egress/failures.ts';
import { openPeer, type Reply, replyOf } from '../../egress/requests.ts';
import { handshakeHeaders } from '../../egress/streams/websocket.ts';
import {
  type CallHead,
  isIdempotent,
  MAX_APPLICATION_CALLS,
  type ResponseHead,
  seatOf,
  TOO_MANY_SOCKETS,
} from '../../protocol/services/tunnel.ts';
import type { Stream } from '../../protocol/wire/multiplexer.ts';
import { sendHead } from '../../util/send-head.ts';
import { SharedSeats } from '../../util/shared-seats.ts';
import { utf8Bytes } from '../../util/utf8-bytes.ts';
import { explained, headOf, PARSER_OPTIONS } from './pod-response.ts';

/** The pod is on this node. The address of one that is gone may lead nowhere. */
const CONNECT_MS = 2_000;
/** How long the head of an upload waits for its body. */
const BODY_MS = 30_000;

/** Frees the place of a pod that hangs, and of a visitor who neither reads nor sends. */
const IDLE_MS = 120_000;

/** Each takes two file descriptors, which the kubelet's requests and exec need too. One Ingress gets half. */
const MAX_SOCKETS = 4_000;

interface Exchange {
  outgoing: ClientRequest;
  reply: Promise<Reply>;
}

function headersFor({ headers, hasBody, upload, ticket }: CallHead): IncomingHttpHeaders {
  const { 'content-length': given, ...rest } = Object.fromEntries(
    headers.map(([name, value]) => [name, utf8Bytes(value)]),
  );
  if (ticket !== undefined) return { ...rest, 'sec-websocket-extensions': undefined, ...handshakeHeaders() };
  const length = upload === undefined ? given : upload.length;
  if (length !== undefined) return { ...rest, 'content-length': String(length) };
  return hasBody || upload !== undefined ? { ...rest, 'transfer-encoding': 'chunked' } : rest;
}

function connected(outgoing: ClientRequest): Promise<void> {
  const timeout = (): void => void outgoing.destroy(Object.assign(new Error('timeout'), { code: 'ETIMEDOUT' }));
  return new Promise((resolve, reject) => {
    outgoing.on('error', reject).once('socket', (socket) => {
      if (!socket.connecting) return resolve();
      const timer = setTimeout(timeout, CONNECT_MS);
      socket.once('connect', resolve);
      for (const event of ['connect', 'close']) socket.once(event, () => clearTimeout(timer));
    });
  });
}

const targetOf = ({ headers }: CallHead): EgressTarget =>
  decodeTarget(headers.find(([name]) => name === TARGET_HEADER)![1]) as EgressTarget;

export class Applications {
  readonly #agents = new EgressAgents();
  readonly #singleUse = new EgressAgents({ keepAlive: false });
  /** Uploads whose head a pod has taken, by id. */
  readonly #uploads = new Map<string, Exchange>();
  readonly #uploadSeats = new SharedSeats(MAX_APPLICATION_CALLS);
  readonly #socketSeats = new SharedSeats(MAX_SOCKETS);
  readonly #idleMs: number;

  constructor(idleMs: number = IDLE_MS) {
    this.#idleMs = idleMs;
  }

  /** Returns the pod's connection if it has accepted a WebSocket. Throws an Error with Go's words for the failure. */
  async serve(stream: Stream, head: CallHead): Promise<Duplex | undefined> {
    try {
      if (head.upload?.part === 'head') return void (await this.#beginUpload(stream, head, head.upload.id));
      return await this.#respond(stream, head, await this.#exchangeFor(head));
    } catch (error) {
      throw new Error(failureOf(explained(error as Error), targetOf(head)));
    }
  }

  close(): void {
    this.#singleUse.close();
    this.#agents.close();
  }

  async #open(head: CallHead, reuses: boolean): Promise<Exchange> {
    const [target, isUpgrade] = [targetOf(head), head.ticket !== undefined];
    const headers = headersFor(head);
    // As it was written: parsing the URL would change some of its bytes.
    const path = target.url.slice(target.url.indexOf('/', 'https://'.length));
    const request = {
      method: head.method,
      headers,
      path,
      parser: PARSER_OPTIONS,
      upgrade: isUpgrade ? 'websocket' : undefined,
    };
    const outgoing = openPeer(request, target, reuses ? this.#agents : this.#singleUse);
    // Node.js would drop those beyond 2,000 without a word.
    outgoing.maxHeadersCount = 0;
    if ('transfer-encoding' in headers) outgoing.setHeader('transfer-encoding', 'chunked');
    const reply = replyOf(outgoing);
    reply.catch(() => undefined);
    await connected(outgoing);
    return { outgoing, reply };
  }

  async #beginUpload(stream: Stream, head: CallHead, id: string): Promise<void> {
    const exchange = await this.#open(head, false);
    if (!this.#uploadSeats.take(...seatOf(head))) {
      exchange.outgoing.destroy();
      throw new Error('too many uploads are waiting');
    }
    sendHead(exchange.outgoing);
    this.#uploads.set(id, exchange);
    setTimeout(() => this.#takeUpload(head, id)?.outgoing.destroy(), BODY_MS).unref();
    stream.sendHead({ status: 204, headers: [] } satisfies ResponseHead);
    await stream.sendBody(null);
  }

  #takeUpload(head: CallHead, id: string): Exchange | undefined {
    const exchange = this.#uploads.get(id);
    if (this.#uploads.delete(id)) this.#uploadSeats.release(...seatOf(head));
    return exchange;
  }

  async #openSocket(head: CallHead): Promise<Exchange> {
    if (!this.#socketSeats.take(...seatOf(head))) throw new Error(TOO_MANY_SOCKETS);
    const release = (): void => this.#socketSeats.release(...seatOf(head));
    try {
      const exchange = await this.#open(head, false);
      exchange.outgoing.socket!.once('close', release);
      return exchange;
    } catch (error) {
      release();
      throw error;
    }
  }

  /**
   * A pod can close an idle connection at any moment, so only a request that the Worker may repeat reuses one. The agent
   * repeats none itself, because the Worker counts the deliveries.
   */
  async #exchangeFor(head: CallHead): Promise<Exchange> {
    const { upload, ticket, method, hasBody, isRepeat } = head;
    if (ticket !== undefined) return this.#openSocket(head);
    if (upload === undefined) return this.#open(head, isIdempotent(method) && !hasBody && !isRepeat);
    const exchange = this.#takeUpload(head, upload.id);
    if (exchange === undefined) throw new Error('the upload did not begin in time');
    return exchange;
  }

  async #respond(stream: Stream, head: CallHead, { outgoing, reply }: Exchange): Promise<Duplex | undefined> {
    const abort = (): void => void outgoing.destroy(stream.signal.reason);
    if (stream.signal.aborted) abort();
    stream.signal.addEventListener('abort', abort);
    outgoing.setTimeout(this.#idleMs, () => {
      outgoing.destroy(new Error('timeout awaiting the response'));
      reply.then(() => stream.reset('the stream was idle for too long')).catch(() => undefined);
    });
    Readable.from(stream.body, { highWaterMark: 1 })
      .on('error', (error) => outgoing.destroy(error))
      .pipe(outgoing);
    const { answer, peer } = await reply;
    try {
      stream.sendHead(headOf(answer, peer !== undefined && head.ticket !== undefined));
    } catch (error) {
      (peer ?? outgoing).destroy();
      throw error;
    }
    // The call's stream ends when a WebSocket begins.
    if (peer !== undefined) {
      stream.signal.removeEventListener('abort', abort);
      (peer as Socket).setTimeout(0);
      return peer;
    }
    // A pod may respond without reading all of an upload.
    void stream.sendBody(answer).then(() => head.hasBody && stream.reset('the response is complete'));
    return undefined;
  }
}
