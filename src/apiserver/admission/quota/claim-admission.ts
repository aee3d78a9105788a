/** Reads the objects that the charge for a ResourceClaim depends on. */

import { recordsOf } from '../../../keyspace/shared/pages.ts';
import {
  type ClassEntries,
  entriesOfClass,
  extendedUsage,
  type PodClaim,
  podClaimOf,
} from '../../../machinery/api/extended-resource-claims.ts';
import { deepEqual, type KubeObject } from '../../../machinery/api/object.ts';
import { growth, type ResourceList } from '../../../machinery/api/resource-lists.ts';
import { decodeStored } from '../../../machinery/codec/stored.ts';
import type { ListRequest } from '../../../protocol/storage/keyspace.ts';
import type { Attributes } from '../../context/context.ts';
import { isDeleting } from '../../resources/controlled.ts';
import { collectionPrefix, keyOf } from '../../resources/keys.ts';
import { builtinRow, isKeyName, lookUpEach } from '../lookup.ts';
import { mayDoAny } from '../permission.ts';
import type { Evaluator } from './evaluator.ts';
import { allowanceOf, drawsOn, type PodAllowance } from './pod-allowance.ts';
import { resourceClaims } from './resource-claims.ts';

const podResource = builtinRow('v1', 'pods');
const deviceClasses = builtinRow('resource.k8s.io/v1', 'deviceclasses');
/** A deposed leader could return less than the quota's revision covers. */
const LINEARIZABLE = { type: 'linearizable' } as const;

/** A claim with the pod whose allowance it draws on. */
interface Draw {
  claim: PodClaim;
  pod: PodAllowance;
}

async function drawOf({ ctx, namespace, old }: Attributes, claim: PodClaim | undefined): Promise<Draw | undefined> {
  if (claim === undefined || !isKeyName(claim.podName)) return undefined;
  const [record] = (await ctx.keyspace.get([keyOf(podResource, namespace, claim.podName)], LINEARIZABLE)).records;
  const object = record && decodeStored(record);
  // By the controller's clock, a terminating pod may have stopped counting already.
  if (object === undefined || (old === undefined && isDeleting(object))) return undefined;
  const pod = allowanceOf(object, ctx.now(), ctx.config);
  return drawsOn(claim, pod) ? { claim, pod } : undefined;
}

/** Whoever can write a pod's status decides which claim is the pod's, and could also end the pod's charge. */
const mayNameClaim = ({ ctx, namespace }: Attributes, { podName }: PodClaim): Promise<boolean> =>
  mayDoAny(ctx, [{ verb: 'update', resource: 'pods', subresource: 'status', namespace, name: podName }]);

/** What the pod's other claims leave of its allowance. */
async function allowanceLeft(attributes: Attributes, classes: ClassEntries, draw?: Draw): Promise<ResourceList> {
  if (draw === undefined) return {};
  const [{ ctx, resource, namespace, old }, { claim, pod }] = [attributes, draw];
  const isNew = old === undefined;
  if (isNew && claim.name === pod.namedClaim && (await mayNameClaim(attributes, claim))) return pod.amounts;
  const prefix = collectionPrefix(resource, namespace, []);
  const request: ListRequest = { prefix, term: `owner:${claim.podUid}`, limit: 0, consistency: LINEARIZABLE };
  let left = pod.amounts;
  for await (const record of recordsOf(ctx.keyspace, request, { signal: ctx.request.signal, snapshot: false })) {
    const object = decodeStored(record);
    const other = podClaimOf(object);
    if (other?.podName !== claim.podName || other.name === claim.name || !drawsOn(other, pod)) continue;
    if (isNew && other.name === pod.namedClaim) return {};
    left = growth(left, extendedUsage(resourceClaims.usage(object, ctx.now(), ctx.config), classes));
  }
  return left;
}

/** What the claim draws on after and before the write. Empty if that stays the same. */
async function changedDraws(attributes: Attributes): Promise<(Draw | undefined)[]> {
  const [now, before] = [attributes.object, attributes.old].map((object) => object && podClaimOf(object));
  if (deepEqual({ ...now }, { ...before })) return [];
  const draws = await Promise.all([drawOf(attributes, now), drawOf(attributes, before)]);
  return draws[0]?.pod.uid === draws[1]?.pod.uid ? [] : draws;
}

/** The evaluator of one write of a claim, extended resources included. */
export async function claimEvaluator(attributes: Attributes): Promise<Evaluator> {
  const { ctx, object, old, subresource } = attributes;
  const [entries, draws] = await Promise.all([
    Array.fromAsync(lookUpEach(ctx, deviceClasses, ''), entriesOfClass),
    changedDraws(attributes),
  ]);
  if (subresource === 'status' && draws.length === 0) return { ...resourceClaims, counts: () => false };
  const classes = new Map(entries);
  const counted = new Set([...classes.values()].flat());
  const [left = {}, leftBefore = {}] = await Promise.all(draws.map((draw) => allowanceLeft(attributes, classes, draw)));
  const usageOf = (claim: KubeObject, allowance: ResourceList): ResourceList => {
    const devices = resourceClaims.usage(claim, ctx.now(), ctx.config);
    return { ...devices, ...growth(extendedUsage(devices, classes), allowance) };
  };
  return {
    ...resourceClaims,
    dependentEntries: draws.length === 0 ? [] : Object.keys(usageOf(object!, {})),
    counts: (name) => resourceClaims.counts(name) || counted.has(name),
    usage: (claim) => usageOf(claim, claim === old ? leftBefore : left),
  };
}
