/** Sign-in links of the console, and the sessions that they are exchanged for. Both are issued credentials. */
import * as v from 'valibot';
import { unauthorized } from '../../../machinery/status/status.ts';
import type { PolicyBundle } from '../../policy/bundle.ts';
import { type CredentialFields, type IssuedCredential, remainingMs } from '../../policy/issued-credentials.ts';
import type { NewCredential } from '../../tenants/credentials.ts';
import { type LinkRequest, MAX_SIGN_IN_SECONDS, type SignInLink } from '../../tenants/sign-in.ts';
import {
  deletion,
  expired,
  hasRoom,
  issuerName,
  newCredential,
  type PolicyStore,
  tooManyCredentials,
  updatePolicy,
  validity,
} from './store.ts';

/** Any holder of a credential may create links, and must not use up the cluster's credentials that way. */
const MAX_DERIVED = 10;

const lifetime = 'must be a whole number of seconds, from 1 second to 24 hours';
const seconds = v.pipe(
  v.number(),
  v.integer(lifetime),
  v.minValue(1, lifetime),
  v.maxValue(MAX_SIGN_IN_SECONDS, lifetime),
);

export const linkEntries = {
  expirationSeconds: v.optional(seconds, 8 * 3600),
  linkSeconds: v.optional(seconds, 300),
};

export type LinkGrant = Pick<CredentialFields, 'user' | 'groups' | 'issuedBy'> & Required<LinkRequest>;

/** The oldest links and sessions of a credential, which make room for one more. */
function displaced({ credentials }: PolicyBundle, parent: IssuedCredential, now: Date): IssuedCredential[] {
  const derived = [...credentials.values()].filter(
    (one) => one.derivedFrom?.includes(parent.id) && remainingMs(one, now) > 0,
  );
  return derived.sort((a, b) => b.revision - a.revision).slice(MAX_DERIVED - 1);
}

/** With a `parent`, the link and its session end when that credential expires or is revoked. */
export async function createLink(store: PolicyStore, grant: LinkGrant, parent?: IssuedCredential): Promise<SignInLink> {
  const { config, now } = store;
  const { user, groups, expirationSeconds, linkSeconds } = grant;
  const times = validity(now, linkSeconds * 1000, parent?.expiresAt);
  const { id, token, operation } = await newCredential(config, {
    user,
    groups,
    ...times,
    issuedBy: issuerName(grant.issuedBy),
    link: { sessionSeconds: expirationSeconds, notAfter: parent?.expiresAt },
    derivedFrom: parent && [parent.id],
  });
  await updatePolicy(store, (bundle) => {
    if (parent !== undefined && !bundle.credentials.has(parent.id)) throw unauthorized();
    const dropped = parent === undefined ? [] : displaced(bundle, parent, now);
    if (dropped.length === 0 && !hasRoom(bundle, now)) throw tooManyCredentials(config.tenant.name);
    return [...[...dropped, ...expired(bundle, now)].map(deletion), operation];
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
