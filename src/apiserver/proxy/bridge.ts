/** WebSockets that the egress service connects to another protocol. The Worker passes them on without reading them. */
import { BRIDGED_HEADER, type Bridge, type BridgedRequest } from '../outbound/egress-protocol.ts';
import { type Outbound, OutboundError } from '../outbound/index.ts';

type WithoutPath<T> = T extends { path: string } ? Omit<T, 'path'> : never;

/**
 * Opens a bridge to a request that is no WebSocket at the backend. Undefined if there is no egress service, or it is too
 * old. Throws OutboundError.
 */
export async function openBridge(
  outbound: Outbound,
  request: Omit<BridgedRequest, 'method' | 'bridge'>,
  bridge: WithoutPath<Bridge>,
): Promise<Response | undefined> {
  const { origin, pathname, search } = new URL(request.url);
  const sent: BridgedRequest = {
    ...request,
    // An older service asks the backend for a WebSocket at this URL, which must not start a command or an endless log.
    url: `${origin}/`,
    method: 'GET',
    headers: { ...request.headers, upgrade: 'websocket' },
    bridge: { ...bridge, path: `${pathname}${search}` },
  };
  const answer = await outbound(sent).catch((error: unknown) => {
    throw error instanceof OutboundError ? new OutboundError({ method: 'GET', url: request.url }, error.reason) : error;
  });
  if (answer.headers.has(BRIDGED_HEADER)) return answer;
  answer.webSocket?.accept();
  answer.webSocket?.close();
  await answer.body?.cancel();
  return undefined;
}

/** Hands the backend's WebSocket to the client, with the subprotocol that was chosen. */
export function switchingProtocols({ webSocket, headers }: Response, more: Record<string, string> = {}): Response {
  const chosen = headers.get('sec-websocket-protocol');
  return new Response(null, {
    status: 101,
    webSocket,
    headers: { ...(chosen !== null && { 'Sec-WebSocket-Protocol': chosen }), ...more },
  });
}
