/** The name, labels, volumes and claims that follow from the ordinal of a StatefulSet's pod. */

import { isReady, phaseOf } from '../../../apiserver/resources/controlled.ts';
import { collectionPrefix } from '../../../apiserver/resources/keys.ts';
import { at, int, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject, OwnerReference } from '../../../machinery/api/object.ts';
import { core } from '../../runtime/client.ts';
import { controllerReference } from '../adoption.ts';
import { availableAt, podFromTemplate, slimPod } from '../pods.ts';
import { REVISION_LABEL, revisionLabelOf } from './revisions.ts';

export const claims = core('persistentvolumeclaims');
const NAME_LABEL = 'statefulset.kubernetes.io/pod-name';
const INDEX_LABEL = 'apps.kubernetes.io/pod-index';

export interface Member {
  ordinal: number;
  /** See `slimPod`. */
  pod: KubeObject;
  hasIdentity: boolean;
  /** Whether it mounts a claim of each template. */
  hasStorage: boolean;
  /** The storage keys of its claims. */
  /** Only with `hasStorage`, so that they are no larger than the pod. */
  claimKeys: string[];
  revision: string | undefined;
  isRunningAndReady: boolean;
  /** See `availableAt`. */
  availableAt: number;
}

export const podName = (set: KubeObject, ordinal: number): string => `${set.metadata.name}-${ordinal}`;

/** Undefined for a name that is not of this set. */
export function ordinalOf(set: KubeObject, name: string): number | undefined {
  const ordinal = Number(/-(\d{1,10})$/.exec(name)?.[1]);
  return ordinal >= 0 && name === podName(set, ordinal) ? ordinal : undefined;
}

/** `end` is exclusive. */
export function ordinalRange(set: KubeObject): { start: number; end: number } {
  const start = int(at(set, 'spec', 'ordinals', 'start'));
  return { start, end: start + int(at(set, 'spec', 'replicas')) };
}

export function isInRange(set: KubeObject, ordinal: number): boolean {
  const { start, end } = ordinalRange(set);
  return ordinal >= start && ordinal < end;
}

/** By name. Of several with one name, the last counts. */
export const claimTemplates = (set: KubeObject): Map<string, JsonObject> =>
  new Map(objects(at(set, 'spec', 'volumeClaimTemplates')).map((one) => [text(at(one, 'metadata', 'name')), one]));

const claimName = (set: KubeObject, template: string, ordinal: number): string =>
  `${template}-${podName(set, ordinal)}`;

/** In the order of {@link claimTemplates}. */
export function claimKeys(set: KubeObject, ordinal: number): string[] {
  const prefix = collectionPrefix(claims, set.metadata.namespace!, []);
  return [...claimTemplates(set).keys()].map((template) => prefix + claimName(set, template, ordinal));
}

export const identityLabels = (set: KubeObject, ordinal: number): Record<string, string> => ({
  [NAME_LABEL]: podName(set, ordinal),
  [INDEX_LABEL]: String(ordinal),
});

/** The claims come first, and replace volumes of the same name. */
export function volumesOf(set: KubeObject, ordinal: number, spec: JsonObject): JsonObject[] {
  const templates = claimTemplates(set);
  return [
    ...[...templates.keys()].map((name) => ({
      name,
      persistentVolumeClaim: { claimName: claimName(set, name, ordinal) },
    })),
    ...objects(spec.volumes).filter(({ name }) => !templates.has(text(name))),
  ];
}

export function memberOf(set: KubeObject, pod: KubeObject): Member {
  const { name = '', labels } = pod.metadata;
  const ordinal = ordinalOf(set, name)!;
  const mounted = new Map(
    objects(at(pod, 'spec', 'volumes')).map((one) => [one.name, at(one, 'persistentVolumeClaim', 'claimName')]),
  );
  const mounts = (template: string): boolean => mounted.get(template) === claimName(set, template, ordinal);
  const hasStorage = [...claimTemplates(set).keys()].every(mounts);
  return {
    ordinal,
    pod: slimPod(pod),
    hasIdentity: labels?.[NAME_LABEL] === name,
    hasStorage,
    claimKeys: hasStorage ? claimKeys(set, ordinal) : [],
    revision: revisionLabelOf(pod),
    isRunningAndReady: phaseOf(pod) === 'Running' && isReady(pod),
    availableAt: availableAt(pod, int(at(set, 'spec', 'minReadySeconds'))),
  };
}

