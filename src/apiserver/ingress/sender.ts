/** Makes the request that a pod gets. */
import { contentLength } from '../../util/content-length.ts';
import { SharedSeats } from '../../util/shared-seats.ts';
import type { Config } from '../config/index.ts';
import type { Tunnels } from '../nodes/tunnel.ts';
import type { OutboundRequest } from '../outbound/types.ts';
import { type ClientRequest, isWebSocket } from '../request/client-request.ts';
import { endsOnce } from '../request/ends-once.ts';
import type { Exchange } from './balancer.ts';
import type { Budget } from './budgets.ts';
import { deliver } from './delivery.ts';
import { Page } from './page.ts';
import { withTimeout } from './timeout.ts';

/** Leaves time to try another pod. */
const HANDSHAKE_MS = 8_000;
/** A body up to this size is read first, which saves a call. */
const BUFFERED_BYTES = 32 << 10;
/** For such bodies, in all clusters of the isolate. A request without a seat streams its body. */
const buffers = new SharedSeats(256);

type Body = OutboundRequest['body'];

export interface Outgoing {
  host: string;
  /** With the query. */
  path: string;
  headers: Record<string, string>;
  body: Body;
  /** Overrides the endpoint's. */
  scheme: string | undefined;
  /** `NAMESPACE/NAME`. */
  ingress: string;
  /** For each attempt. */
  timeoutMs: number | undefined;
  /** For all attempts. Infinite if there is none. */
  deadline: number;
}

export async function withBody<T>(
  request: ClientRequest,
  config: Config,
  budget: Budget,
  use: (body: Body) => Promise<T>,
): Promise<T> {
  const length = contentLength(request.headers);
  if (request.method === 'GET' || request.method === 'HEAD') {
    // `fetch` cannot send a body with these, so it goes as an upload.
    const body = length === 0 || isWebSocket(request) ? null : request.body;
    if (body !== null && request.method === 'HEAD') throw new Page(400, 'A HEAD request cannot have a body.');
    return use(body ?? undefined);
  }
  const [holder, group] = [config.tenant.uid, config.owner];
  if (!((length ?? Infinity) <= BUFFERED_BYTES && buffers.take(holder, group))) return use(request.body ?? undefined);
  const release = endsOnce(request.signal, () => buffers.release(holder, group));
  let releaseMemory: (() => void) | undefined;
  try {
    releaseMemory = budget.reserve(length!, request.signal);
    return await use(new Uint8Array(await request.arrayBuffer()));
  } finally {
    releaseMemory?.();
    release();
  }
}

/** `ended`: aborts when the visit is over. */
export function senderOf(
  tunnels: Tunnels,
  request: ClientRequest,
  outgoing: Outgoing,
  ended: AbortSignal,
): Exchange['send'] {
  const [{ method }, { host, path, headers, body, ingress }] = [request, outgoing];
  const protocols = request.headers.get('sec-websocket-protocol');
  const upgrade = isWebSocket(request) && {
    headers: { ...headers, upgrade: 'websocket', ...(protocols && { 'sec-websocket-protocol': protocols }) },
    timeoutMilliseconds: HANDSHAKE_MS,
  };
  return (agent, { address, port, scheme }, isRepeat) => {
    if (ended.aborted) throw new Page(503, 'The request was canceled.');
    const target = { url: `${outgoing.scheme ?? scheme}://${host}${path}`, dial: { host: address, port } };
    return withTimeout(outgoing.timeoutMs, ended, (signal) => {
      const sent = { ...target, insecure: true, method, headers, signal, ...(body && { body }), ...upgrade };
      const deadline = upgrade ? Infinity : Math.min(outgoing.deadline, Date.now() + (outgoing.timeoutMs || Infinity));
      const options = { ingress, deadline, ...(isRepeat && { isRepeat }) };
      return deliver(tunnels, agent, sent, options, contentLength(request.headers));
    });
  };
}
