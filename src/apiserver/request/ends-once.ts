/** The callbacks of a request share one listener, because the runtime's are slow to add and remove. */
const pending = new WeakMap<AbortSignal, Set<() => void>>();

function listenTo(signal: AbortSignal): Set<() => void> {
  const callbacks = new Set<() => void>();
  pending.set(signal, callbacks);
  signal.addEventListener('abort', () => {
    for (const callback of callbacks) callback();
  });
  return callbacks;
}

/**
 * `end` as a function that does it once: when it is called, or when the client goes. Where a client goes, the runtime drops
 * what its request was doing, and neither `finally` nor a later stage is reached.
 */
export function endsOnce(signal: AbortSignal, end: () => void): () => void {
  const callbacks = pending.get(signal) ?? listenTo(signal);
  const once = () => {
    if (callbacks.delete(once)) end();
  };
  callbacks.add(once);
  if (signal.aborted) once();
  return once;
}
