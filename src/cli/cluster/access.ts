/** Lets a command use the API of any cluster that its user administers. */
import type { NewCredential } from '../../apiserver/tenants/credentials.ts';
import { Client } from '../shared/client.ts';
import { clusterPath, systemClient } from '../shared/management.ts';
import { clusterAt, findCluster, findTarget, type TargetFlags } from '../shared/target.ts';

export const CREDENTIAL_SECONDS = 1_800;

export interface ClusterAccess {
  client: Client;
  /** Set if the client has a credential of its own. */
  issued?: { id: string; operator: Client; revoke(): Promise<unknown> };
}

/** Only `default` and `system` accept the operator token. For another cluster, `user` gets a credential. */
export async function accessCluster(
  flags: TargetFlags & { cluster?: string },
  user: string,
  timeoutMs?: number,
  expirationSeconds: number = CREDENTIAL_SECONDS,
): Promise<ClusterAccess> {
  const { connection, name } = findCluster(flags);
  const client = new Client(connection, timeoutMs);
  if (['default', 'system', clusterAt(findTarget(flags).connection.server)].includes(name)) return { client };
  const system = systemClient(flags, timeoutMs);
  const request = { user, groups: ['system:masters'], expirationSeconds };
  const { id, token } = await system.json<NewCredential>('POST', clusterPath(name, 'kubeconfig'), request);
  const revoke = (): Promise<unknown> =>
    system.text('DELETE', `${clusterPath(name, 'credentials')}?id=${encodeURIComponent(id)}`);
  return {
    client: client.withCredentials({ authorization: `Bearer ${token}` }),
    issued: { id, operator: client, revoke },
  };
}
