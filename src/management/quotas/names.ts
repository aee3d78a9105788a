/** The patterns with which a quota says what an owner's clusters may be called. */
import { RE2JS } from 're2js';
import type { OwnerQuota } from '../../apiserver/tenants/owner-quota.ts';

export const isNamePattern = (pattern: string): boolean =>
  /^[a-z0-9*-]+$/.test(pattern.replaceAll(/\{(?:word|uid|owner-id)\}/g, '*'));

const OWNER_ID_LENGTH = 16;
/** With a hyphen, one owner's uid could be the start or the end of another's. */
const USABLE_UID = /^[a-z0-9]{1,63}$/;

export interface Owner {
  id: string;
  /** Known only in the owner's own requests. */
  uid: string | undefined;
}

function expand(pattern: string, { id, uid = '' }: Owner): string {
  const withId = pattern.replaceAll('{owner-id}', id.slice(0, OWNER_ID_LENGTH));
  return USABLE_UID.test(uid) ? withId.replaceAll('{uid}', uid) : withId;
}

const lacksUid = (pattern: string): boolean => pattern.includes('{uid}');

const matches = (pattern: string, name: string): boolean =>
  isNamePattern(pattern) &&
  !lacksUid(pattern) &&
  RE2JS.matches(pattern.replaceAll('*', '.*').replaceAll('{word}', '[^-]+'), name);

/** Each of the owner's own quotas that lists names must allow this one. Without any, the default quota decides. */
export function nameViolations(name: string, owner: Owner, quotas: OwnerQuota[]): string[] {
  const listing = quotas.filter(({ spec }) => spec.names !== undefined);
  const own = listing.filter(({ spec }) => spec.owner !== undefined);
  return (own.length > 0 ? own : listing).flatMap(({ metadata, spec }) => {
    const patterns = spec.names!.map((pattern) => expand(pattern, owner));
    if (patterns.some((pattern) => matches(pattern, name))) return [];
    const hint = patterns.some(lacksUid)
      ? " ({uid} matches only in the owner's own requests, with a uid of lowercase letters and digits)"
      : '';
    return `may not use the name "${name}": quota ${metadata.name} allows ${patterns.join(', ') || 'none'}${hint}`;
  });
}
