import { retry } from '../../support/poll.ts';

const TIMEOUT_MS = 120_000;
const INTERVAL_MS = 250;

/** Repeats an attempt until it no longer throws. kube-apiserver finishes much of its work in the background. */
export const eventually = <T>(attempt: () => Promise<T>, signal?: AbortSignal): Promise<T> =>
  retry('kube-apiserver', attempt, { timeoutMs: TIMEOUT_MS, intervalMs: INTERVAL_MS, signal });
