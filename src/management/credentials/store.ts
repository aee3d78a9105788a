/** Issues, lists and revokes a tenant's credentials. Each write prunes the expired ones, so expiry needs no alarm. */
import { generateToken, tokenHash } from '../../authn/issued-token-format.ts';
import type { KeyspaceView } from '../../keyspace/view.ts';
import { currentPolicy, notePolicyRevision, type PolicyBundle } from '../../policy/bundle.ts';
import { commitPolicyWrite } from '../../policy/group-commit.ts';
import { credentialKey, remainingMs, type StoredCredential } from '../../policy/issued-credentials.ts';
import { type Operation, PLAIN_META } from '../../protocol/keyspace.ts';
import { forbidden } from '../../status/status.ts';
import type { CredentialInfo, NewCredential, Revocation } from '../../tenants/credentials.ts';
import { CLUSTERS } from '../../tenants/management.ts';
import type { Tenant } from '../../tenants/tenant.ts';

/** Every isolate that serves the tenant holds them all. */
export const MAX_CREDENTIALS = 1_000;

function unexpired({ credentials }: PolicyBundle, now: Date): CredentialInfo[] {
  return [...credentials.values()]
    .filter((credential) => remainingMs(credential, now) > 0)
    .sort((a, b) => a.revision - b.revision)
    .map(({ hash: _hash, revision: _revision, ...info }) => info);
}

const expired = ({ credentials }: PolicyBundle, now: Date): CredentialInfo[] =>
  [...credentials.values()].filter((credential) => remainingMs(credential, now) <= 0);

const deletion = ({ id }: CredentialInfo): Operation => ({ type: 'delete', key: credentialKey(id) });

/** Oldest first. */
export async function listCredentials(tenant: Tenant, now: Date): Promise<CredentialInfo[]> {
  return unexpired(await currentPolicy(tenant.ref.uid, tenant.keyspace()), now);
}

/** Throws 403 if the tenant has {@link MAX_CREDENTIALS}. */
export async function issueCredential(
  tenant: Tenant,
  info: Omit<CredentialInfo, 'id'>,
  now: Date,
): Promise<NewCredential> {
  const { uid, name } = tenant.ref;
  const keyspace = tenant.keyspace();
  const [config, current] = await Promise.all([tenant.config(), currentPolicy(uid, keyspace)]);
  const { id, token } = await generateToken(config);
  const stored: StoredCredential = { id, ...info, hash: await tokenHash(uid, token) };
  const value = new TextEncoder().encode(JSON.stringify(stored));
  const operations = expired(current, now).map(deletion);
  operations.push({ type: 'put', key: credentialKey(id), value, meta: PLAIN_META });
  const allowedBy = async (bundle: PolicyBundle): Promise<boolean> =>
    bundle.credentials.size - expired(bundle, now).length < MAX_CREDENTIALS;
  const { ok } = await commitPolicyWrite(uid, { batch: { conditions: [], operations }, keyspace, allowedBy });
  if (!ok) throw forbidden(CLUSTERS, name, `it has the maximum of ${MAX_CREDENTIALS} credentials: revoke some first`);
  return { id, ...info, token };
}

/** Returns once every reachable replica has applied the revocation. */
export async function revokeCredentials(
  tenant: Tenant,
  selects: (credential: CredentialInfo) => boolean,
  now: Date,
): Promise<Revocation> {
  const keyspace: KeyspaceView = tenant.keyspace();
  const bundle = await currentPolicy(tenant.ref.uid, keyspace);
  const items = unexpired(bundle, now).filter(selects);
  const operations = [...items, ...expired(bundle, now)].map(deletion);
  if (operations.length > 0)
    notePolicyRevision(tenant.ref.uid, (await keyspace.propose({ conditions: [], operations })).policyRevision);
  return { items, unconfirmedReplicas: (await keyspace.awaitReplicas?.()) ?? 0 };
}
