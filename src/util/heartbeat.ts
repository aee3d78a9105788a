/**
 * One timer for all that a long request does regularly. It also keeps the request alive, because the runtime cancels one
 * that waits only for another request.
 */
export const HEARTBEAT_MS = 10_000;

const requests = new WeakMap<AbortSignal, { timer: ReturnType<typeof setInterval>; callbacks: Set<() => void> }>();

/** Calls `callback` in the request of `signal`. Call this function and its result, which stops it, in that request too. */
export function onHeartbeat(signal: AbortSignal, callback: () => void): () => void {
  const callbacks = requests.get(signal)?.callbacks ?? new Set<() => void>();
  const beat = (): void => {
    for (const each of callbacks) each();
  };
  if (callbacks.size === 0) requests.set(signal, { timer: setInterval(beat, HEARTBEAT_MS), callbacks });
  callbacks.add(callback);
  return () => {
    if (!callbacks.delete(callback) || callbacks.size > 0) return;
    clearInterval(requests.get(signal)!.timer);
    requests.delete(signal);
  };
}
