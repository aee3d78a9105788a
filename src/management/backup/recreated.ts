/** How admission and the controller treat a Cluster that a restore has created again after its deletion. */
import type { Attributes, Plugin } from '../../apiserver/context/context.ts';
import {
  type ClusterObject,
  ORIGINAL_UID_ANNOTATION,
  TENANCY_GROUP,
} from '../../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import { isServer } from '../lifecycle/guards/owners.ts';
import { publishedTenant } from '../lifecycle/objects.ts';
import { READY, RECONCILED, readyStatus, reportRun, unmet } from '../lifecycle/status.ts';
import type { RunResult } from '../operations.ts';

export const isRecreated = ({ metadata }: ClusterObject): boolean =>
  metadata.annotations?.[ORIGINAL_UID_ANNOTATION] !== undefined;

/** The object was admitted once, and keeps what the server recorded in it then. */
export const isRecreation = ({ ctx, object, old }: Attributes): boolean =>
  old === undefined && isServer(ctx.user) && isRecreated(object as unknown as ClusterObject);

/** The annotation decides which cluster receives a backup's data, so no client can set, change or remove it. */
export const originalUidAdmission: Plugin = {
  name: 'ClusterOriginalUid',
  resources: [`${TENANCY_GROUP}/clusters`],
  operations: ['CREATE', 'UPDATE'],
  admit(attributes) {
    if (isRecreation(attributes)) return;
    const { metadata } = attributes.object!;
    const uid = attributes.old?.metadata.annotations?.[ORIGINAL_UID_ANNOTATION];
    if (uid === undefined) delete metadata.annotations?.[ORIGINAL_UID_ANNOTATION];
    else metadata.annotations = { ...metadata.annotations, [ORIGINAL_UID_ANNOTATION]: uid };
  },
};

/** Takes the place of provisioning: the cluster is ready once the restore has released it. */
export async function awaitRestore(deployment: Deployment, cluster: ClusterObject): Promise<RunResult> {
  const tenant = await publishedTenant(deployment, cluster);
  const stored = await tenant?.settings();
  const state = stored?.state === 'suspended' ? stored.interrupted : stored?.state;
  if (tenant === undefined || stored === undefined || state !== undefined) {
    const message = 'it is being restored from a backup: if "gunwale backup restore" has stopped, run it again';
    const conditions = [unmet(READY, 'Restoring', message), unmet(RECONCILED, 'Progressing', message)];
    await reportRun(deployment, cluster, {}, conditions);
    return { dueAt: Infinity };
  }
  // The next run compares the restored settings with the spec.
  const { observedGeneration: _generation, ...status } = await readyStatus(deployment, cluster, tenant.ref);
  await reportRun(deployment, cluster, status, [READY, unmet(RECONCILED, 'Progressing', '')]);
  return { dueAt: deployment.now().getTime() };
}
