/** Devices of a ResourceClaim also count as the extended resources by which a pod could request them. */
import { at, objects, text } from './fields.ts';
import type { KubeObject } from './object.ts';
import { addInto, type ResourceList } from './resource-lists.ts';

/** Follows the name of a DeviceClass in the quota entry for its devices. */
export const CLASS_SUFFIX = '.deviceclass.resource.k8s.io/devices';
/** Precedes the name of a DeviceClass in the extended resource that every class provides. */
export const CLASS_PREFIX = 'deviceclass.resource.kubernetes.io/';
const IMPLICIT_ENTRY = `requests.${CLASS_PREFIX}`;
/** The annotation of a claim that was made for a pod's extended resources. */
export const FOR_POD = 'resource.kubernetes.io/extended-resource-claim';

/** The quota entries of each DeviceClass, by its name. */
export type ClassEntries = ReadonlyMap<string, readonly string[]>;

export function entriesOfClass({ metadata: { name = '' }, spec }: KubeObject): [name: string, entries: string[]] {
  const explicit = text(at(spec, 'extendedResourceName'));
  return [name, [IMPLICIT_ENTRY + name, ...(explicit === '' ? [] : [`requests.${explicit}`])]];
}

/** `devices` is a claim's usage by class. */
export function extendedUsage(devices: ResourceList, classes: ClassEntries): ResourceList {
  const usage: ResourceList = {};
  for (const [entry, amount] of Object.entries(devices)) {
    if (!entry.endsWith(CLASS_SUFFIX)) continue;
    const name = entry.slice(0, -CLASS_SUFFIX.length);
    for (const extended of classes.get(name) ?? [IMPLICIT_ENTRY + name]) addInto(usage, { [extended]: amount });
  }
  return usage;
}

/** A claim that says it was made for a pod's extended resources. Any writer of the claim can say so. */
export interface PodClaim {
  name: string;
  podName: string;
  podUid: string;
  isAllocated: boolean;
  isReservedForPod: boolean;
  isReservedForOthers: boolean;
}

export function podClaimOf({ metadata, status }: KubeObject): PodClaim | undefined {
  const { name = '', annotations, ownerReferences } = metadata;
  const owner = ownerReferences?.find(({ controller }) => controller === true);
  if (annotations?.[FOR_POD] !== 'true' || owner?.apiVersion !== 'v1' || owner.kind !== 'Pod') return undefined;
  const consumers = objects(at(status, 'reservedFor'));
  return {
    name,
    podName: owner.name,
    podUid: owner.uid,
    isAllocated: at(status, 'allocation') !== undefined,
    isReservedForPod: consumers.some(({ uid }) => uid === owner.uid),
    isReservedForOthers: consumers.some(({ uid }) => uid !== owner.uid),
  };
}

/** The claim that a pod's status names; empty if it names none. */
export const claimNameOf = ({ status }: KubeObject): string =>
  text(at(status, 'extendedResourceClaimStatus', 'resourceClaimName'));
