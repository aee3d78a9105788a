/** Turns what an agent sent into a response. The agent is not trusted to send a valid one. */
import * as v from 'valibot';
import { BROKEN_HEADER, NOT_CONNECTED_HEADER } from '../../src/protocol/services/tunnel.ts';
import type { Stream } from '../../src/protocol/wire/multiplexer.ts';

const headSchema = v.object({
  status: v.union([v.literal(101), v.pipe(v.number(), v.integer(), v.minValue(200), v.maxValue(599))]),
  headers: v.array(v.tuple([v.string(), v.string()])),
});
const WITHOUT_BODY: ReadonlySet<number> = new Set([204, 205, 304]);

export const notConnected = (): Response =>
  new Response(null, { status: 503, headers: { [NOT_CONNECTED_HEADER]: 'true' } });

export const broken = (reason: string): Response =>
  new Response(null, { status: 503, headers: { [BROKEN_HEADER]: encodeURIComponent(reason.toWellFormed()) } });

/** `socket`: for a WebSocket call, the caller's end. Throws if the stream fails or its head is malformed. */
export async function responseOf(
  stream: Stream,
  method: string,
  socket?: Promise<WebSocket | undefined>,
): Promise<Response> {
  const parsed = v.safeParse(headSchema, await stream.head);
  if (!parsed.success) throw new Error('its agent sent a malformed response');
  const { status } = parsed.output;
  const headers = new Headers(parsed.output.headers);
  for (const name of [NOT_CONNECTED_HEADER, BROKEN_HEADER]) headers.delete(name);
  if (status === 101) {
    const webSocket = await socket;
    if (webSocket === undefined) throw stream.signal.reason ?? new Error('its agent upgraded a plain request');
    stream.reset('the WebSocket is open');
    return new Response(null, { status, headers, webSocket });
  }
  const length = Number(headers.get('content-length') ?? Number.NaN);
  if (method === 'HEAD' || WITHOUT_BODY.has(status) || length === 0) {
    stream.reset('the response is complete');
    return new Response(null, { status, headers });
  }
  // The runtime keeps Content-Length only for this kind of stream.
  const body = Number.isSafeInteger(length) ? stream.body.pipeThrough(new FixedLengthStream(length)) : stream.body;
  return new Response(body, { status, headers, encodeBody: 'manual' });
}
