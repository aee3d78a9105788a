import type { RequestInfo } from '../../../machinery/api/identity.ts';
import { isPolicyKey, type Operation } from '../../../protocol/storage/keyspace.ts';
import { type Account, FairShares } from '../../../util/fair-shares.ts';
import type { Limits } from '../../config/restrictions.ts';
import { compile, type PolicyBundle } from '../../policy/bundle.ts';
import type { PolicyWriteCheck } from '../../policy/guard.ts';
import { policySizeExceeded } from './errors.ts';

type Put = Extract<Operation, { type: 'put' }>;

/** The control loops may go this far, to aggregate a role that only just fitted. */
export const SERVER_FACTOR = 1.25;
/** Only a CRD compiles to more than this multiple of its key and value, so most writes need not be compiled here. */
const MAX_EXPANSION = 64;
const DEFINITIONS = '/registry/apiextensions.k8s.io/';
const NAMESPACED = /^\/registry\/(?:roles|rolebindings|limitranges|quotas-in-force)\/([^/]+)/;
const RESERVE_SHARE = 1 / 8;

const mostBytes = ({ key, value }: Put): number =>
  key.startsWith(DEFINITIONS) ? Number.POSITIVE_INFINITY : MAX_EXPANSION * (key.length + value.length);

/** Settings and credentials have bounds of their own. */
const isCounted = (key: string): boolean => key.startsWith('/registry/');
const isCountedPut = (one: Operation): one is Put => one.type === 'put' && isPolicyKey(one.key) && isCounted(one.key);
const sizes = new WeakMap<Put, number>();

function policySize({ compiled }: PolicyBundle): number {
  let total = 0;
  for (const [key, { bytes }] of compiled) if (isCounted(key)) total += bytes;
  return total;
}

async function growthOf(bundle: PolicyBundle, put: Put): Promise<number> {
  const bytes = sizes.get(put) ?? (await compile({ ...put, createRevision: 0, modRevision: 0 })).bytes;
  sizes.set(put, bytes);
  return bytes - (bundle.compiled.get(put.key)?.bytes ?? 0);
}

function accountOfKey(key: string): Account {
  const namespace = NAMESPACED.exec(key)?.[1];
  return namespace === undefined ? ['cluster'] : ['namespaces', namespace];
}

/** How far past the limit a write may go when others hold more. Namespaces get half as much as the cluster's own policy. */
function reserveFor({ compiled }: PolicyBundle, { key }: Put, growth: number, limit: number): number {
  const [shares, account] = [new FairShares(), accountOfKey(key)];
  for (const [other, { bytes }] of compiled) if (isCounted(other)) shares.add(accountOfKey(other), bytes);
  return shares.isBelowShare(account, growth) ? (limit * RESERVE_SHARE) / account.length : 0;
}

/** Rejects writes that grow the policy beyond the limit. Undefined where there is none. */
export function policySizeCheck(
  limits: Limits | undefined,
  { verb, resource }: RequestInfo,
  isServer: boolean,
): PolicyWriteCheck | undefined {
  // Deleting a CRD first adds a finalizer and conditions to it.
  if (limits === undefined || verb.startsWith('delete') || (isServer && resource === 'customresourcedefinitions'))
    return undefined;
  return async (bundle, { operations }) => {
    const puts = operations.filter(isCountedPut);
    const room = limits.policySize * (isServer ? SERVER_FACTOR : 1) - policySize(bundle);
    if (puts.reduce((sum, put) => sum + mostBytes(put), 0) <= room) return;
    let growth = 0;
    for (const put of puts) growth += await growthOf(bundle, put);
    if (growth <= Math.max(0, room)) return;
    if (isServer || growth > room + reserveFor(bundle, puts[0]!, growth, limits.policySize))
      throw policySizeExceeded(limits.policySize);
  };
}
