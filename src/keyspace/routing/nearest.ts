/** Finds the nearest replica by measuring: location hints are best effort, and a Worker is not told its region. */
import { within } from '../../protocol/within.ts';
import { Settlement } from '../../util/settled-elsewhere.ts';
import { ping } from './passive.ts';
import type { Route } from './route.ts';

/** The first ping may have to start the object. */
const PINGS = 3;
const REMEASURE_MS = 300_000;
/** While a replica is unreachable. */
const RETRY_MS = 30_000;
const FIRST_RESULT_MS = 1_000;
/** A call is slow if it takes this long, beyond what the measured distances explain. */
const SLOW_MS = 30;
/** The lost time that justifies a measurement. It doubles with each one, since a large list is slow too. */
const LOST_MS = 150;
/** A slow call starts no measurement this soon after another has begun. */
const MEASUREMENT_MS = 2_000;

/** The shortest of a few round trips to a replica, also recorded in the route; undefined if it is unreachable. */
export async function measureRoundTrip(route: Route, id: number, now: () => number): Promise<number | undefined> {
  const { roundTrips } = route.memory;
  let shortest = Number.POSITIVE_INFINITY;
  for (let i = 0; i < PINGS; i++) {
    const started = now();
    const response = await ping(route, id);
    // An older replica calls the ping malformed, which takes just as long.
    if (response?.status !== 'ok' && response?.status !== 'malformed') {
      roundTrips.delete(id);
      route.memory.measureAt = Math.min(route.memory.measureAt, now() + RETRY_MS);
      return undefined;
    }
    shortest = Math.min(shortest, now() - started);
    if (shortest < (roundTrips.get(id) ?? Number.POSITIVE_INFINITY)) roundTrips.set(id, shortest);
  }
  roundTrips.set(id, shortest);
  route.memory.firstMeasurement?.resolve();
  return shortest;
}

/** Measures the round trips in the background, if that is due. */
function refreshRoundTrips(route: Route, now: () => number, then?: () => void): void {
  const { memory } = route;
  if (now() < memory.measureAt) return;
  memory.measureAt = now() + REMEASURE_MS;
  memory.slowCalls.measuredAt = now();
  memory.firstMeasurement ??= new Settlement();
  memory.isLocating ||= memory.roundTrips.size === 0;
  const measured = Promise.all(route.members.map((id) => measureRoundTrip(route, id, now))).then(() => {
    memory.isLocating = false;
    memory.firstMeasurement?.resolve();
    then?.();
  });
  route.keep?.(measured);
}

/** An isolate whose calls are fast never measures. A first result is kept only if `isUseful`: it may be noise. */
export function measureIfSlow(route: Route, ms: number, now: () => number, isUseful: () => boolean): void {
  const { memory } = route;
  const { slowCalls, roundTrips } = memory;
  const isFirst = roundTrips.size === 0;
  if (now() < slowCalls.measuredAt + MEASUREMENT_MS) return;
  slowCalls.lostMs += Math.max(0, ms - SLOW_MS - 4 * Math.max(0, ...roundTrips.values()));
  if (slowCalls.lostMs >= LOST_MS * 2 ** slowCalls.measurements) {
    slowCalls.lostMs = 0;
    slowCalls.measurements++;
    memory.measureAt = 0;
  } else if (isFirst) return;
  refreshRoundTrips(route, now, () => {
    if (!isFirst || isUseful()) return;
    roundTrips.clear();
    memory.contact.refuteNearest();
    memory.measureAt = 0;
    delete memory.firstMeasurement;
  });
}

/** In a new isolate, waits for the first round trip, which is the nearest replica's. */
export async function locateReplicas(route: Route, now: () => number): Promise<void> {
  const { memory } = route;
  if (!route.multiRegion) return;
  memory.firstMeasurement ??= new Settlement();
  refreshRoundTrips(route, now);
  if (memory.roundTrips.size === 0)
    await within(FIRST_RESULT_MS, memory.firstMeasurement.wait()).catch(() => undefined);
}
