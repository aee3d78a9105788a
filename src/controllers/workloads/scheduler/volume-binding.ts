/** Chooses volumes for claims that wait for their first consumer, and checks that bound ones reach a node. */

import { storageClassOf } from '../../../apiserver/admission/default-classes.ts';
import { inNamespace, nameOf } from '../../../apiserver/resources/change.ts';
import { isDeleting, owningPod, phaseOf } from '../../../apiserver/resources/controlled.ts';
import { claimKeyOf, volumeNameOf } from '../../../apiserver/resources/workload-triggers/volumes.ts';
import { at, mapOf, objects, quantity, text, texts } from '../../../machinery/api/fields.ts';
import { matchesLabelSelector } from '../../../machinery/api/label-selector.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { compareQuantities } from '../../../machinery/api/quantity.ts';
import { SELECTED_NODE } from '../../../machinery/meta/volumes.ts';
import { spend } from '../../../util/work-meter.ts';
import { filterSliced, findSliced, type Sliced } from '../../runtime/step-meter.ts';
import { matchesNodeSelector } from '../placement.ts';
import { BOUND_BY_CONTROLLER, claimReference, wasBound } from '../volumes/binding.ts';
import { canHave, capacityOf, delaysBinding, isReservedFor, requestOf } from '../volumes/matching.ts';
import { type Storage, unresolvable } from './snapshot.ts';
import type { Node, Pod, Rejection, Shape } from './summaries.ts';

const NO_VOLUME = "node(s) didn't find available persistent volumes to bind";

export const classOf = (object: KubeObject): string => storageClassOf(object) ?? '';

export const volumeOf = (storage: Storage, claim: KubeObject): KubeObject | undefined =>
  storage.volumes.get(volumeNameOf(claim));

/** Adds a volume, or replaces one that was free. */
export function addVolume({ volumes, reserved }: Storage, volume: KubeObject): void {
  volumes.set(nameOf(volume), volume);
  const claim = claimKeyOf(volume);
  if (claim === undefined) return;
  if (!reserved.has(claim)) reserved.set(claim, []);
  reserved.get(claim)!.push(volume);
}

/** Those that exist. */
export function claimsOf(storage: Storage, { namespace, claims }: Shape): KubeObject[] {
  spend(50 * claims.length);
  return [...new Set(claims.flatMap(({ name }) => storage.claims.get(`${namespace}/${name}`) ?? []))];
}

const isBound = (claim: KubeObject): boolean => volumeNameOf(claim) !== '' && wasBound(claim);

const isDelayed = (storage: Storage, claim: KubeObject): boolean =>
  volumeNameOf(claim) === '' && delaysBinding(storage.classes.get(classOf(claim)));

/** Why the pod's claims rule out every node. */
export function claimObstacle(storage: Storage, { name: podName, uid, shape }: Pod): string | undefined {
  const { namespace } = shape;
  const missing = shape.claims.find(({ name, ephemeral }) => !ephemeral && !storage.claims.has(`${namespace}/${name}`));
  if (missing !== undefined) return `persistentvolumeclaim "${missing.name}" not found`;
  for (const { name, ephemeral } of shape.claims) {
    const claim = storage.claims.get(`${namespace}/${name}`);
    if (claim === undefined)
      return `waiting for ephemeral volume controller to create the persistentvolumeclaim "${name}"`;
    if (phaseOf(claim) === 'Lost')
      return `persistentvolumeclaim "${name}" bound to non-existent persistentvolume "${volumeNameOf(claim)}"`;
    if (isDeleting(claim)) return `persistentvolumeclaim "${name}" is being deleted`;
    if (ephemeral && owningPod(claim)?.uid !== uid)
      return `PVC ${namespace}/${name} was not created for pod ${namespace}/${podName} (pod is not owner)`;
  }
  const claims = claimsOf(storage, shape);
  if (claims.some((claim) => !isBound(claim) && !isDelayed(storage, claim)))
    return 'pod has unbound immediate PersistentVolumeClaims';
  const lost = claims.find((claim) => isBound(claim) && volumeOf(storage, claim) === undefined);
  return lost && `persistentvolume "${volumeNameOf(lost)}" not found`;
}

const reaches = (volume: KubeObject, node: Node): boolean =>
  matchesNodeSelector(at(volume, 'spec', 'nodeAffinity', 'required'), node.object);

