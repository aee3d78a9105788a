/** Finds the nearest replica by measuring: location hints are best effort, and a Worker is not told its region. */
import { within } from '../protocol/within.ts';
import { Settlement } from '../util/settled-elsewhere.ts';
import { ping } from './passive.ts';
import type { Route } from './route.ts';

/** The first ping may have to start the object. */
const PINGS = 3;
const REMEASURE_MS = 300_000;
/** While a replica is unreachable. */
const RETRY_MS = 30_000;
const FIRST_RESULT_MS = 1_000;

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
  }
  roundTrips.set(id, shortest);
  route.memory.firstMeasurement?.resolve();
  return shortest;
}

/** Refreshes the round trips in the background. In a new isolate, waits for the first, which is the nearest replica's. */
export async function locateReplicas(route: Route, now: () => number): Promise<void> {
  const { memory } = route;
  if (!route.multiRegion) return;
  memory.firstMeasurement ??= new Settlement();
  if (now() >= memory.measureAt) {
    memory.measureAt = now() + REMEASURE_MS;
    const measured = Promise.all(route.members.map((id) => measureRoundTrip(route, id, now)));
    route.keep?.(measured.then(() => memory.firstMeasurement?.resolve()));
  }
  if (memory.roundTrips.size === 0)
    await within(FIRST_RESULT_MS, memory.firstMeasurement.wait()).catch(() => undefined);
}
