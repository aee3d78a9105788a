/** Ends what an isolate has open when its cluster is stopped. An intact isolate does so itself, and sooner. */
import { pipeFor } from '../../apiserver/proxy/revocable.ts';
import { isLasting } from '../../apiserver/request/info.ts';
import type { RequestInfo } from '../../machinery/api/identity.ts';

/** The interval doubles, because each check can be a billed read. */
const FIRST_CHECK_MS = 5_000;
const MAX_INTERVAL_MS = 60_000;

export type IsStopped = () => Promise<boolean>;

/**
 * The response's body, which ends by aborting `call`. The runtime stops a request's timers once it only forwards a body, so
 * the body passes through a pipe. A compressed body is left alone: the runtime would compress it again, and its encoder
 * holds small events back.
 */
export function stoppableBody(
  { body, headers }: Response,
  info: RequestInfo | undefined,
  call: AbortController,
  isStopped: IsStopped,
): ReadableStream | null {
  const looksFinite = headers.has('content-length') && !(info !== undefined && isLasting(info));
  if (body === null || looksFinite || headers.has('content-encoding')) return body;
  let timer: ReturnType<typeof setTimeout>;
  let isOpen = true;
  const checkAfter = (ms: number): void => {
    timer = setTimeout(async () => {
      if (await isStopped()) call.abort();
      else if (isOpen) checkAfter(Math.min(2 * ms, MAX_INTERVAL_MS));
    }, ms);
  };
  const end = (): void => {
    isOpen = false;
    clearTimeout(timer);
  };
  checkAfter(FIRST_CHECK_MS);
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
