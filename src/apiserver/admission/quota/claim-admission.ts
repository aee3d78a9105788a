/** Reads the objects that the charge for a ResourceClaim depends on. */

import {
  claimNameOf,
  entriesOfClass,
  extendedUsage,
  type PodClaim,
  podClaimOf,
} from '../../../machinery/api/extended-resource-claims.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { ResourceList } from '../../../machinery/api/resource-lists.ts';
import type { Attributes } from '../../context/context.ts';
import { builtinRow, lookUp, lookUpEach } from '../lookup.ts';
import type { Evaluator } from './evaluator.ts';
import { pods } from './pods.ts';
import { resourceClaims } from './resource-claims.ts';

const podResource = builtinRow('v1', 'pods');
const deviceClasses = builtinRow('resource.k8s.io/v1', 'deviceclasses');

async function isFirstOfPod({ ctx, resource, namespace }: Attributes, { podUid, rank }: PodClaim): Promise<boolean> {
  for await (const claim of lookUpEach(ctx, resource, namespace)) {
    const other = podClaimOf(claim);
    if (other?.podUid === podUid && other.rank < rank) return false;
  }
  return true;
}

async function usageOfPod(attributes: Attributes, object: KubeObject | undefined): Promise<ResourceList> {
  const { ctx, namespace } = attributes;
  const claim = object && podClaimOf(object);
  if (claim === undefined) return {};
  const pod = await lookUp(ctx, podResource, namespace, claim.podName);
  if (pod?.metadata.uid !== claim.podUid) return {};
  const named = claimNameOf(pod);
  const isOwn = named === '' ? await isFirstOfPod(attributes, claim) : named === claim.name;
  return isOwn ? pods.usage(pod, ctx.now(), ctx.config) : {};
}

/** The evaluator of one write of a claim, extended resources included. */
export async function claimEvaluator(attributes: Attributes): Promise<Evaluator> {
  const { ctx, object, old } = attributes;
  const [entries, ofPod, ofOldPod] = await Promise.all([
    Array.fromAsync(lookUpEach(ctx, deviceClasses, ''), entriesOfClass),
    usageOfPod(attributes, object),
    usageOfPod(attributes, old),
  ]);
  const classes = new Map(entries);
  const counted = new Set([...classes.values()].flat());
  return {
    ...resourceClaims,
    counts: (name) => resourceClaims.counts(name) || counted.has(name),
    usage: (claim, now, gates) => {
      const devices = resourceClaims.usage(claim, now, gates);
      return { ...devices, ...extendedUsage(devices, classes, claim === old ? ofOldPod : ofPod) };
    },
  };
}
