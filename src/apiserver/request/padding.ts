/**
 * Keeps a quiet response open on Cloudflare, whose edge may hold the headers until the first byte of the body, and ends a
 * response after about five minutes of silence. Padding is bytes that the client ignores.
 */
import { PADDING_MS } from '../../protocol/edge.ts';
import type { ClientRequest } from './client-request.ts';
import { allowsGzip, gzipStreamResponse, hasPassedEdge } from './compression.ts';
import { StoredGzip } from './gzip-source.ts';

/**
 * - `gzip`: empty blocks. They decode to nothing, so they suit any content at any position.
 * - `space`: between JSON documents. A client that parses lines finds a blank one if the response ends there.
 */
export type Padding = 'gzip' | 'space';

/** What to write, before any gzip framing. */
export const FILLER: Readonly<Record<Padding, Uint8Array>> = { gzip: new Uint8Array(), space: Uint8Array.of(0x20) };

const NEWLINE = 0x0a;

interface Exchange {
  request: Pick<ClientRequest, 'headers' | 'cf'>;
  config: { explicitIdentity: boolean };
}

/** `wrangler dev` imitates the edge's `cf`, but holds and ends nothing. It is known by `explicitIdentity`. */
export const needsPadding = ({ request, config }: Exchange): boolean =>
  hasPassedEdge(request) && !config.explicitIdentity;

/** Undefined if the response needs no padding, or cannot have any. */
function paddingFor(exchange: Exchange, contentType: string | null): Padding | undefined {
  if (!needsPadding(exchange)) return undefined;
  if (allowsGzip(exchange.request)) return 'gzip';
  return contentType?.startsWith('application/json') ? 'space' : undefined;
}

/** For a stream that is passed on from a backend. The server's own watches pad themselves, with less memory. */
export function padded(exchange: Exchange, response: Response): Response {
  const { body, headers, status } = response;
  const isStream = status === 200 && !headers.has('content-length') && !headers.has('content-encoding');
  const padding = isStream ? paddingFor(exchange, headers.get('content-type')) : undefined;
  if (body === null || padding === undefined) return response;
  const { readable, writable } = new IdentityTransformStream();
  void copyPadded(body.getReader(), writable.getWriter(), padding);
  return padding === 'gzip' ? gzipStreamResponse(readable, headers) : new Response(readable, response);
}

async function copyPadded(
  reader: ReadableStreamDefaultReader<Uint8Array>,
  writer: WritableStreamDefaultWriter,
  padding: Padding,
): Promise<void> {
  const gzip = padding === 'gzip' ? new StoredGzip() : undefined;
  let pendingWrites = 0;
  const write = async (bytes: Uint8Array): Promise<void> => {
    pendingWrites++;
    await writer.write(gzip?.encode(bytes) ?? bytes);
    pendingWrites--;
  };
  const cancel = (reason: unknown): Promise<void> => reader.cancel(reason).catch(() => undefined);
  let isInDocument = false;
  const pad = (): void => {
    if (pendingWrites === 0 && !isInDocument) write(FILLER[padding]).catch(cancel);
  };
  const timer = setInterval(pad, PADDING_MS);
  pad();
  try {
    for (let read = await reader.read(); !read.done; read = await reader.read()) {
      if (read.value.length === 0) continue;
      isInDocument = padding === 'space' && read.value.at(-1) !== NEWLINE;
      await write(read.value);
    }
    clearInterval(timer);
    if (gzip !== undefined) await writer.write(gzip.end());
    await writer.close();
  } catch (error) {
    clearInterval(timer);
    await Promise.allSettled([writer.abort(error), cancel(error)]);
  }
}