export function newPod(set: KubeObject, ordinal: number, template: JsonObject, revision: string): KubeObject {
  const pod = podFromTemplate(set, template);
  const name = podName(set, ordinal);
  const labels = { ...pod.metadata.labels, ...identityLabels(set, ordinal), [REVISION_LABEL]: revision };
  const spec = mapOf(pod.spec);
  const subdomain = text(at(set, 'spec', 'serviceName'));
  return {
    ...pod,
    metadata: { ...pod.metadata, name, labels },
    spec: { ...spec, hostname: name, subdomain, volumes: volumesOf(set, ordinal, spec) },
  };
}

export function newClaim(set: KubeObject, template: JsonObject, ordinal: number): KubeObject {
  const own = mapOf(template.metadata) as KubeObject['metadata'];
  const metadata = {
    ...own,
    name: claimName(set, own.name ?? '', ordinal),
    namespace: set.metadata.namespace!,
  };
  const ownerReferences = retainedOwners(set, ordinal, undefined, { metadata }) ?? own.ownerReferences ?? [];
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { ...metadata, ownerReferences },
    spec: template.spec,
  };
}

/** Applied only as a claim is written, so that a plan holds no copy of the selector for each. */
export function withSelectorLabels(set: KubeObject, claim: KubeObject): KubeObject {
  const labels = {
    ...claim.metadata.labels,
    ...(at(set, 'spec', 'selector', 'matchLabels') as Record<string, string>),
  };
  return { ...claim, metadata: { ...claim.metadata, labels } };
}

const deletes = (set: KubeObject, when: 'whenScaled' | 'whenDeleted'): boolean =>
  at(set, 'spec', 'persistentVolumeClaimRetentionPolicy', when) === 'Delete';

const namesPod = (set: KubeObject, ordinal: number, { apiVersion, kind, name }: OwnerReference): boolean =>
  apiVersion === 'v1' && kind === 'Pod' && name === podName(set, ordinal);

const namesSet = (set: KubeObject, { apiVersion, kind, name }: OwnerReference): boolean =>
  apiVersion === 'apps/v1' && kind === 'StatefulSet' && name === set.metadata.name;

/** Whether the claim of a missing pod still belongs to its predecessor, and so is about to be deleted. */
export const isStale = (set: KubeObject, ordinal: number, { metadata }: KubeObject): boolean =>
  deletes(set, 'whenScaled') && (metadata.ownerReferences ?? []).some((one) => namesPod(set, ordinal, one));

/** Whether another controller keeps the retention policy from applying to the claim. */
export const isContested = (set: KubeObject, ordinal: number, { metadata }: KubeObject): boolean =>
  (deletes(set, 'whenScaled') || deletes(set, 'whenDeleted')) &&
  (metadata.ownerReferences ?? []).some((one) => one.controller && !namesSet(set, one) && !namesPod(set, ordinal, one));

/** A quick test for the claims of pods in range. One that passes needs no other owners. */
export function hasUsualOwners(set: KubeObject): (claim: KubeObject | undefined) => boolean {
  const isOwned = deletes(set, 'whenDeleted');
  return (claim) => {
    const owners = claim?.metadata.ownerReferences ?? [];
    if (!isOwned) return owners.length === 0;
    return owners.length === 1 && owners[0]!.uid === set.metadata.uid && owners[0]!.controller === true;
  };
}

/** The owners by which garbage collection carries out the retention policy. Undefined if the claim needs no change. */
export function retainedOwners(
  set: KubeObject,
  ordinal: number,
  pod: KubeObject | undefined,
  claim: KubeObject,
): OwnerReference[] | undefined {
  const all = claim.metadata.ownerReferences ?? [];
  const isOurs = (one: OwnerReference): boolean => namesSet(set, one) || namesPod(set, ordinal, one);
  const ours = all.filter(isOurs);
  // It belongs to a deleted set or pod of the same name.
  if (ours.some(({ uid }) => uid !== set.metadata.uid && uid !== pod?.metadata.uid)) return undefined;
  const owner = !isInRange(set, ordinal) && deletes(set, 'whenScaled') ? pod : deletes(set, 'whenDeleted') && set;
  const wanted = owner && !isContested(set, ordinal, claim) ? [controllerReference(owner)] : [];
  const same =
    ours.length === wanted.length && ours.every(({ uid, controller }) => controller && uid === wanted[0]!.uid);
  return same ? undefined : [...all.filter((one) => !isOurs(one)), ...wanted];
}
