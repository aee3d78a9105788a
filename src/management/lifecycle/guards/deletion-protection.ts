/** `spec.deletionProtection` against a deletion and a TTL. It guards against mistakes, so whoever may update it can lift it. */

import { refusal } from '../../../apiserver/admission/chain.ts';
import type { Attributes } from '../../../apiserver/context/context.ts';
import {
  type ClusterObject,
  isDeletionProtected,
  protectionRemedy,
} from '../../../apiserver/tenants/cluster-resource.ts';
import type { JsonObject } from '../../../machinery/api/object.ts';
import { causes, type StatusCause } from '../../../machinery/status/status.ts';
import { ownerName } from '../clone/request.ts';
import { ownerOf } from '../objects.ts';
import { isServer } from './owners.ts';
import { mayEscalate } from './privileges.ts';

/**
 * `kubectl replace`, and a client that does not know the field, leave it out. A patch that removes it means to. The schema has
 * not been checked yet.
 */
export function keepDeletionProtection({ ctx, old }: Attributes, spec: JsonObject): void {
  const before = old as ClusterObject | undefined;
  if (ctx.info.verb !== 'update' || !before?.spec.deletionProtection || spec.deletionProtection !== undefined) return;
  spec.deletionProtection = true;
  ctx.warnings.push('the cluster keeps spec.deletionProtection: set it to false to switch it off');
}

/** An earlier release may have stored the protection with a TTL. Those may stay while other fields change. */
export function deletionProtectionErrors(cluster: ClusterObject, old: ClusterObject | undefined): StatusCause[] {
  const { metadata, spec } = cluster;
  if (!spec.deletionProtection) return [];
  const field = 'spec.deletionProtection';
  if (old?.spec.deletionProtection)
    return spec.ttl === undefined || spec.ttl === old.spec.ttl
      ? []
      : [causes.forbidden('spec.ttl', `the cluster has deletion protection: ${protectionRemedy(cluster)}`)];
  if (old?.metadata.deletionTimestamp !== undefined) return [causes.forbidden(field, 'the cluster is being deleted')];
  if (spec.ttl === undefined) return [];
  const remedy =
    old?.spec.ttl === undefined ? 'choose one' : `run "gunwale cluster update ${metadata.name} --no-ttl" first`;
  return [causes.forbidden(field, `a cluster cannot have both deletion protection and a TTL: ${remedy}`)];
}

/** Throws 403, unless the operator deletes an owner's cluster. The server deletes only on a user's behalf. */
export async function requireUnprotected(attributes: Attributes): Promise<void> {
  const { ctx } = attributes;
  const cluster = attributes.old as unknown as ClusterObject;
  const { name } = cluster.metadata;
  if (!isDeletionProtected(cluster)) return;
  const isAnothers = ownerOf(cluster) !== undefined && ownerName(cluster) !== ctx.user.name;
  if (isAnothers && !isServer(ctx.user) && (await mayEscalate(ctx, name))) {
    ctx.warnings.push(`the deletion protection of cluster ${name} does not hold against the verb "escalate"`);
    return;
  }
  throw refusal({ ...attributes, name }, `the cluster has deletion protection: ${protectionRemedy(cluster)}`);
}
