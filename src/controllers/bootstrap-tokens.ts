import { mapOf, text } from '../machinery/api/fields.ts';
import { parseRfc3339 } from '../machinery/api/time.ts';
import type { ControllerClient } from './runtime/client.ts';
import { unlessMissing } from './runtime/connection.ts';
import type { Outcome } from './runtime/outcome.ts';

/** Removes a bootstrap token once it has expired; one whose expiry cannot be read has. */
export async function cleanBootstrapToken(cluster: ControllerClient, name: string): Promise<Outcome> {
  const { api } = cluster;
  const path = `/api/v1/namespaces/kube-system/secrets/${encodeURIComponent(name)}`;
  const secret = await unlessMissing(api.get(path));
  const encoded = secret === undefined ? '' : text(mapOf(secret.data).expiration);
  if (secret === undefined || encoded === '') return 'done';
  const left = parseRfc3339(atob(encoded)) - cluster.now;
  if (left > 0) return { again: left };
  await unlessMissing(api.delete(path, { preconditions: { uid: secret.metadata.uid ?? '' } }));
  return 'done';
}
