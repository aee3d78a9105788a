/** The order of a graceful shutdown, up to the point where the processes can be stopped. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ParsedFlags } from '../flags/group.ts';
import { shutdownFlags } from '../flags/lifecycle.ts';
import type { Front } from '../tls-proxy/front.ts';
import type { Refusal } from '../tls-proxy/request-head.ts';
import type { WorkerClient } from './worker-client.ts';

const DEFAULT_REQUEST_MS = 60_000;
const POLL_MS = 10;
/** For clients to read the ends of their watches. Logs, exec sessions and proxies are cut off after it. */
const CLOSE_MS = 2_000;
/** Covers a failing audit webhook and the hand-over to the durable queue. */
const WORKER_STEP_MS = 15_000;
const NOTICE_AFTER_MS = 1_000;
/** An API process that is silent for this long will finish no request. */
const SILENT_MS = 8_000;
const PING_MS = 500;

const SHUTTING_DOWN: Refusal = {
  status: 503,
  reason: 'ServiceUnavailable',
  message: 'apiserver is shutting down',
  retryAfterSeconds: 1,
};
const RETRY_LATER: Refusal = {
  status: 429,
  reason: 'TooManyRequests',
  message: 'The apiserver is shutting down, please try again later.',
  retryAfterSeconds: 5,
  plainText: true,
};

interface Terminal {
  /** Skips all waiting once aborted. */
  force: AbortSignal;
  say(line: string): void;
}

export async function drain(
  front: Front,
  worker: WorkerClient,
  flags: ParsedFlags,
  { force, say }: Terminal,
): Promise<void> {
  const done = new AbortController();
  const giveUp = async (): Promise<void> => {
    const { signal } = done;
    while (await worker.responds({ signal, timeout: SILENT_MS })) await sleep(PING_MS, undefined, { ref: false });
    if (!signal.aborted) say('The API process does not respond, so the shutdown does not wait for requests.');
    done.abort();
  };
  void giveUp();
  await drainInOrder(front, worker, flags, { force: AbortSignal.any([force, done.signal]), say });
  done.abort();
}

async function drainInOrder(
  front: Front,
  worker: WorkerClient,
  flags: ParsedFlags,
  { force, say }: Terminal,
): Promise<void> {
  const {
    'shutdown-delay-duration': delayMs,
    'shutdown-watch-termination-grace-period': watchGraceMs,
    'shutdown-send-retry-after': sendRetryAfter,
  } = shutdownFlags.values(flags);
  const requestTimeoutMs = Number(flags.values['request-timeout']) || DEFAULT_REQUEST_MS;
  const { connections } = front;
  const waitFor = async (isDone: () => boolean, limitMs: number): Promise<void> => {
    const deadline = performance.now() + limitMs;
    while (!isDone() && !force.aborted && performance.now() < deadline) await sleep(POLL_MS);
  };
  const notice = setTimeout(() => say('Shutting down gracefully. Ctrl-C stops at once.'), NOTICE_AFTER_MS);

  await worker.send({ type: 'unready' }, { signal: force });
  await waitFor(() => false, delayMs);

  connections.rejection = sendRetryAfter ? RETRY_LATER : SHUTTING_DOWN;
  if (!sendRetryAfter) front.stopListening();
  await Promise.all([
    waitFor(connections.trackRequests(), requestTimeoutMs),
    worker.send(
      { type: 'endWatches', graceMs: watchGraceMs },
      { signal: force, timeout: watchGraceMs + WORKER_STEP_MS },
    ),
  ]);

  front.stopListening();
  await waitFor(() => connections.open.size === 0, CLOSE_MS);
  front.close();
  await worker.send({ type: 'flush' }, { signal: force, timeout: WORKER_STEP_MS });
  clearTimeout(notice);
}
