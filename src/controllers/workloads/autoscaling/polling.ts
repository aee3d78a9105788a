/** Keeps an autoscaler that does not scale cheap. */
import { list, mapOf } from '../../../machinery/api/fields.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { SYNC_PERIOD_MS } from './types.ts';

const POLLS_PER_REPORT = 4;

/** All autoscalers poll at the same times, and so share one wake-up. */
export const untilNextPoll = (now: number): number => SYNC_PERIOD_MS - (now % SYNC_PERIOD_MS);

/** A metric that could not be read has no type. */
const withoutReadings = (status: JsonObject): JsonObject => ({
  ...status,
  currentMetrics: list(status.currentMetrics).map((metric) => mapOf(metric).type ?? ''),
});

/** Under a write limit, readings that change nothing else are reported once a minute. Decisions use every poll. */
export function defersStatus(
  { connection, startedAt }: ControllerClient,
  autoscaler: KubeObject,
  status: JsonObject,
): boolean {
  if ((connection.config.limits?.controllerWritesPerHour ?? Infinity) === Infinity) return false;
  const isDue = Math.floor(startedAt / SYNC_PERIOD_MS) % POLLS_PER_REPORT === 0;
  return !isDue && deepEqual(withoutReadings(status), withoutReadings(mapOf(autoscaler.status)));
}
