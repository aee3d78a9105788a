/** Issues, lists and revokes a tenant's credentials. Each write prunes the expired ones, so expiry needs no alarm. */

import { generateToken, tokenHash } from '../../apiserver/authn/issued-token-format.ts';
import type { Config } from '../../apiserver/config/index.ts';
import { originalUidOf } from '../../apiserver/config/original-uid.ts';
import type { Tunnels } from '../../apiserver/nodes/tunnel.ts';
import { currentPolicy, notePolicyRevision, type PolicyBundle } from '../../apiserver/policy/bundle.ts';
import { commitPolicyWrite, policyKeepsChanging } from '../../apiserver/policy/group-commit.ts';
import {
  type CredentialFields,
  credentialKey,
  remainingMs,
  type StoredCredential,
} from '../../apiserver/policy/issued-credentials.ts';
import type { CredentialInfo, KubeconfigResponse, Revocation } from '../../apiserver/tenants/credentials.ts';
import type { Tenant } from '../../apiserver/tenants/tenant.ts';
import type { KeyspaceView } from '../../keyspace/shared/view.ts';
import type { TenantUid } from '../../machinery/api/identity.ts';
import { unauthorized } from '../../machinery/status/status.ts';
import { putJson } from '../../protocol/storage/json-record.ts';
import type { Operation } from '../../protocol/storage/keyspace.ts';
import { displacedBy, hasRoom } from './allowance.ts';

const ATTEMPTS = 60;

export interface PolicyStore {
  config: Config;
  keyspace: KeyspaceView;
  now: Date;
}

function unexpired({ credentials }: PolicyBundle, now: Date): CredentialFields[] {
  return [...credentials.values()]
    .filter((credential) => remainingMs(credential, now) > 0)
    .sort((a, b) => a.revision - b.revision)
    .map(({ hash: _hash, revision: _revision, ...info }) => info);
}

export const expired = ({ credentials }: PolicyBundle, now: Date): CredentialInfo[] =>
  [...credentials.values()].filter((credential) => remainingMs(credential, now) <= 0);

export const deletion = ({ id }: Pick<CredentialInfo, 'id'>): Operation => ({ type: 'delete', key: credentialKey(id) });

/** The times of a credential that is issued now, and ends at `notAfter` at the latest. */
export const validity = (
  now: Date,
  lifetimeMs: number,
  notAfter?: string,
): Pick<CredentialInfo, 'issuedAt' | 'expiresAt'> => ({
  issuedAt: now.toISOString(),
  expiresAt: new Date(Math.min(now.getTime() + lifetimeMs, notAfter ? Date.parse(notAfter) : Infinity)).toISOString(),
});

/** Commits what `plan` derives from the policy, provided that the policy has not changed since. */
export async function updatePolicy(
  { config, keyspace }: PolicyStore,
  plan: (bundle: PolicyBundle) => Operation[] | Promise<Operation[]>,
): Promise<PolicyBundle> {
  const tenant = config.tenant.uid as TenantUid;
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const bundle = await currentPolicy(tenant, keyspace);
    const result = await keyspace.records.propose({ conditions: [], operations: await plan(bundle) }, bundle.revision);
    notePolicyRevision(tenant, result.policyRevision);
    if (result.ok) return bundle;
  }
  throw policyKeepsChanging();
}

/** A token, and the write that makes it valid. */
export async function newCredential(
  config: Config,
  info: Omit<CredentialFields, 'id'>,
): Promise<{ id: string; token: string; operation: Operation }> {
  const { id, token } = await generateToken(config);
  const stored: StoredCredential = { id, ...info, hash: await tokenHash(originalUidOf(config), token) };
  return { id, token, operation: putJson(credentialKey(id), stored) };
}

/** Stores a credential within the cluster's allowance. Throws 401 if one that it derives from is gone. */
export async function addCredential(
  store: PolicyStore,
  info: Omit<CredentialFields, 'id'>,
): Promise<{ id: string; token: string }> {
  const { config, now } = store;
  const { operation, ...credential } = await newCredential(config, info);
  await updatePolicy(store, (bundle) => {
    if (info.derivedFrom?.some((id) => !bundle.credentials.has(id))) throw unauthorized();
    return [
      ...[...displacedBy(info, bundle, config.tenant.name, now), ...expired(bundle, now)].map(deletion),
      operation,
    ];
  });
  return credential;
}

