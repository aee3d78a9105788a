/** Turns a response into its events. What a broken connection has cut short is no event. */
import { on } from 'node:events';
import { pipeline, Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import type { Format } from './formats.ts';
import { isTransient, type Target } from './target.ts';

const LENGTH_BYTES = 4;
const NEWLINE = 0x0a;

/** A response that no fault excuses. Any other error of a transport is a broken connection. */
export class Rejection extends Error {}

export interface Connection {
  transport: 'plain' | 'gzip' | 'WebSocket';
  /** One for each event. */
  frames: AsyncIterable<Buffer>;
}

export interface WatchRequest {
  path: string;
  headers: Record<string, string>;
  format: Format;
  signal: AbortSignal;
}

const failure = (status: number, text: string): Error =>
  new (isTransient(status) ? Error : Rejection)(`${status} ${text}`);

const isGzip = (response: Response): boolean => response.headers.get('content-encoding') === 'gzip';

/** Throws unless the status is 200. */
export async function bodyOf(response: Response): Promise<AsyncIterable<Uint8Array>> {
  if (response.status !== 200) throw failure(response.status, await response.text());
  const chunks = (response.body as ReadableStream).values({ preventCancel: true });
  return isGzip(response) ? pipeline(Readable.from(chunks), createGunzip(), () => undefined) : chunks;
}

export async function overHttp(target: Target, { path, headers, format, signal }: WatchRequest): Promise<Connection> {
  const response = await target.fetch(path, { headers, signal });
  return { transport: isGzip(response) ? 'gzip' : 'plain', frames: framesOf(await bodyOf(response), format) };
}

async function* framesOf(chunks: AsyncIterable<Uint8Array>, { encoding }: Format): AsyncIterable<Buffer> {
  const start = encoding === 'protobuf' ? LENGTH_BYTES : 0;
  const endOf = (bytes: Buffer): number => {
    if (encoding !== 'protobuf') return bytes.indexOf(NEWLINE) + 1 || Infinity;
    return bytes.length < start ? Infinity : start + bytes.readUInt32BE(0);
  };
  let rest = Buffer.alloc(0);
  try {
    for await (const chunk of chunks) {
      rest = Buffer.concat([rest, chunk]);
      for (let end = endOf(rest); end <= rest.length; end = endOf(rest)) {
        yield rest.subarray(start, end);
        rest = rest.subarray(end);
      }
    }
  } catch (error) {
    throw (error as { code?: string }).code === 'Z_DATA_ERROR' ? new Rejection(String(error)) : error;
  }
}

/** Each message is one event, without a delimiter. */
export function overWebSocket(target: Target, { path, headers, signal }: WatchRequest): Promise<Connection> {
  return new Promise((resolve, reject) => {
    const socket = target.socket!(path, headers).on('error', reject);
    signal.addEventListener('abort', () => socket.terminate());
    socket.on('unexpected-response', (_, { statusCode, statusMessage }) =>
      reject(failure(statusCode!, statusMessage!)),
    );
    socket.on('open', () => {
      const messages = on(socket, 'message', { close: ['close'], highWaterMark: 16 });
      resolve({ transport: 'WebSocket', frames: firstOf(messages) });
    });
  });
}

async function* firstOf(messages: AsyncIterable<unknown[]>): AsyncIterable<Buffer> {
  for await (const [bytes] of messages) yield bytes as Buffer;
}
