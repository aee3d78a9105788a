import { unauthenticatedBudget } from '../../keyspace/shared/view.ts';
import { ExpiringCache } from '../../util/cache.ts';
import { originalUidOf } from '../config/original-uid.ts';
import { currentPolicy, passivePolicy, policyFor } from '../policy/bundle.ts';
import { type IssuedCredential, remainingMs } from '../policy/issued-credentials.ts';
import { SESSION_PATH } from '../tenants/sign-in.ts';
import { hasValidMac, tokenHash, tokenId } from './issued-token-format.ts';
import { perConfig } from './per-config.ts';
import { TokenFault, type TokenIdentity } from './token.ts';
import { equalText } from './token-table.ts';
import type { TokenDeps } from './types.ts';

/** Tokens that matched their hash, which saves a digest per request. */
const verified = new WeakMap<IssuedCredential, string>();
/** Ids are never reused, so revocation is final, and a client that retries wakes no replica. */
const revoked = new ExpiringCache<true>(2_000, 24 * 3_600_000, 256);
const budgetOf = perConfig(() => unauthenticatedBudget());

/** Tokens issued through the management API. For a request the cached policy decides, and the request confirms it. */
export async function issuedToken(
  token: string,
  _audiences: readonly string[],
  deps: TokenDeps,
): Promise<TokenIdentity | undefined> {
  const id = tokenId(token);
  if (id === undefined) return undefined;
  const { tenant, keyspace, onIssued } = deps;
  const credential = onIssued
    ? ((await policyFor(tenant, keyspace)).credentials.get(id) ?? (await lookUp(id, token, deps)))
    : (await currentPolicy(tenant, keyspace)).credentials.get(id);
  if (credential === undefined || !(await matches(token, credential, originalUidOf(deps.config))))
    throw new TokenFault('the credential is unknown or has been revoked');
  if (remainingMs(credential, deps.now()) <= 0) throw new TokenFault('the credential has expired');
  if (credential.link && deps.path !== SESSION_PATH) throw new TokenFault('the credential is a sign-in link');
  onIssued?.(credential);
  const extra = { 'authentication.kubernetes.io/credential-id': [`GunwaleID=${id}`] };
  return { user: { name: credential.user, groups: credential.groups, extra } };
}

async function matches(token: string, credential: IssuedCredential, tenant: string): Promise<boolean> {
  const known = verified.get(credential);
  if (known !== undefined) return equalText(token, known);
  if (!equalText(await tokenHash(tenant, token), credential.hash)) return false;
  verified.set(credential, token);
  return true;
}

/** Finds a credential that is newer than the cached policy. */
async function lookUp(id: string, token: string, deps: TokenDeps): Promise<IssuedCredential | undefined> {
  const { tenant, keyspace, config } = deps;
  const [key, now] = [`${tenant}/${id}`, deps.now().getTime()];
  if (revoked.get(key, now)) return undefined;
  if (await hasValidMac(token, config)) {
    const credential = (await currentPolicy(tenant, keyspace)).credentials.get(id);
    if (credential === undefined) revoked.set(key, true, now);
    return credential;
  }
  // Most likely a guess, but the MAC's key may just have been rotated.
  return budgetOf(config).take(now) ? (await passivePolicy(tenant, keyspace)).credentials.get(id) : undefined;
}
