/**
 * Ends what an isolate has open when its cluster is stopped. An intact isolate does so itself, and sooner. Watches also take
 * memory here, beside those of all other clusters, so they count against this isolate's quota too.
 */
import { credentialSuffixOf } from '../../apiserver/flowcontrol/limits/shares.ts';
import { leaseRelayedWatch } from '../../apiserver/flowcontrol/limits/watches.ts';
import { pipeFor } from '../../apiserver/proxy/revocable.ts';
import type { ClientRequest } from '../../apiserver/request/client-request.ts';
import { endsOnce } from '../../apiserver/request/ends-once.ts';
import { isLasting } from '../../apiserver/request/info.ts';
import type { RequestInfo, TenantUid } from '../../machinery/api/identity.ts';
import { settledElsewhere } from '../../util/settled-elsewhere.ts';
import { type WatchLease, watchQuota } from '../../util/watch-quota.ts';

/** The interval doubles, because each check can be a billed read. */
const FIRST_CHECK_MS = 5_000;
const MAX_INTERVAL_MS = 60_000;

/** No more than the cluster's isolate counts, so that a lone cluster meets the limit there, where its users are known. */
const RELAYED_WATCH_BYTES = 7_200;

export type IsStopped = () => Promise<boolean>;

/** A request that the shared Worker has passed to a cluster's isolate. */
export interface Relayed {
  tenant: TenantUid;
  owner: string | undefined;
  request: Pick<ClientRequest, 'headers' | 'cf'>;
  info: RequestInfo | undefined;
  /** Ends the isolate's request. */
  call: AbortController;
  /** Aborted by `call`, and when the client leaves. */
  signal: AbortSignal;
  isStopped: IsStopped;
}

/** Throws what becomes a 429. */
function leaseOf({ tenant, owner, request, call }: Relayed): WatchLease {
  try {
    const lease = leaseRelayedWatch({ tenant, owner }, credentialSuffixOf(request), RELAYED_WATCH_BYTES);
    const preempted = settledElsewhere();
    lease.onPreempted = preempted.resolve;
    void preempted.promise.then(() => call.abort());
    return lease;
  } catch (error) {
    call.abort();
    throw error;
  }
}

/**
 * The response's body, which ends by aborting `call`. The runtime stops a request's timers once it only forwards a body, so
 * the body passes through a pipe. One that a backend has compressed is left alone: the runtime would compress it again,
 * and its encoder holds small events back. Throws if there is no memory for a watch.
 */
export function stoppableBody({ body, headers, ok }: Response, relayed: Relayed): ReadableStream | null {
  const { info, call, signal, isStopped } = relayed;
  const looksFinite = headers.has('content-length') && !(info !== undefined && isLasting(info));
  if (body === null || looksFinite || headers.has('content-encoding')) return body;
  const lease = ok && info?.verb === 'watch' ? leaseOf(relayed) : undefined;
  let timer: ReturnType<typeof setTimeout>;
  let isOpen = true;
  const checkAfter = (ms: number): void => {
    timer = setTimeout(async () => {
      if (lease !== undefined) watchQuota.renew(lease, lease.bytes);
      if (await isStopped()) call.abort();
      else if (isOpen) checkAfter(Math.min(2 * ms, MAX_INTERVAL_MS));
    }, ms);
  };
  checkAfter(FIRST_CHECK_MS);
  const end = endsOnce(signal, () => {
    isOpen = false;
    clearTimeout(timer);
    if (lease !== undefined) watchQuota.renew(lease, 0);
  });
  const { readable, writable } = pipeFor(headers);
  body.pipeTo(writable).then(end, end);
  return readable;
}

/** Relays an isolate's socket to a replica, and closes it instead of passing on a call of a stopped cluster. */
export function stoppableSocket(replica: WebSocket, isStopped: IsStopped): Response {
  const { 0: client, 1: isolate } = new WebSocketPair();
  let isOpen = true;
  const close = (): void => {
    if (!isOpen) return;
    isOpen = false;
    for (const socket of [replica, isolate]) if (socket.readyState !== WebSocket.CLOSED) socket.close(1000, 'closed');
  };
  let queue = Promise.resolve();
  isolate.addEventListener('message', ({ data }) => {
    queue = queue.then(async () => (!isOpen || (await isStopped()) ? close() : replica.send(data))).catch(close);
  });
  replica.addEventListener('message', ({ data }) => isOpen && isolate.send(data));
  for (const socket of [replica, isolate]) {
    socket.binaryType = 'arraybuffer';
    socket.addEventListener('close', close);
    socket.addEventListener('error', close);
    socket.accept();
  }
  return new Response(null, { status: 101, webSocket: client });
}
