import { stringifyJson } from '../../machinery/codec/json/json.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import { within } from '../../protocol/within.ts';
import { isolateMemory } from '../../util/memory-budget.ts';
import type { AuditLogOptions } from '../config/audit/backend.ts';
import {
  type AuditBackend,
  type Batching,
  type EventWriter,
  exceedsShare,
  PHASE_MS,
  type SinkCounts,
  type SinkRuntime,
  TRIES,
} from './sink.ts';

/** A request that waits here has not been counted against the cluster's limits yet. */
const REQUEST_BYTES = 4 << 10;

/** Sends each event while its request waits. One that cannot be delivered goes to the durable queue, if there is one. */
export function blockingSink(
  backend: AuditBackend,
  { mode, initialBackoffMilliseconds }: Batching & Pick<AuditLogOptions, 'mode'>,
  runtime: SinkRuntime,
  counts: SinkCounts,
): EventWriter {
  const { now, sleep, keep, enqueue } = runtime;
  /** Until when each event counts. The runtime may cancel a request without ending its work. */
  const waiting = new Set<{ bytes: number; until: number }>();
  const waitingBytes = (): number =>
    waiting.values().reduce((sum, { bytes, until }) => sum + (now() < until ? bytes : 0), 0);
  const deliver = async (line: string): Promise<void> => {
    const end = now() + PHASE_MS;
    for (let attempt = 1, pause = initialBackoffMilliseconds; ; attempt++, pause *= 4) {
      try {
        return await within(end - now(), backend.send([line]));
      } catch (error) {
        if (attempt === TRIES || now() + pause >= end) throw error;
        await sleep(pause);
      }
    }
  };
  const succeeds = (work: Promise<void>): Promise<boolean> =>
    work.then(
      () => true,
      (error: unknown) => {
        logPlatformError(`audit ${backend.name}`, error);
        return false;
      },
    );
  const store = async (line: string): Promise<boolean> => {
    if (await succeeds(deliver(line))) return true;
    const queued = enqueue !== undefined && (await succeeds(enqueue([line])));
    if (!queued) counts.auditErrors(backend.name, 1);
    return mode !== 'blocking-strict';
  };
  return {
    write(event) {
      if (runtime.sharesMemory && exceedsShare(runtime, waitingBytes())) {
        counts.auditErrors('buffered', 1);
        return Promise.resolve(mode !== 'blocking-strict');
      }
      const line = (backend.encode ?? stringifyJson)(event);
      const memory = isolateMemory.charge(line.length);
      const stored = store(line);
      const entry = { bytes: line.length + REQUEST_BYTES, until: now() + 2 * PHASE_MS };
      waiting.add(entry);
      keep(stored.then(() => memory.release()).finally(() => waiting.delete(entry)));
      return stored;
    },
  };
}
