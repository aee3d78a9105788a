import { stringifyJson } from '../../machinery/codec/json/json.ts';
import { exceedsBytes } from '../../util/go-strings.ts';
import type { AuditEvent } from './event.ts';
import type { EventWriter, SinkCounts } from './sink.ts';

export function withoutBodies(event: AuditEvent): AuditEvent {
  const { requestObject: _request, responseObject: _response, ...metadata } = event;
  return {
    ...metadata,
    annotations: { ...(event.annotations as object | undefined), 'audit.k8s.io/truncated': 'true' },
  };
}

/** An event over `maxBytes` loses its bodies. If it is still too large, it is dropped and counted. */
export function truncating(sink: EventWriter, maxBytes: number | undefined, counts: SinkCounts): EventWriter {
  if (maxBytes === undefined) return sink;
  return {
    write(event) {
      const fitting = [event, withoutBodies(event)].find((form) => !exceedsBytes(stringifyJson(form), maxBytes));
      return fitting ? sink.write(fitting) : counts.auditErrors('truncate', 1);
    },
  };
}

export function splitBatch(events: readonly string[], maxBytes: number): string[][] {
  const batches: string[][] = [];
  let room = 0;
  for (const event of events) {
    const bytes = new TextEncoder().encode(event).length;
    if (bytes > room) {
      batches.push([]);
      room = maxBytes;
    }
    batches.at(-1)!.push(event);
    room -= bytes;
  }
  return batches;
}
