import { internalError, type StatusError } from '../../machinery/status/status.ts';
import { jsonBytes } from '../../util/json-bytes.ts';
import { offeredProtocols } from '../authn/websocket-protocol.ts';
import type { RequestContext } from '../context/context.ts';
import { COMMAND_PROTOCOL, STREAM_SETUP_MS } from '../outbound/egress-protocol.ts';
import { OutboundError } from '../outbound/index.ts';
import { textStart } from '../outbound/response-text.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { isWebSocket } from '../request/client-request.ts';
import { type Location, upgradeAt } from './backend.ts';

/** The channel of exec and attach that tells how the command ended. */
const ERROR_CHANNEL = 3;
const NORMAL_CLOSURE = 1000;
const MAX_REFUSAL = 4096;

/** Whether a client opens streams of which one carries errors. */
export const hasErrorStream = (request: ClientRequest): boolean =>
  isWebSocket(request) && offeredProtocols(request.headers).includes(COMMAND_PROTOCOL);

/**
 * Joins a client's streams with those of a kubelet. Where there are none the client is told why on its error stream, as
 * kube-apiserver does: kubectl would take a refused upgrade for a server without WebSockets.
 */
export async function passCommandOn(ctx: RequestContext, url: string, peer: Location['peer']): Promise<Response> {
  try {
    const answer = await upgradeAt(ctx, url, peer);
    if (answer.status === 101) return answer;
    const message = messageOf(await textStart(answer, MAX_REFUSAL));
    return failedStreams(internalError(`unable to upgrade connection: ${message}`));
  } catch (error) {
    if (!(error instanceof OutboundError)) throw error;
    const { message } = new OutboundError({ method: 'POST', url }, error.reason);
    return failedStreams(internalError(`error sending request: ${message}`));
  }
}

/** What a refusal says: a Status' message, or all of it. */
function messageOf(body: string): string {
  try {
    const { message } = JSON.parse(body) as { message?: unknown };
    if (typeof message === 'string' && message.trim() !== '') return message.trim();
  } catch {
    // Kubelets refuse in plain text too.
  }
  return body.trim();
}

/** Streams of which only the error stream says something. */
function failedStreams({ status: { kind: _, apiVersion: __, ...status } }: StatusError): Response {
  const { 0: client, 1: server } = new WebSocketPair();
  server.accept();
  const timer = setTimeout(() => {
    server.send(Uint8Array.of(ERROR_CHANNEL, ...jsonBytes(status)));
    server.close(NORMAL_CLOSURE);
  }, STREAM_SETUP_MS);
  for (const event of ['close', 'error'] as const) server.addEventListener(event, () => clearTimeout(timer));
  return new Response(null, {
    status: 101,
    webSocket: client,
    headers: { 'Sec-WebSocket-Protocol': COMMAND_PROTOCOL },
  });
}
