/** Makes the HTTP requests of an Ingress's visitors. Bodies are streamed, and never held. */
import { once } from 'node:events';
import type { ClientRequest, IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { Readable } from 'node:stream';
import { decodeTarget, type EgressTarget, TARGET_HEADER } from '../../apiserver/outbound/egress-protocol.ts';
import { EgressAgents } from '../../egress/agents.ts';
import { failureOf } from '../../egress/failures.ts';
import { decodedHeadersOf, isStale, openPeer, utf8Bytes } from '../../egress/requests.ts';
import type { Stream } from '../../protocol/multiplexer.ts';
import { type CallHead, isIdempotent, MAX_CALLS, type ResponseHead } from '../../protocol/tunnel.ts';

/** The pod is on this node. The address of one that is gone may lead nowhere. */
const CONNECT_MS = 2_000;
/** How long the head of an upload waits for its body. */
const BODY_MS = 30_000;

/** Frees the place of a pod that hangs, and of a visitor who neither reads nor sends. */
const IDLE_MS = 120_000;

interface Exchange {
  outgoing: ClientRequest;
  response: Promise<IncomingMessage>;
}

const headOf = (response: IncomingMessage): ResponseHead => ({
  status: response.statusCode!,
  headers: decodedHeadersOf(response).filter(([name]) => !/^(upgrade|trailer)$/i.test(name)),
});

function headersFor({ headers, hasBody, upload }: CallHead): IncomingHttpHeaders {
  const { 'content-length': given, ...rest } = Object.fromEntries(
    headers.map(([name, value]) => [name, utf8Bytes(value)]),
  );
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

export class Applications {
  readonly #agents = new EgressAgents();
  readonly #singleUse = new EgressAgents({ keepAlive: false });
  /** Uploads whose head a pod has taken, by id. */
  readonly #uploads = new Map<string, Exchange>();
  readonly #idleMs: number;

  constructor(idleMs: number = IDLE_MS) {
    this.#idleMs = idleMs;
  }

  /** Throws an Error with Go's words for the failure. */
  async serve(stream: Stream, head: CallHead): Promise<void> {
    const target = decodeTarget(head.headers.find(([name]) => name === TARGET_HEADER)![1]) as EgressTarget;
    try {
      if (head.upload?.part === 'head') return await this.#beginUpload(stream, head, target, head.upload.id);
      const response = await this.#respond(stream, head, target);
      stream.sendHead(headOf(response));
      // A pod may respond without reading all of an upload.
      void stream.sendBody(response).then(() => head.hasBody && stream.reset('the response is complete'));
    } catch (error) {
      throw new Error(failureOf(error as Error, target));
    }
  }

  close(): void {
    this.#singleUse.close();
    this.#agents.close();
  }

  async #open(head: CallHead, target: EgressTarget, reuses: boolean): Promise<Exchange> {
    const headers = headersFor(head);
    const outgoing = openPeer({ method: head.method, headers }, target, reuses ? this.#agents : this.#singleUse);
    if ('transfer-encoding' in headers) outgoing.setHeader('transfer-encoding', 'chunked');
    const response = once(outgoing, 'response').then(([first]) => first as IncomingMessage);
    response.catch(() => undefined);
    await connected(outgoing);
    return { outgoing, response };
  }

  async #beginUpload(stream: Stream, head: CallHead, target: EgressTarget, id: string): Promise<void> {
    if (this.#uploads.size >= MAX_CALLS) throw new Error('too many uploads are waiting');
    const exchange = await this.#open(head, target, false);
    exchange.outgoing.flushHeaders();
    this.#uploads.set(id, exchange);
    setTimeout(() => this.#uploads.delete(id) && exchange.outgoing.destroy(), BODY_MS).unref();
    stream.sendHead({ status: 204, headers: [] } satisfies ResponseHead);
    await stream.sendBody(null);
  }

  /** A pod can close an idle connection at any moment, so only a request that may be repeated reuses one. */
  async #respond(stream: Stream, head: CallHead, target: EgressTarget, mayReuse = true): Promise<IncomingMessage> {
    const { upload, method, hasBody } = head;
    const exchange = upload
      ? this.#uploads.get(upload.id)
      : await this.#open(head, target, mayReuse && isIdempotent(method) && !hasBody);
    if (exchange === undefined) throw new Error('the upload did not begin in time');
    const { outgoing, response } = exchange;
    this.#uploads.delete(upload?.id ?? '');
    if (stream.signal.aborted) outgoing.destroy(stream.signal.reason);
    stream.signal.addEventListener('abort', () => outgoing.destroy(stream.signal.reason));
    outgoing.setTimeout(this.#idleMs, () => {
      outgoing.destroy(new Error('timeout awaiting the response'));
      response.then(() => stream.reset('the stream was idle for too long')).catch(() => undefined);
    });
    if (mayReuse)
      Readable.from(stream.body, { highWaterMark: 1 })
        .on('error', (error) => outgoing.destroy(error))
        .pipe(outgoing);
    else outgoing.end();
    return response.catch((error: Error) =>
      isStale(outgoing, error) ? this.#respond(stream, head, target, false) : Promise.reject(error),
    );
  }
}