/** The volumes that could serve a claim, the smallest first. One that is reserved for it is the only choice. */
function* candidatesFor(storage: Storage, claim: KubeObject): Sliced<KubeObject[]> {
  const isSuitable = (volume: KubeObject): boolean => canHave(claim, volume, false);
  // Each claim that gets bound wakes the scheduler, so those that still wait must not search all volumes again.
  const reserved = yield* findSliced(storage.reserved.get(inNamespace(claim)) ?? [], isSuitable);
  if (reserved !== undefined) return [reserved];
  const suitable = yield* filterSliced(storage.volumes.values(), isSuitable);
  yield 300 * suitable.length;
  return suitable.sort((a, b) => compareQuantities(capacityOf(a), capacityOf(b)));
}

function* whyNotProvisioned(storage: Storage, claim: KubeObject, { labels }: Node): Sliced<string | undefined> {
  const { provisioner, allowedTopologies } = storage.classes.get(classOf(claim))!;
  const topologies = objects(allowedTopologies);
  yield JSON.stringify(topologies).length;
  const isAllowed = ({ matchLabelExpressions }: JsonObject): boolean =>
    objects(matchLabelExpressions).every(({ key, values }) => texts(values).includes(labels[text(key)]!));
  if (provisioner === 'kubernetes.io/no-provisioner' || (topologies.length > 0 && !topologies.some(isAllowed)))
    return NO_VOLUME;
  const hasRoom = ({ nodeTopology, maximumVolumeSize, capacity }: JsonObject): boolean =>
    matchesLabelSelector(nodeTopology, labels) &&
    compareQuantities(quantity(maximumVolumeSize ?? capacity), requestOf(claim)) >= 0;
  const capacities = storage.capacities.get(classOf(claim));
  const isFull = capacities !== undefined && !(yield* findSliced(capacities, hasRoom, 50));
  return isFull ? 'node(s) did not have enough free storage' : undefined;
}

/** An unbound claim and the existing volume that it gets. Without one, a volume is provisioned. */
export interface Assignment {
  claim: KubeObject;
  volume: KubeObject | undefined;
}

/** For a pod without a {@link claimObstacle}: what its unbound claims get on a node. */
export function* volumeAssigner(
  storage: Storage,
  shape: Shape,
): Sliced<(node: Node) => Sliced<Assignment[] | Rejection>> {
  const claims = claimsOf(storage, shape);
  const bound = claims.filter(isBound).map((claim) => volumeOf(storage, claim)!);
  const bySize = claims
    .filter((claim) => !isBound(claim))
    .sort((a, b) => compareQuantities(requestOf(a), requestOf(b)));
  const unbound: { claim: KubeObject; selected: string | undefined; candidates: KubeObject[] }[] = [];
  for (const claim of bySize) {
    yield 300;
    const selected = claim.metadata.annotations?.[SELECTED_NODE];
    unbound.push({ claim, selected, candidates: selected === undefined ? yield* candidatesFor(storage, claim) : [] });
  }
  return function* (node) {
    const taken = new Set<KubeObject | undefined>();
    const assignments: Assignment[] = [];
    let fault: string | undefined;
    for (const { claim, selected, candidates } of unbound) {
      const volume = yield* findSliced(candidates, (one) => !taken.has(one) && reaches(one, node));
      taken.add(volume);
      if (selected !== undefined && selected !== node.name) fault = NO_VOLUME;
      else if (volume === undefined) fault ??= yield* whyNotProvisioned(storage, claim, node);
      assignments.push({ claim, volume });
    }
    const reasons = fault === undefined ? [] : [fault];
    if (yield* findSliced(bound, (one) => !reaches(one, node)))
      reasons.push("node(s) didn't match PersistentVolume's node affinity");
    return reasons.length > 0 ? unresolvable(...reasons) : assignments;
  };
}

export interface Reservation {
  resource: 'persistentvolumes' | 'persistentvolumeclaims';
  object: KubeObject;
  patch: JsonObject & { metadata: JsonObject };
}

/** Records an assignment in `storage`, and returns the write that tells the volume binder, unless it was made before. */
export function reserve(storage: Storage, { claim, volume }: Assignment, node: Node): Reservation[] {
  const { annotations } = claim.metadata;
  if (volume === undefined) {
    if (annotations?.[SELECTED_NODE] !== undefined) return [];
    const metadata = { annotations: { [SELECTED_NODE]: node.name } };
    storage.claims.set(inNamespace(claim), {
      ...claim,
      metadata: { ...claim.metadata, annotations: { ...annotations, ...metadata.annotations } },
    });
    return [{ resource: 'persistentvolumeclaims', object: claim, patch: { metadata } }];
  }
  if (isReservedFor(volume, claim)) return [];
  const claimRef = claimReference(claim);
  addVolume(storage, { ...volume, spec: { ...mapOf(volume.spec), claimRef } });
  const metadata = { annotations: { [BOUND_BY_CONTROLLER]: 'yes' } };
  return [{ resource: 'persistentvolumes', object: volume, patch: { metadata, spec: { claimRef } } }];
}
