/** Stores the allocations and reservations of a pod's claims, and takes them back. */

import { hasFinalizer, RESOURCE_CLAIM_PROTECTION } from '../../../apiserver/resources/controlled.ts';
import { deviceId } from '../../../machinery/api/device-id.ts';
import { FOR_POD } from '../../../machinery/api/extended-resource-claims.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import { parseTree } from '../../../machinery/codec/json/json.ts';
import { ALLOCATION_FENCE_KEY } from '../../../protocol/storage/allocation-fence.ts';
import { ApiError, conflictError, failedAs } from '../../runtime/api-error.ts';
import { type ControllerClient, pathTo, revisionOf } from '../../runtime/client.ts';
import { pathOf } from '../../runtime/connection.ts';
import { writeAll } from '../../runtime/write.ts';
import { type Claim, resourceClaims, summarizeClaim } from '../devices/objects.ts';
import { pods } from '../pods.ts';
import type { AllocationFence } from './allocation-fence.ts';
import type { PlannedAllocation } from './device-state.ts';
import type { ClaimPlan } from './pod-claims.ts';
import type { PendingPod } from './summaries.ts';

/** Starts the message of a pod whose devices could not be prepared. */
export const PRE_BIND = 'running PreBind plugin "DynamicResources": ';

/** The API has refused a write of a claim. Its message says so. */
export class ClaimRefusal extends ApiError {}

const consumerOf = ({ name, uid }: PendingPod): JsonObject => ({ resource: 'pods', name, uid });

function createClaim(
  cluster: ControllerClient,
  { name, uid, shape }: PendingPod,
  { spec }: Claim,
): Promise<KubeObject> {
  return cluster.api.create(pathOf(resourceClaims, shape.namespace), {
    apiVersion: resourceClaims.groupVersion,
    kind: resourceClaims.kind,
    metadata: {
      generateName: `${name}-extended-resources-`,
      annotations: { [FOR_POD]: 'true' },
      ownerReferences: [{ apiVersion: 'v1', kind: 'Pod', name, uid, controller: true }],
      finalizers: [RESOURCE_CLAIM_PROTECTION],
    },
    spec: { devices: parseTree(spec) },
  });
}

async function withFinalizer(cluster: ControllerClient, claim: KubeObject): Promise<KubeObject> {
  if (hasFinalizer(claim, RESOURCE_CLAIM_PROTECTION)) return claim;
  const { uid, resourceVersion, finalizers = [] } = claim.metadata;
  const metadata = { uid, resourceVersion, finalizers: [...finalizers, RESOURCE_CLAIM_PROTECTION] };
  return cluster.api.patched(pathTo(resourceClaims, claim), { metadata });
}

async function allocate(
  cluster: ControllerClient,
  pod: PendingPod,
  { claim, allocation, fence: revision }: PlannedAllocation,
  fence: AllocationFence,
): Promise<KubeObject> {
  const isNew = claim.object.metadata.name === undefined;
  const current = await (isNew ? createClaim(cluster, pod, claim) : withFinalizer(cluster, claim.object));
  try {
    // A merge patch would drop the nulls in a driver's parameters.
    await cluster.api
      .conditionalOn([[ALLOCATION_FENCE_KEY, revision]])
      .jsonPatch(pathTo(resourceClaims, current, 'status'), [
        { op: 'add', path: '/metadata/resourceVersion', value: current.metadata.resourceVersion! },
        { op: 'add', path: '/status', value: { allocation, reservedFor: [consumerOf(pod)] } },
      ]);
  } catch (error) {
    fence.hasStrayWrites ||= !(error instanceof ApiError) || error.isTimeout;
    throw error;
  }
  return current;
}

/** It names no version, so that the pods of a shared claim do not conflict. The response shows what the pod has got. */
async function addConsumer(cluster: ControllerClient, pod: PendingPod, { object, allocation }: Claim): Promise<void> {
  const patch = { metadata: { uid: object.metadata.uid }, status: { reservedFor: [consumerOf(pod)] } };
  const now = summarizeClaim(
    await cluster.api.strategicPatch(pathTo(resourceClaims, object, 'status'), patch),
  ).allocation;
  const placeOf = (one: Claim['allocation']): JsonObject => ({
    devices: one?.results.map(deviceId),
    nodes: one?.nodeSelector,
  });
  if (!deepEqual(placeOf(now), placeOf(allocation))) throw conflictError('the claim has been allocated again');
}

export async function reserveClaims(
  cluster: ControllerClient,
  pod: PendingPod,
  { reservations, extended }: ClaimPlan,
  fence: AllocationFence,
): Promise<void> {
  let resourceClaimName = extended?.resourceClaimName;
  try {
    await writeAll(cluster, reservations, async ({ claim, planned }) => {
      const isFirst = planned !== undefined && planned.stored === undefined;
      if (isFirst) planned.stored = allocate(cluster, pod, planned, fence);
      const stored = await planned?.stored;
      if (claim.object.metadata.name === undefined) resourceClaimName = stored!.metadata.name;
      if (!isFirst) await addConsumer(cluster, pod, claim);
    });
    if (extended === undefined) return;
    const status = { extendedResourceClaimStatus: extended && { ...extended, resourceClaimName } };
    await cluster.api.mergePatch(pathTo(pods, pod.object, 'status'), { metadata: { uid: pod.uid }, status });
  } catch (error) {
    if (failedAs(error, 'gone')) throw conflictError('the pod or its claim has been deleted');
    if (!(error instanceof ApiError)) throw error;
    if (error.invalidFields.includes('status.reservedFor')) throw conflictError('the claim has been freed or filled');
    throw new ClaimRefusal(error.code, PRE_BIND + error.message, error.kind);
  }
}

/** Frees the claim's devices, or only removes the pod if others have reserved it too. The pod must still be unbound. */
export async function releaseClaim(cluster: ControllerClient, pod: PendingPod, claim: Claim): Promise<void> {
  const api = cluster.api.conditionalOn([revisionOf([pods, pod.object])]);
  const { uid, resourceVersion, finalizers = [] } = claim.object.metadata;
  const path = pathTo(resourceClaims, claim.object);
  try {
    if (claim.isExtended) {
      const others = finalizers.filter((name) => name !== RESOURCE_CLAIM_PROTECTION);
      await api.mergePatch(path, { metadata: { uid, resourceVersion, finalizers: others } });
      return await api.delete(path, { preconditions: { uid } });
    }
    const status = claim.consumers.some((other) => other !== pod.uid)
      ? { reservedFor: [{ $patch: 'delete', uid: pod.uid }] }
      : { reservedFor: null, allocation: null, devices: null };
    await api.strategicPatch(`${path}/status`, { metadata: { uid, resourceVersion }, status });
  } catch (error) {
    throw failedAs(error, 'gone') ? conflictError('the claim has been deleted') : error;
  }
}
