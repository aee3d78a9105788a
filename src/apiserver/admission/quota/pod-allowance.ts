/**
 * A pod is charged for its extended resources, and the scheduler then requests the same devices in a ResourceClaim. So
 * the pod's charge is an allowance that its claims draw on. Anyone can mark a claim as a pod's, so all such claims share
 * the one allowance in no particular order, and only while their devices can serve nothing but those resources.
 */
import { claimNameOf, type PodClaim } from '../../../machinery/api/extended-resource-claims.ts';
import type { Features } from '../../../machinery/api/features.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { only, type ResourceList } from '../../../machinery/api/resource-lists.ts';
import { resourceClaimNames } from '../../authz/node-relations.ts';
import { nodeNameOf } from '../../resources/controlled.ts';
import { isExtendedRequest, pods } from './pods.ts';

export interface PodAllowance {
  uid: string | undefined;
  /** What the pod is charged for extended resources. */
  amounts: ResourceList;
  /** The claim that the scheduler has recorded in the pod's status, or empty. */
  namedClaim: string;
  /** The claims that the pod uses in addition to its extended resources. */
  otherClaims: string[];
  isBound: boolean;
}

export function allowanceOf(pod: KubeObject, now: Date, gates: Features | undefined): PodAllowance {
  const usage = pods.usage(pod, now, gates);
  return {
    uid: pod.metadata.uid,
    amounts: only(usage, Object.keys(usage).filter(isExtendedRequest)),
    namedClaim: claimNameOf(pod),
    otherClaims: [...resourceClaimNames(pod)],
    isBound: nodeNameOf(pod) !== '',
  };
}

export function drawsOn(claim: PodClaim, pod: PodAllowance): boolean {
  if (claim.podUid !== pod.uid) return false;
  if (!claim.isReservedForPod) return !claim.isReservedForOthers;
  if (claim.name === pod.namedClaim) return true;
  // The scheduler reserves its claim, then names it, then binds the pod.
  return !claim.isReservedForOthers && !pod.isBound && !pod.otherClaims.includes(claim.name);
}
