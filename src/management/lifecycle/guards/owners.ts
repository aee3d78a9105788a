/** Ownership of clusters. It is part of the object, so it starts and ends with it and adds nothing to the RBAC policy. */

import { isSuperuser } from '../../../apiserver/authz/index.ts';
import type { RequestContext } from '../../../apiserver/context/context.ts';
import { parseLabelSelector } from '../../../apiserver/request/selectors.ts';
import { CLUSTER_RESOURCE, OWNER_LABEL } from '../../../apiserver/tenants/cluster-resource.ts';
import type { UserInfo } from '../../../machinery/api/identity.ts';
import { forbidden } from '../../../machinery/status/status.ts';
import type { Keyspace, StoredRecord } from '../../../protocol/storage/keyspace.ts';
import { hex } from '../../../util/cache.ts';
import { clusterKey } from '../objects.ts';

export const isServer = (user: UserInfo): boolean => user.name === 'system:apiserver' && isSuperuser(user);

/** A user name as a label value: 160 bits of its SHA-256. */
export async function ownerId(userName: string): Promise<string> {
  const digest = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(userName));
  return hex(digest.slice(0, 20));
}

/** Filters a list or watch by owner, and makes any other request fail on another user's cluster. */
export async function limitToOwned(ctx: RequestContext): Promise<RequestContext> {
  const owner = await ownerId(ctx.user.name);
  const { verb, subresource } = ctx.info;
  const keyspace = ownedKeyspace(ctx, owner);
  if ((verb !== 'list' && verb !== 'watch') || subresource !== '') return { ...ctx, keyspace };
  const url = new URL(ctx.url);
  const selector = url.searchParams.get('labelSelector') ?? '';
  const rest = parseLabelSelector(selector).length === 0 ? '' : `,${selector}`;
  url.searchParams.set('labelSelector', `${OWNER_LABEL}=${owner}${rest}`);
  return { ...ctx, keyspace, url };
}

/** Checks each version of the object that a handler sees, because the name may change hands during the request. */
function ownedKeyspace({ keyspace, info, user }: RequestContext, owner: string): Keyspace {
  const key = clusterKey(info.name);
  const check = (record: StoredRecord | undefined): void => {
    if (record?.key === key && record.meta.labels[OWNER_LABEL] !== owner)
      throw forbidden(CLUSTER_RESOURCE, info.name, `User ${JSON.stringify(user.name)} does not own this cluster`);
  };
  return {
    ...keyspace,
    async get(keys, consistency) {
      const result = await keyspace.get(keys, keys.includes(key) ? { type: 'linearizable' } : consistency);
      result.records.forEach(check);
      return result;
    },
    async propose(batch, policyRevision) {
      const result = await keyspace.propose(batch, policyRevision);
      if ('current' in result) check(result.current);
      return result;
    },
  };
}
