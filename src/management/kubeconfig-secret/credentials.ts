/** The credentials that the controller issues for a cluster's kubeconfig Secret. */

import { tokenHash, tokenId } from '../../apiserver/authn/issued-token-format.ts';
import { Tunnels } from '../../apiserver/nodes/tunnel.ts';
import { credentialKey, parseCredential } from '../../apiserver/policy/issued-credentials.ts';
import type { CredentialInfo, NewCredential } from '../../apiserver/tenants/credentials.ts';
import type { Keyspace } from '../../protocol/storage/keyspace.ts';
import { isRecreated } from '../backup/recreated.ts';
import { addCredential, listCredentials, revokeCredentials, validity } from '../credentials/store.ts';
import type { ManagedCluster } from '../operations.ts';

export const USER = 'gunwale:gitops';
const ISSUER = 'gunwale:cluster-controller';
const LIFETIME_MS = 24 * 3_600_000;

const isOwn = ({ user, issuedBy }: CredentialInfo): boolean => user === USER && issuedBy === ISSUER;

/** Halfway, so a token that was read just before a renewal lasts until the next one. */
export const renewalOf = ({ expiresAt }: CredentialInfo): number => Date.parse(expiresAt) - LIFETIME_MS / 2;

/** Not `issueCredential`, which may put clients' writes in the same batch, and so behind this run's fence. */
export async function issue({ deployment, tenant }: ManagedCluster): Promise<NewCredential> {
  const now = deployment.now();
  const info = { user: USER, groups: ['system:masters'], issuedBy: ISSUER, ...validity(now, LIFETIME_MS) };
  return {
    ...info,
    ...(await addCredential({ config: await tenant.config(), keyspace: tenant.view(), now }, info)),
  };
}

/** Undefined unless the kubeconfig has a token that the controller issued and nobody revoked. It may have expired. */
export async function credentialIn(
  kubeconfig: string,
  { cluster, tenant }: ManagedCluster,
  keyspace: Keyspace,
): Promise<NewCredential | undefined> {
  const token = /gunwale-user-[0-9a-f-]+/.exec(kubeconfig)?.[0] ?? '';
  const id = tokenId(token);
  if (id === undefined) return undefined;
  const [record] = (await keyspace.get([credentialKey(id)], { type: 'linearizable' })).records;
  const stored = record && parseCredential(record);
  const uid = (isRecreated(cluster) && (await tenant.settings('passive'))?.originalUid) || tenant.ref.uid;
  const isValid = stored !== undefined && isOwn(stored) && stored.hash === (await tokenHash(uid, token));
  return isValid ? { ...stored, token } : undefined;
}

export async function revokeAllBut({ deployment, tenant }: ManagedCluster, kept?: CredentialInfo): Promise<void> {
  const now = deployment.now();
  const surplus = (await listCredentials(tenant, now)).filter((one) => isOwn(one) && one.id !== kept?.id);
  if (surplus.length === 0) return;
  const tunnels = new Tunnels(deployment.env, tenant.ref.uid);
  await revokeCredentials(tenant, ({ id }) => surplus.some((one) => one.id === id), now, tunnels);
}
