/** How the egress service returns a peer's response, or its own failure, to the Worker. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { pipeline, type Readable, Transform } from 'node:stream';
import { constants, createBrotliDecompress, createGunzip } from 'node:zlib';
import { encodeFrame, FRAME, type PeerHead } from '../apiserver/outbound/egress-frames.ts';
import {
  CALL_HEADER,
  type EgressTarget,
  FAILURE_HEADER,
  FAILURE_STATUS,
  STATUS_HEADER,
  VERSION_HEADER,
} from '../apiserver/outbound/egress-protocol.ts';
import { sendHead } from '../util/send-head.ts';
import { decodedHeadersOf, headersOf } from './requests.ts';

/** Well below the 60 s of common proxies and Cloudflare's 100 s. */
export const PING_MS = 15_000;
const MAX_DATA_BYTES = 64 << 10;
/** A Cloudflare Tunnel buffers other content types. */
const FRAMED_HEADERS = {
  'content-type': 'text/event-stream',
  'cache-control': 'no-store, no-transform',
  'x-accel-buffering': 'no',
};
export const VERSION: readonly string[] = [VERSION_HEADER, '2'];

export interface Reply {
  /** The Worker's request has arrived in full. A proxy may stop an upload when the response begins. */
  begin(): void;
  send(answer: IncomingMessage): void;
  fail(reason: string): void;
}

export const failureHeaders = (reason: string): string[] => [
  FAILURE_HEADER,
  encodeURIComponent(reason.toWellFormed()),
  ...VERSION,
];

export function fail(response: ServerResponse, reason: string): void {
  if (response.headersSent) response.destroy();
  else response.writeHead(FAILURE_STATUS, failureHeaders(reason)).end();
}

/** For a response that is not framed. A status that a proxy may replace travels only in a header. */
export function headFor(answer: IncomingMessage, { call }: EgressTarget): [status: number, headers: string[]] {
  const status = answer.statusCode!;
  if (call === undefined) return [status, headersOf(answer)];
  const marks = [CALL_HEADER, call.id, STATUS_HEADER, String(status)];
  return [status >= 500 ? FAILURE_STATUS : status, [...headersOf(answer), ...marks]];
}

export function replyFor(response: ServerResponse, target: EgressTarget): Reply {
  if (target.call !== undefined && response.req.method !== 'HEAD') return new FramedReply(response, target.call.id);
  return {
    begin: () => undefined,
    send(answer) {
      response.writeHead(...headFor(answer, target));
      // A quiet watch or log may send no byte for a long time.
      if (answer.headers['content-length'] === undefined) sendHead(response);
      answer.on('error', () => response.destroy());
      answer.pipe(response);
    },
    fail: (reason) => fail(response, reason),
  };
}

/** Its headers leave before the peer has responded, which frees one of the Worker's six connections. */
class FramedReply implements Reply {
  readonly #response: ServerResponse;
  readonly #id: string;

  constructor(response: ServerResponse, id: string) {
    this.#response = response;
    this.#id = id;
  }

  begin(): void {
    const response = this.#response;
    if (response.headersSent || response.destroyed) return;
    response.writeHead(200, { ...FRAMED_HEADERS, [CALL_HEADER]: this.#id });
    const ping = (): void => {
      if (!response.writableEnded && !response.writableNeedDrain) response.write(encodeFrame(FRAME.ping));
    };
    const timer = setInterval(ping, PING_MS);
    response.once('close', () => clearInterval(timer));
    ping();
  }

  send(answer: IncomingMessage): void {
    const status = answer.statusCode!;
    if (status < 200 || status > 599) {
      answer.destroy();
      this.fail(`unsupported HTTP status code ${status}`);
      return;
    }
    this.begin();
    const decoder = decoderFor(answer);
    const headers = decodedHeadersOf(answer).filter(([name]) => !decoder || name.toLowerCase() !== 'content-length');
    const head: PeerHead = { status, headers };
    this.#response.write(encodeFrame(FRAME.head, Buffer.from(JSON.stringify(head))));
    const body: Readable = decoder ? pipeline(answer, decoder, () => undefined) : answer;
    const frames = dataFrames();
    // What the peer sent before it broke off still arrives.
    body.on('error', () => frames.end());
    body.pipe(frames).pipe(this.#response, { end: false });
    frames.on('end', () => (body.readableEnded ? this.#end(FRAME.end) : this.#end(FRAME.failure)));
  }

  fail(reason: string): void {
    this.begin();
    this.#end(FRAME.failure, Buffer.from(reason));
  }

  #end(type: number, payload?: Uint8Array): void {
    if (!this.#response.writableEnded) this.#response.end(encodeFrame(type, payload));
  }
}

const dataFrames = (): Transform =>
  new Transform({
    transform(chunk: Buffer, _, done) {
      for (let at = 0; at < chunk.length; at += MAX_DATA_BYTES)
        this.push(encodeFrame(FRAME.data, chunk.subarray(at, at + MAX_DATA_BYTES)));
      done();
    },
  });

/** As the Worker's `fetch` does: it decodes these two, and the header makes the runtime encode them again for a client. */
function decoderFor({ headers }: IncomingMessage): Transform | undefined {
  const encoding = headers['content-encoding']?.toLowerCase();
  if (headers['content-length'] === '0') return undefined;
  if (encoding === 'gzip') return createGunzip({ flush: constants.Z_SYNC_FLUSH });
  return encoding === 'br' ? createBrotliDecompress() : undefined;
}
