import { stringifyJson } from '../../machinery/codec/json/json.ts';
import { exceedsBytes } from '../../util/go-strings.ts';
import type { AuditEvent } from './event.ts';
import type { AuditBackend, AuditSink, SinkCounts } from './sink.ts';
import { withoutBodies } from './truncate.ts';

/** Cloudflare truncates the log of a request at 256 KB. */
const MAX_LOG_BYTES = 256_000;

/** Posts events, one per line, to the service that writes the audit log file. */
export function logBackend(service: Pick<Fetcher, 'fetch'>): AuditBackend {
  const send = async (events: readonly string[]): Promise<void> => {
    const { ok, status } = await service.fetch('http://audit/', { method: 'POST', body: `${events.join('\n')}\n` });
    if (!ok) throw new Error(`the audit log responded with ${status}`);
  };
  return { name: 'log', send };
}

/** Writes each event to the Worker's log within its own request. One that is too large loses its bodies and is counted. */
export function consoleSink(
  counts: SinkCounts,
  encode: (event: AuditEvent) => string = stringifyJson,
): Pick<AuditSink, 'write'> {
  return {
    write(event) {
      const line = encode(event);
      const isTooLarge = exceedsBytes(line, MAX_LOG_BYTES);
      const logged = isTooLarge ? encode(withoutBodies(event)) : line;
      console.log(logged);
      counts.auditLogged?.(logged.length);
      if (isTooLarge) counts.auditErrors('truncate', 1);
    },
  };
}
