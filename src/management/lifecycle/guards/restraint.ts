/**
 * While a cluster is frozen, expired or being erased, a user without `escalate` cannot write its object. Any write, even of
 * `managedFields` alone, would fail the conditional writes that enforce this state.
 */
import { refusal } from '../../../apiserver/admission/chain.ts';
import { isSuperuser } from '../../../apiserver/authz/index.ts';
import type { Attributes, Plugin } from '../../../apiserver/context/context.ts';
import { deletionFinalizers } from '../../../apiserver/resources/deletion.ts';
import {
  CLUSTER_FINALIZER,
  type ClusterObject,
  SUSPENDED_BY_ANNOTATION,
  TENANCY_GROUP,
} from '../../../apiserver/tenants/cluster-resource.ts';
import type { Deployment } from '../../../apiserver/tenants/tenant.ts';
import { ownerOf } from '../objects.ts';
import { isExpired } from '../runs/expiry.ts';
import { isOverruled } from './finalizers.ts';
import { isServer } from './owners.ts';
import { mayEscalate, requireUnfrozen } from './privileges.ts';

/** The owner's finalizers may delay the owner's own deletion, and their controllers may write meanwhile. */
const isBeingErased = async (deployment: Deployment, cluster: ClusterObject): Promise<boolean> =>
  cluster.metadata.finalizers?.includes(CLUSTER_FINALIZER) ||
  isExpired(deployment, cluster) ||
  isOverruled(deployment, cluster);

async function rejectWhileErased(attributes: Attributes, deployment: Deployment): Promise<void> {
  const old = attributes.old as unknown as ClusterObject;
  const { name } = old.metadata;
  if ((await isBeingErased(deployment, old)) && !(await mayEscalate(attributes.ctx, name)))
    throw refusal({ ...attributes, name }, 'the cluster is being deleted, so its finalizers can only be removed');
}

async function restrainUpdate(attributes: Attributes, deployment: Deployment): Promise<undefined> {
  const { ctx, object } = attributes;
  const old = attributes.old as unknown as ClusterObject;
  const { name, deletionTimestamp, finalizers = [] } = old.metadata;
  if (isSuperuser(ctx.user)) return;
  if (deletionTimestamp !== undefined) {
    if (finalizers.every((each) => object!.metadata.finalizers?.includes(each)))
      await rejectWhileErased(attributes, deployment);
    return;
  }
  await requireUnfrozen(ctx, old, 'changing it');
  if (isExpired(deployment, old) && !(await mayEscalate(ctx, name)))
    throw refusal(attributes, `its TTL of ${old.spec.ttl} has ended, so the cluster is being deleted`);
}

/** An owner reference from before the freeze would let the owner delete the cluster through the garbage collector. */
function isCollectedWhileFrozen({ ctx, old }: Attributes, deployment: Deployment): boolean {
  const cluster = old as unknown as ClusterObject;
  const { annotations, ownerReferences = [], deletionTimestamp } = cluster.metadata;
  const isFrozen = annotations?.[SUSPENDED_BY_ANNOTATION] !== undefined && deletionTimestamp === undefined;
  const isCollected = isServer(ctx.user) && ownerReferences.length > 0 && !isExpired(deployment, cluster);
  return isFrozen && isCollected && ownerOf(cluster) !== undefined;
}

/** A repeated deletion with another `--cascade` could replace each finalizer that the controller is about to release. */
async function restrainDelete(attributes: Attributes, deployment: Deployment): Promise<void> {
  const { resource, old, deleteOptions = { dryRun: false } } = attributes;
  const { deletionTimestamp, finalizers = [] } = old!.metadata;
  if (isCollectedWhileFrozen(attributes, deployment))
    throw refusal(attributes, 'the operator has suspended the cluster, so it outlasts its ownerReferences');
  if (deletionTimestamp === undefined || finalizers.includes(CLUSTER_FINALIZER)) return;
  const adds = deletionFinalizers(resource, old!, deleteOptions).some((each) => !finalizers.includes(each));
  if (adds) await rejectWhileErased(attributes, deployment);
}

export const clusterRestraint = (deployment: Deployment): Plugin => ({
  name: 'ClusterRestraint',
  resources: [`${TENANCY_GROUP}/clusters`, `${TENANCY_GROUP}/clusters/status`],
  operations: ['UPDATE', 'DELETE'],
  validate: (attributes) => (attributes.operation === 'DELETE' ? restrainDelete(attributes, deployment) : undefined),
  // Only an update that changes the stored bytes is charged, so applying an unchanged manifest still succeeds.
  charge: (attributes) => restrainUpdate(attributes, deployment),
});
