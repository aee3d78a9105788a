/**
 * Creates a deleted cluster's object again, before its rebuild. The object reserves the name and counts against the
 * owner's quota, and deleting it abandons the restore. It has a new uid, because the old replicas keep their tombstones.
 */

import {
  CLUSTER_RESOURCE,
  CLUSTERS_PATH,
  type ClusterObject,
  isBuiltIn,
  ORIGINAL_UID_ANNOTATION,
} from '../../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import { statusHasCause } from '../../machinery/status/server-causes.ts';
import { badRequest, conflict, StatusError } from '../../machinery/status/status.ts';
import { ownerName } from '../lifecycle/clone/request.ts';
import { callSystem, initialRef, readCluster } from '../lifecycle/objects.ts';
import { type RecreateRequest, type RecreateResult, unseal } from './protocol.ts';
import { recreatedObject } from './recreated-object.ts';

export const refusal = (name: string, why: string): Error => conflict(CLUSTER_RESOURCE, name, why);

export const otherCluster = (name: string): Error =>
  refusal(
    name,
    isBuiltIn(name)
      ? 'the backup holds another cluster of this name: rebuild into a new deployment, or replace only its objects with ' +
          '"gunwale backup extract" and "gunwale snapshot restore"'
      : 'the backup holds another cluster of this name: delete the present one first, or copy the objects to a new cluster ' +
          'with "gunwale backup extract" and "gunwale cluster create --from-snapshot"',
  );

export function requireUndeleted({ metadata: { name, deletionTimestamp } }: ClusterObject): void {
  if (deletionTimestamp !== undefined)
    throw refusal(
      name,
      `it is still being deleted: repeat this once it is gone ("gunwale cluster get ${name}" says what it waits for)`,
    );
}

/** Changes nothing if the cluster exists. */
export async function recreateCluster(
  deployment: Deployment,
  name: string,
  { head, object: saved, dryRun }: RecreateRequest,
): Promise<RecreateResult> {
  const secrets = await unseal(head, deployment.env.GUNWALE_ROOT_KEY!);
  if (secrets === undefined) throw badRequest('the backup was saved under another root key');
  const originalUid = secrets.settings?.originalUid ?? head.ref.uid;
  const marked = ({ metadata }: ClusterObject): boolean =>
    metadata.annotations?.[ORIGINAL_UID_ANNOTATION] === originalUid;
  const present = await readCluster(deployment.system.keyspace(), name);
  if (present !== undefined) {
    requireUndeleted(present);
    const { uid } = initialRef(present);
    if (uid === head.ref.uid) return { created: false, warnings: [] };
    // Release 0.3.0 lets an owner set the annotation.
    const hasSameOwner = saved !== undefined && ownerName(saved) === ownerName(present);
    if (!marked(present) || !hasSameOwner) throw otherCluster(name);
    return { created: false, uid, warnings: [] };
  }
  // A cluster can be rebuilt before `system` has its object.
  if ((await deployment.find(name)) !== undefined) return { created: false, warnings: [] };
  if (saved === undefined)
    throw refusal(
      name,
      'it does not exist, and the backup lacks its spec, which is in cluster system: use another backup, or ' +
        '"gunwale backup extract" and "gunwale cluster create --from-snapshot"',
    );
  // A cluster's own isolate can write its settings, but not its object.
  const isConsistent = originalUid === head.ref.uid || marked(saved);
  if (saved.metadata.name !== name || initialRef(saved).uid !== head.ref.uid || !isConsistent)
    throw badRequest(`the Cluster object does not belong to the backup of cluster ${name}`);
  const { object, warnings } = await recreatedObject(deployment, saved, originalUid);
  const path = `${CLUSTERS_PATH}${dryRun ? '?dryRun=All' : ''}`;
  const created = await callSystem<ClusterObject>(deployment, 'POST', path, object).catch(explainQuota);
  return { created: true, uid: initialRef(created).uid, warnings };
}

function explainQuota(error: unknown): never {
  if (!(error instanceof StatusError) || !statusHasCause(error.status, 'OwnerQuotaExceeded')) throw error;
  const { status } = error;
  throw new StatusError({
    ...status,
    message: `${status.message}: raise the quota with "gunwale quota set --owner OWNER", at least for the restore, or make room in it`,
  });
}