/** Oldest first. */
export async function listCredentials(tenant: Tenant, now: Date): Promise<CredentialInfo[]> {
  return unexpired(await currentPolicy(tenant.ref.uid, tenant.view()), now);
}

/** As {@link addCredential}, for an issuer. While there is room, concurrent calls commit together. */
export async function issueCredential(
  tenant: Tenant,
  info: Omit<CredentialFields, 'id'>,
  now: Date,
): Promise<KubeconfigResponse> {
  const { uid } = tenant.ref;
  const keyspace = tenant.view();
  const [config, current] = await Promise.all([tenant.config(), currentPolicy(uid, keyspace)]);
  const { id, token, operation } = await newCredential(config, info);
  const operations = [...expired(current, now).map(deletion), operation];
  const allowedBy = async (bundle: PolicyBundle): Promise<boolean> => hasRoom(bundle, now);
  const { ok } = await commitPolicyWrite(uid, { batch: { conditions: [], operations }, keyspace, allowedBy });
  const stored = ok ? { id, token } : await addCredential({ config, keyspace, now }, info);
  return { id: stored.id, ...info, token: stored.token, certificateAuthority: config.serverCA };
}

export type Selector = (holder: Pick<CredentialFields, 'user' | 'node' | 'join'> & { id?: string }) => boolean;

/** The other credentials that end with the revoked ones, directly or not. Adds the nodes that they belong to. */
function relatedTo(
  revoked: readonly CredentialFields[],
  nodes: Set<string>,
  all: readonly CredentialFields[],
): CredentialFields[] {
  const ids = new Set(revoked.map(({ id }) => id));
  for (const { node } of revoked) if (node !== undefined) nodes.add(node);
  const found = all.filter(
    ({ id, node, derivedFrom = [] }) =>
      !ids.has(id) && ((node !== undefined && nodes.has(node)) || derivedFrom.some((source) => ids.has(source))),
  );
  return found.length === 0 ? [] : [...found, ...relatedTo([...revoked, ...found], nodes, all)];
}

/**
 * Returns once every reachable replica has applied the revocation. A node loses all of its credentials with any one of them,
 * because each could have been exchanged for the next. Console sessions end with the credential that they came from.
 * It does not wait for an events shard, whose requests check the token in `main`.
 */
export async function revokeCredentials(
  tenant: Tenant,
  selects: Selector,
  now: Date,
  tunnels: Tunnels,
  alongside: (revoked: readonly CredentialFields[]) => Promise<Operation[]> = async () => [],
): Promise<Revocation> {
  const keyspace = tenant.view();
  const { uid } = tenant.ref;
  let bundle = await currentPolicy(uid, keyspace);
  let selected = unexpired(bundle, now).filter(selects);
  const nodes = new Set<string>();
  // A tunnel outlives the credential that opened it.
  for (const node of bundle.agents.keys()) if (selects({ user: `system:node:${node}`, node })) nodes.add(node);
  const items: CredentialFields[] = [];
  try {
    // Related credentials go in the same write, because a repeated request could not find them. Another round finds those
    // issued meanwhile.
    selected = [...selected, ...relatedTo(selected, nodes, unexpired(bundle, now))];
    do {
      items.push(...selected);
      const operations = [...[...selected, ...expired(bundle, now)].map(deletion), ...(await alongside(selected))];
      if (operations.length > 0)
        notePolicyRevision(uid, (await keyspace.records.propose({ conditions: [], operations })).policyRevision);
      if (selected.length === 0) break;
      bundle = await currentPolicy(uid, keyspace);
      selected = relatedTo(items, nodes, unexpired(bundle, now));
    } while (selected.length > 0);
  } finally {
    await tunnels.disconnect([...bundle.agents.values()].filter(({ name }) => nodes.has(name)));
  }
  return { items, unconfirmedReplicas: await tenant.awaitReplicas() };
}
