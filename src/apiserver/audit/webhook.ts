import type { AuditWebhook } from '../config/audit/webhook.ts';
import type { Outbound } from '../outbound/index.ts';
import { postRequest } from '../outbound/review-client.ts';
import type { AuditBackend } from './sink.ts';
import { splitBatch } from './truncate.ts';

const TIMEOUT_MS = 30_000;
/** What every event begins with; in a list only the list says it (as upstream encodes them). */
const TYPE = '{"kind":"Event","apiVersion":"audit.k8s.io/v1",';

/** Sends events to a webhook, as an EventList of audit.k8s.io/v1 in JSON. */
export function webhookBackend(
  { connection, truncate }: Pick<AuditWebhook, 'connection' | 'truncate'>,
  outbound: Outbound,
): AuditBackend {
  const post = async (events: readonly string[]) => {
    const items = events.map((event) => (event.startsWith(TYPE) ? `{${event.slice(TYPE.length)}` : event)).join();
    const body = `{"kind":"EventList","apiVersion":"audit.k8s.io/v1","metadata":{},"items":[${items}]}\n`;
    const response = await outbound(postRequest(connection, body, TIMEOUT_MS));
    await response.body?.cancel();
    if (!response.ok) throw new Error(`the audit webhook answers ${response.status}`);
  };
  const send = async (events: readonly string[]): Promise<void> => {
    for (const batch of truncate ? splitBatch(events, truncate.maxBatchBytes) : [events]) await post(batch);
  };
  return { name: 'webhook', send };
}
