import type { AuditWebhook } from '../config/audit/webhook.ts';
import type { Outbound } from '../outbound/index.ts';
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
  const { server, authority, insecure, serverName, identity, authorization } = connection;
  const url = new URL(server);
  url.searchParams.set('timeout', `${TIMEOUT_MS / 1000}s`);
  const post = async (events: readonly string[]) => {
    const items = events.map((event) => (event.startsWith(TYPE) ? `{${event.slice(TYPE.length)}` : event)).join();
    const response = await outbound({
      url: url.href,
      method: 'POST',
      headers: {
        'content-type': 'application/json',
        accept: 'application/json, */*',
        ...(authorization === '' ? {} : { authorization }),
      },
      body: `{"kind":"EventList","apiVersion":"audit.k8s.io/v1","metadata":{},"items":[${items}]}\n`,
      authority,
      insecure,
      ...(serverName === '' ? {} : { serverName }),
      ...(identity && { identity }),
      timeoutMilliseconds: TIMEOUT_MS,
    });
    await response.body?.cancel();
    if (!response.ok) throw new Error(`the audit webhook answers ${response.status}`);
  };
  const send = async (events: readonly string[]): Promise<void> => {
    for (const batch of truncate ? splitBatch(events, truncate.maxBatchBytes) : [events]) await post(batch);
  };
  return { name: 'webhook', send };
}
