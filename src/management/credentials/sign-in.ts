/** Sign-in links of the console, and the sessions that they are exchanged for. Both are issued credentials. */

import * as v from 'valibot';
import type { CredentialFields, IssuedCredential } from '../../apiserver/policy/issued-credentials.ts';
import type { NewCredential } from '../../apiserver/tenants/credentials.ts';
import { type LinkRequest, MAX_SIGN_IN_SECONDS, type SignInLink } from '../../apiserver/tenants/sign-in.ts';
import { unauthorized } from '../../machinery/status/status.ts';
import { issuerName } from './allowance.ts';
import { addCredential, deletion, newCredential, type PolicyStore, updatePolicy, validity } from './store.ts';

/** `inWords` is how the refusal calls `max`. */
export function secondsUpTo(max: number, inWords: string): v.GenericSchema<number> {
  const message = `must be a whole number of seconds, from 1 second to ${inWords}`;
  return v.pipe(v.number(), v.integer(message), v.minValue(1, message), v.maxValue(max, message));
}

const seconds = secondsUpTo(MAX_SIGN_IN_SECONDS, '24 hours');

export const linkEntries = {
  expirationSeconds: v.optional(seconds, 8 * 3600),
  linkSeconds: v.optional(seconds, 300),
};

export type LinkGrant = Pick<CredentialFields, 'user' | 'groups' | 'issuedBy'> & Required<LinkRequest>;

/** With a `parent`, the link and its session end when that credential expires or is revoked. */
export async function createLink(store: PolicyStore, grant: LinkGrant, parent?: IssuedCredential): Promise<SignInLink> {
  const { config, now } = store;
  const { user, groups, expirationSeconds, linkSeconds } = grant;
  const times = validity(now, linkSeconds * 1000, parent?.expiresAt);
  const { id, token } = await addCredential(store, {
    user,
    groups,
    ...times,
    issuedBy: issuerName(grant.issuedBy),
    link: { sessionSeconds: expirationSeconds, notAfter: parent?.expiresAt },
    derivedFrom: parent && [parent.id],
  });
  return { id, cluster: config.tenant.name, user, code: token, expiresAt: times.expiresAt };
}

/** One write deletes the link and stores the session, so only one of several concurrent requests gets one. */
export async function openSession(store: PolicyStore, link: IssuedCredential): Promise<NewCredential> {
  const { user, groups, issuedBy, derivedFrom = [] } = link;
  const info = {
    user,
    groups,
    ...validity(store.now, link.link!.sessionSeconds * 1000, link.link!.notAfter),
    issuedBy,
  };
  const fields = { ...info, session: true, derivedFrom: [...derivedFrom, link.id] };
  const { id, token, operation } = await newCredential(store.config, fields);
  await updatePolicy(store, ({ credentials }) => {
    if (!credentials.has(link.id)) throw unauthorized();
    return [deletion(link), operation];
  });
  return { id, ...info, token };
}

export async function closeSession(store: PolicyStore, session: IssuedCredential): Promise<void> {
  await updatePolicy(store, () => [deletion(session)]);
}
