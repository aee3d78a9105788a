import type { ClientHeaders, ClientRequest } from '../../apiserver/request/client-request.ts';
import { WholeResponse } from '../../apiserver/request/whole-response.ts';
import { FrameSender } from '../../protocol/frames.ts';
import {
  type RequestFrame,
  type ResponseFrame,
  readRequests,
  type SharedRequestsOffer,
  sendResponse,
} from '../../protocol/shared-requests.ts';

const NOTHING = new Uint8Array();
/** Most bytes of an answer in one frame: messages have a largest size. */
const PIECE_BYTES = 1 << 20;
const decoder = new TextDecoder();
const encoder = new TextEncoder();

/** What the front offers, if a request is its own for such a connection. A client has no hold on `request.cf`. */
export const sharedRequestsOffer = ({ cf }: Request): SharedRequestsOffer | undefined =>
  (cf as { sharedRequests?: SharedRequestsOffer } | undefined)?.sharedRequests;

/** Serves the requests that come over a connection of the front's. */
export function serveSharedRequests(
  socket: WebSocket,
  { cfHeader }: SharedRequestsOffer,
  serve: (request: ClientRequest) => Promise<Response>,
): void {
  const answers = new FrameSender(socket);
  const exchanges = new Map<number, Exchange>();
  const certificates = new Map<string, ClientRequest['cf']>();
  const send = (frame: ResponseFrame) => sendResponse(answers, frame);

  const answer = async ({ id, head, body }: Extract<RequestFrame, { type: 'request' }>) => {
    const exchange = new Exchange();
    exchanges.set(id, exchange);
    const request = new SharedRequest(readHead(decoder.decode(head), cfHeader, certificates), body, exchange);
    const response = await serve(request).catch((error) => {
      console.error('request failed', error instanceof Error ? error.stack : String(error));
      return new WholeResponse(encoder.encode('Internal Server Error'), { status: 500 });
    });
    // A body that breaks off is its source's fault, or its client has gone.
    await exchange.answer(id, response, send).catch(() => send({ type: 'failed', id }));
    exchanges.delete(id);
  };

  socket.binaryType = 'arraybuffer';
  socket.addEventListener('message', ({ data }) => {
    for (const frame of readRequests(new Uint8Array(data as ArrayBuffer))) {
      if (frame.type === 'request') void answer(frame);
      else exchanges.get(frame.id)?.[frame.type]();
    }
  });
  socket.addEventListener('close', () => {
    for (const exchange of exchanges.values()) exchange.abort();
  });
  socket.accept();
}

/** A request's way to its answer. */
class Exchange {
  readonly #client = new AbortController();
  #room: PromiseWithResolvers<void> | undefined;

  get signal(): AbortSignal {
    return this.#client.signal;
  }

  pause(): void {
    this.#room ??= Promise.withResolvers();
  }

  resume(): void {
    this.#room?.resolve();
    this.#room = undefined;
  }

  abort(): void {
    this.#client.abort();
    this.resume();
  }

  /** Sends an answer: at once where its body is at hand, else as it comes and the client takes it. */
  async answer(id: number, response: Response, send: (frame: ResponseFrame) => void): Promise<void> {
    const { status, body } = response;
    const whole = response instanceof WholeResponse ? response.whole : body === null ? NOTHING : undefined;
    const lines = encoder.encode(linesOf(response, whole));
    if (whole !== undefined && whole.length <= PIECE_BYTES) {
      send({ type: 'head', id, status, lines, body: whole, last: true });
      return;
    }
    send({ type: 'head', id, status, lines, body: NOTHING, last: false });
    for await (const chunk of whole === undefined ? (body as ReadableStream<Uint8Array>) : [whole]) {
      for (let at = 0; at < chunk.length; at += PIECE_BYTES) {
        await this.#room?.promise;
        if (this.signal.aborted) return;
        send({ type: 'data', id, body: chunk.subarray(at, at + PIECE_BYTES), last: false });
      }
    }
    send({ type: 'data', id, body: NOTHING, last: true });
  }
}

/** Statuses whose answers have no body, and tell no length of one (RFC 9110, 8.6). */
const BODILESS = new Set([204, 304]);

/** The header lines of an answer; warnings, which the runtime joins, each have their own again. */
function linesOf({ status, headers }: Response, whole: Uint8Array | undefined): string {
  let lines = '';
  for (const [name, value] of headers) {
    if (name === 'warning') lines += `warning: ${value.replaceAll(', 299 - "', '\r\nwarning: 299 - "')}\r\n`;
    else if (whole === undefined || name !== 'content-length') lines += `${name}: ${value}\r\n`;
  }
  return whole === undefined || BODILESS.has(status) ? lines : `${lines}content-length: ${whole.length}\r\n`;
}

type Head = Pick<ClientRequest, 'method' | 'url' | 'headers' | 'cf'>;

/** Reads a head as the front writes it: names in lower case, one space behind the colon. */
function readHead(text: string, cfHeader: string, certificates: Map<string, ClientRequest['cf']>): Head {
  const [line, ...fields] = text.split('\r\n');
  const [method, target] = line!.split(' ') as [string, string];
  const headers = new SharedHeaders();
  let cf: ClientRequest['cf'];
  for (const field of fields) {
    const colon = field.indexOf(': ');
    if (colon < 0) break;
    const [name, value] = [field.slice(0, colon), field.slice(colon + 2)];
    if (name !== cfHeader) {
      headers.add(name, value);
      continue;
    }
    cf = certificates.get(value) ?? onlyCertificates(value);
    certificates.set(value, cf);
  }
  return { method, url: `http://${headers.get('host')}${target}`, headers, cf };
}

/** An answer cannot go on over the stream of many watches from here. */
const onlyCertificates = (cf: string) => ({ tlsClientAuth: JSON.parse(cf).tlsClientAuth }) as ClientRequest['cf'];

class SharedHeaders implements ClientHeaders {
  readonly #values = new Map<string, string>();

  add(name: string, value: string): void {
    const before = this.#values.get(name);
    this.#values.set(name, before === undefined ? value : `${before}, ${value}`);
  }

  get(name: string): string | null {
    return this.#values.get(name) ?? this.#values.get(name.toLowerCase()) ?? null;
  }

  keys(): IterableIterator<string> {
    return [...this.#values.keys()].sort().values();
  }

  /** In the order of their names. */
  *[Symbol.iterator](): Iterator<[string, string]> {
    for (const name of this.keys()) yield [name, this.#values.get(name)!];
  }
}

class SharedRequest implements ClientRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: ClientHeaders;
  readonly cf: ClientRequest['cf'];
  readonly signal: AbortSignal;
  readonly decodesAnswer = true;
  readonly #body: Uint8Array;

  constructor({ method, url, headers, cf }: Head, body: Uint8Array, { signal }: Exchange) {
    this.method = method;
    this.url = url;
    this.headers = headers;
    this.cf = cf;
    this.signal = signal;
    this.#body = body;
  }

  get body(): ReadableStream | null {
    return this.#body.length === 0 ? null : new Response(this.#body).body;
  }

  async arrayBuffer(): Promise<ArrayBuffer> {
    return this.#body.slice().buffer as ArrayBuffer;
  }
}
