/** `clusters/NAME/login` exchanges the caller's identity in `system` for a short credential in their own name. */

import * as v from 'valibot';
import { readJson, respondJson } from '../../apiserver/context/json-body.ts';
import type { CredentialFields } from '../../apiserver/policy/issued-credentials.ts';
import { type LoginProviders, MAX_LOGIN_SECONDS } from '../../apiserver/tenants/credentials.ts';
import { CLUSTERS } from '../../apiserver/tenants/management.ts';
import type { UserInfo } from '../../machinery/api/identity.ts';
import { forbidden } from '../../machinery/status/status.ts';
import type { Subresource } from '../operations.ts';
import { identityBytes, issuerName } from './allowance.ts';
import { secondsUpTo } from './sign-in.ts';
import { addCredential, validity } from './store.ts';
import { identityName } from './subresources.ts';

/** The groups come from a provider, which cannot be asked for fewer. This fits 200 names of 160 bytes. */
const MAX_IDENTITY_BYTES = 32 << 10;

const requestSchema = v.strictObject({
  expirationSeconds: v.optional(secondsUpTo(MAX_LOGIN_SECONDS, '1 hour'), MAX_LOGIN_SECONDS),
});

/** A service account or node of `system` is not the one of that name in another cluster. */
const isReserved = (name: string): boolean => name.startsWith('system:');

/** Why a credential cannot carry the identity that a user has authenticated with. */
export function ownIdentityError(user: string, groups: readonly string[]): string | undefined {
  const names = [user, ...groups];
  const [issue] = v.safeParse(v.array(identityName), names).issues ?? [];
  if (issue !== undefined) return `the name ${JSON.stringify(issue.input)} ${issue.message}`;
  return identityBytes({ user, groups }) > MAX_IDENTITY_BYTES
    ? `the user's name and groups have more than ${MAX_IDENTITY_BYTES} bytes`
    : undefined;
}

function identityOf(user: UserInfo, isAdmin: boolean, cluster: string): Pick<CredentialFields, 'user' | 'groups'> {
  const refuse = (reason: string): Error => forbidden(CLUSTERS, cluster, reason);
  if (!isAdmin && isReserved(user.name))
    throw refuse(
      `User ${JSON.stringify(user.name)} cannot log in: names that start with "system:" belong to one cluster`,
    );
  const groups = isAdmin ? ['system:masters'] : [...new Set(user.groups)].filter((group) => !isReserved(group));
  const error = ownIdentityError(user.name, groups);
  if (error !== undefined) throw refuse(error);
  return { user: user.name, groups };
}

export const login: Subresource = {
  async GET({ systemConfig }) {
    const providers: LoginProviders = {
      items: systemConfig.authentication.jwt.map(({ issuer: { url, audiences, certificateAuthority } }) => ({
        url,
        audiences,
        certificateAuthority,
      })),
    };
    return respondJson(providers);
  },
  async POST({ request, tenant, deployment, user, mayIssueCredentials }) {
    const { expirationSeconds } = await readJson(request, requestSchema);
    const { name } = tenant.ref;
    const identity = identityOf(user, await mayIssueCredentials(), name);
    const [config, now] = [await tenant.config(), deployment.now()];
    const info = {
      ...identity,
      ...validity(now, expirationSeconds * 1000),
      issuedBy: issuerName(user.name),
      login: true,
    };
    const { id, token } = await addCredential({ config, keyspace: tenant.view(), now }, info);
    return respondJson({ id, ...info, token }, 201);
  },
};
