import type { TraceEvent } from './model.ts';

/** An object without a timer, socket or request leaves memory after this long. */
const EVICTION_MS = 10_000;
/** Idle sockets and the timers of a Raft group last this long. */
const LINGER_MS = 3_000;

/**
 * The billed duration of all objects, estimated from above: an object counts as active between any two of its calls,
 * messages and alarms that are too close for an eviction, and for a while after the last.
 */
export function activeSeconds(trace: readonly TraceEvent[]): number {
  const last = new Map<string, number>();
  let total = 0;
  for (const { at, from, to } of trace.toSorted((a, b) => a.at - b.at))
    for (const name of [from, to].filter((party) => !party.startsWith('worker-'))) {
      const gap = at - (last.get(name) ?? -Infinity);
      total += gap < EVICTION_MS ? gap : LINGER_MS;
      last.set(name, at);
    }
  return total / 1000;
}
