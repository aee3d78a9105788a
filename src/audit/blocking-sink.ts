import { stringifyJson } from '../codec/json.ts';
import type { AuditLogOptions } from '../config/audit/backend.ts';
import { logPlatformError } from '../protocol/platform-errors.ts';
import { within } from '../protocol/within.ts';
import { isolateMemory } from '../util/memory-budget.ts';
import {
  type AuditBackend,
  type Batching,
  type EventWriter,
  PHASE_MS,
  type SinkCounts,
  type SinkRuntime,
  TRIES,
} from './sink.ts';

/** Sends each event while its request waits. One that cannot be delivered goes to the durable queue, if there is one. */
export function blockingSink(
  backend: AuditBackend,
  { mode, initialBackoffMilliseconds }: Batching & Pick<AuditLogOptions, 'mode'>,
  { now, sleep, keep, enqueue }: SinkRuntime,
  counts: SinkCounts,
): EventWriter {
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
      const line = (backend.encode ?? stringifyJson)(event);
      const memory = isolateMemory.charge(line.length);
      const stored = store(line);
      keep(stored.then(() => memory.release()));
      return stored;
    },
  };
}
