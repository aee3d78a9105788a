/** Which volume a claim can have. */
import { storageClassOf } from '../../../apiserver/admission/default-classes.ts';
import { inNamespace, nameOf } from '../../../apiserver/resources/change.ts';
import { claimUidOf, isDeleting, phaseOf } from '../../../apiserver/resources/controlled.ts';
import { claimKeyOf } from '../../../apiserver/resources/workload-triggers/volumes.ts';
import { at, quantity, size, text, texts } from '../../../machinery/api/fields.ts';
import { matchesLabelSelector } from '../../../machinery/api/label-selector.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { compareQuantities } from '../../../machinery/api/quantity.ts';
import { spend } from '../../../util/work-meter.ts';

export const capacityOf = (volume: KubeObject): string => quantity(at(volume, 'spec', 'capacity', 'storage'));
export const requestOf = (claim: KubeObject): string => quantity(at(claim, 'spec', 'resources', 'requests', 'storage'));

function modesOf({ spec }: KubeObject): Set<string> {
  const modes = texts(at(spec, 'accessModes'));
  spend(5 * modes.length);
  return new Set(modes);
}

const differIn = (field: string, volume: KubeObject, claim: KubeObject): boolean =>
  text(at(volume, 'spec', field)) !== text(at(claim, 'spec', field));

export const differInMode = (volume: KubeObject, claim: KubeObject): boolean => differIn('volumeMode', volume, claim);

export const isReservedFor = (volume: KubeObject, claim: KubeObject): boolean =>
  claimKeyOf(volume) === inNamespace(claim) && ['', claim.metadata.uid].includes(claimUidOf(volume));

export const delaysBinding = (storageClass: KubeObject | undefined): boolean =>
  storageClass?.volumeBindingMode === 'WaitForFirstConsumer';

/** Why a volume does not satisfy a claim. The class of one that is reserved for the claim does not matter. */
export function mismatchOf(volume: KubeObject, claim: KubeObject): string | undefined {
  if (isDeleting(volume)) return `the volume is marked for deletion "${nameOf(volume)}"`;
  if (compareQuantities(capacityOf(volume), requestOf(claim)) < 0) return 'requested PV is too small';
  if (!isReservedFor(volume, claim) && (storageClassOf(volume) ?? '') !== (storageClassOf(claim) ?? ''))
    return 'storageClassName does not match';
  if (differIn('volumeAttributesClassName', volume, claim)) return 'volumeAttributesClassName does not match';
  if (differInMode(volume, claim)) return 'incompatible volumeMode';
  const hasModes = modesOf(claim).isSubsetOf(modesOf(volume));
  return hasModes ? undefined : 'incompatible accessMode';
}

/** Whether a claim that names no volume can have this one. With delayed binding, the scheduler reserves it first. */
export function canHave(claim: KubeObject, volume: KubeObject, isDelayed: boolean): boolean {
  spend(100);
  if (claimKeyOf(volume) !== undefined) return isReservedFor(volume, claim) && mismatchOf(volume, claim) === undefined;
  const selector = at(claim, 'spec', 'selector') ?? {};
  return (
    !isDelayed &&
    // A new volume is about to become Available. Passing it over would provision another.
    ['Available', 'Pending'].includes(phaseOf(volume)) &&
    matchesLabelSelector(selector, volume.metadata.labels ?? {}) &&
    mismatchOf(volume, claim) === undefined
  );
}

/** Negative if `a` is the better of two volumes that a claim can have: reserved, with fewer access modes, smaller. */
export function compareVolumes(a: KubeObject, b: KubeObject): number {
  const isFree = (volume: KubeObject): number => Number(claimKeyOf(volume) === undefined);
  const modes = (volume: KubeObject): number => size(at(volume, 'spec', 'accessModes'));
  return isFree(a) - isFree(b) || modes(a) - modes(b) || compareQuantities(capacityOf(a), capacityOf(b));
}
