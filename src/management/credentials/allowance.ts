/** How users and issuers share the number of credentials that a cluster may have. */

import { Buffer } from 'node:buffer';
import type { PolicyBundle } from '../../apiserver/policy/bundle.ts';
import {
  type CredentialFields,
  type IssuedCredential,
  remainingMs,
} from '../../apiserver/policy/issued-credentials.ts';
import { accountOf } from '../../apiserver/tenants/client-account.ts';
import { CLUSTERS } from '../../apiserver/tenants/management.ts';
import { forbidden } from '../../machinery/status/status.ts';
import { type Account, FairShares } from '../../util/fair-shares.ts';

type Wanted = Omit<CredentialFields, 'id'>;

/** Every isolate that serves the tenant holds them all. Those of nodes are bounded by the number of nodes. */
export const MAX_CREDENTIALS = 1_000;
const KEPT_FOR_ADMINISTRATORS = 100;
/** Beyond the maximum, for when one issuer has used it up with credentials that cannot be preempted. */
const RESERVE = 64;
const MAX_PER_USER = 50;
const MAX_DERIVED = 10;
const MAX_ISSUER_LENGTH = 256;
/** Of all self-issued credentials. Other identities are small. */
const MAX_TOTAL_IDENTITY_BYTES = 7 << 20;

export const issuerName = (user: string): string => user.slice(0, MAX_ISSUER_LENGTH);

const sizes = new WeakMap<object, number>();

export function identityBytes(identity: { user: string; groups: readonly string[] }): number {
  if (!sizes.has(identity)) sizes.set(identity, Buffer.byteLength(JSON.stringify([identity.user, ...identity.groups])));
  return sizes.get(identity)!;
}

/** A login, or a user's own console link or session. Only these are preempted, because their user can get another. */
const isSelfIssued = ({ login, link, session, user, issuedBy }: Wanted): boolean =>
  Boolean(login || link || session) && issuedBy === issuerName(user);

const holderOf = (one: Wanted): Account =>
  isSelfIssued(one) ? accountOf({ name: one.user, groups: one.groups }) : ['administrators', one.issuedBy];

const isAdministrators = (one: Wanted): boolean => holderOf(one)[0] === 'administrators';

/** Administrators often share a name, so only their logins count. */
const countsPerUser = (one: Wanted): boolean => one.login === true || !isAdministrators(one);

const counted = ({ credentials }: PolicyBundle, now: Date): IssuedCredential[] =>
  [...credentials.values()].filter((one) => !one.node && remainingMs(one, now) > 0);

export const hasRoom = (bundle: PolicyBundle, now: Date): boolean => counted(bundle, now).length < MAX_CREDENTIALS;

function sharesOf(credentials: readonly IssuedCredential[]): FairShares<IssuedCredential> {
  const shares = new FairShares<IssuedCredential>();
  for (const one of credentials) shares.add(holderOf(one), 1);
  return shares;
}

/** The oldest of the parent's links and of the user's credentials, as far as they are too many. Never the parent. */
function surplus(valid: readonly IssuedCredential[], wanted: Wanted): IssuedCredential[] {
  const [parent] = wanted.derivedFrom ?? [];
  const derived = valid.filter((one) => parent !== undefined && one.derivedFrom?.includes(parent));
  const links = derived.slice(0, 1 - MAX_DERIVED);
  if (!countsPerUser(wanted)) return links;
  const own = valid.filter((one) => one.user === wanted.user && countsPerUser(one) && !links.includes(one));
  return [...links, ...own.filter(({ id }) => id !== parent).slice(0, Math.max(0, own.length + 1 - MAX_PER_USER))];
}

/** The credentials that make room for a new one. Throws 403 if there is none to be made. */
export function displacedBy(wanted: Wanted, bundle: PolicyBundle, cluster: string, now: Date): IssuedCredential[] {
  const valid = counted(bundle, now).sort((a, b) => a.revision - b.revision);
  const displaced = beyondCount(wanted, valid, cluster);
  return [
    ...displaced,
    ...beyondSize(
      wanted,
      valid.filter((one) => isSelfIssued(one) && !displaced.includes(one)),
    ),
  ];
}

/** The oldest credentials of the users whose identities take the most memory. */
function beyondSize(wanted: Wanted, preemptible: readonly IssuedCredential[]): IssuedCredential[] {
  const sizeOf = (all: readonly Wanted[]): number => all.reduce((sum, one) => sum + identityBytes(one), 0);
  let excess = sizeOf([wanted, ...preemptible]) - MAX_TOTAL_IDENTITY_BYTES;
  const candidates = preemptible.filter(({ id }) => !wanted.derivedFrom?.includes(id));
  const byUser = [...Map.groupBy(candidates, ({ user }) => user).values()];
  const victims: IssuedCredential[] = [];
  while (excess > 0) {
    const victim = byUser.reduce((most, own) => (sizeOf(own) > sizeOf(most) ? own : most)).shift()!;
    victims.push(victim);
    excess -= identityBytes(victim);
  }
  return victims;
}

function beyondCount(wanted: Wanted, valid: readonly IssuedCredential[], cluster: string): IssuedCredential[] {
  const [holder, isPrivileged, own] = [holderOf(wanted), isAdministrators(wanted), surplus(valid, wanted)];
  const limit = MAX_CREDENTIALS - (isPrivileged ? 0 : KEPT_FOR_ADMINISTRATORS);
  if (own.length > 0 || valid.length < limit) return own;

  const preemptible = valid.filter((one) => isSelfIssued(one) && !wanted.derivedFrom?.includes(one.id));
  const shares = sharesOf(preemptible);
  for (const one of preemptible) if (isPrivileged || !isAdministrators(one)) shares.addItem(holderOf(one), one);
  // Credentials that cannot be preempted count against their issuer only.
  shares.add(holder, valid.filter((one) => !isSelfIssued(one) && one.issuedBy === wanted.issuedBy).length);
  const victim = shares.victimFor(holder, 1);
  if (victim !== undefined) return [victim];

  // An issuer can invent any number of users, and each could create links.
  const mayUseReserve = isPrivileged && wanted.link === undefined && sharesOf(valid).isBelowShare(holder, 1);
  if (mayUseReserve && sharesOf(valid.slice(MAX_CREDENTIALS)).fitsReserve(holder, 1, RESERVE)) return [];
  const reason = isPrivileged
    ? `it has the maximum of ${limit} credentials: revoke some first`
    : `it has ${limit} credentials or more: an administrator must revoke some`;
  throw forbidden(CLUSTERS, cluster, reason);
}
