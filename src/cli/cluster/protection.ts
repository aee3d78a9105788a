/** `spec.deletionProtection`. */
import type { ClusterObject, ClusterSpec } from '../../apiserver/tenants/cluster-resource.ts';
import { UsageError } from '../../local/usage.ts';
import { type Client, hasStatus } from '../shared/client.ts';
import { clusterPath, writeQuery } from '../shared/management.ts';

/** For the error of a strict write. An earlier release would otherwise drop the field. */
export function explainUnknownProtection(error: unknown): never {
  if (!hasStatus(error, 400, 422) || !/unknown field \\?"spec\.deletionProtection/.test((error as Error).message))
    throw error;
  throw new UsageError('The server does not support deletion protection: upgrade it first. Nothing was changed.');
}

/** A protected cluster accepts no restore, so a new one is protected only once it has its objects. */
export const unprotected = ({ deletionProtection: _, ...spec }: ClusterSpec): ClusterSpec => spec;

/** The uid keeps it from changing another cluster of that name. */
export const patchSpec = (
  system: Client,
  { metadata: { name, uid } }: ClusterObject,
  spec: object,
): Promise<ClusterObject> => system.json('PATCH', clusterPath(name) + writeQuery(), { metadata: { uid }, spec });
