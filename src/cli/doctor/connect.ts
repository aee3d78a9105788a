/** Opens the doctor's session on the chosen cluster. */
import { Client } from '../client.ts';
import { clusterPath, systemClient } from '../management.ts';
import { clusterAt, findCluster, findTarget, type TargetFlags } from '../target.ts';
import { Session } from './session.ts';

const CREDENTIAL = { user: 'gunwale-doctor', groups: ['system:masters'], expirationSeconds: 1800 };

/** Only `default` and `system` accept the operator token. For another cluster the session gets a credential of its own. */
export async function openSession(flags: TargetFlags & { cluster?: string }, timeoutMs: number): Promise<Session> {
  const { connection, name } = findCluster(flags);
  const client = new Client(connection, timeoutMs);
  if (['default', 'system', clusterAt(findTarget(flags).connection.server)].includes(name))
    return new Session(client, timeoutMs);
  const system = systemClient(flags, timeoutMs);
  const { id, token } = await system.json<{ id: string; token: string }>(
    'POST',
    clusterPath(name, 'kubeconfig'),
    CREDENTIAL,
  );
  return new Session(client.withCredentials({ authorization: `Bearer ${token}` }), timeoutMs, {
    operator: client,
    revoke: () => system.text('DELETE', `${clusterPath(name, 'credentials')}?id=${encodeURIComponent(id)}`),
  });
}
