import { setTimeout as sleep } from 'node:timers/promises';

const TIMEOUT_MS = 120_000;
const INTERVAL_MS = 250;

/** Repeats an attempt until it no longer throws. kube-apiserver finishes much of its work in the background. */
export async function eventually<T>(attempt: () => Promise<T>, signal?: AbortSignal): Promise<T> {
  const deadline = Date.now() + TIMEOUT_MS;
  for (;;) {
    signal?.throwIfAborted();
    try {
      return await attempt();
    } catch (error) {
      if (Date.now() > deadline) throw new Error(`Gave up after ${TIMEOUT_MS / 1000} s: ${(error as Error).message}`);
    }
    await sleep(INTERVAL_MS);
  }
}
