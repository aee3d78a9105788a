/** Wakes the volume binder, the expander and the provisioner of simulated volumes. */

import { at, quantity, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { compareQuantities } from '../../../machinery/api/quantity.ts';
import { isSimulated } from '../../../machinery/meta/simulation.ts';
import { PROVISIONED_BY, SELECTED_NODE, STORAGE_PROVISIONER } from '../../../machinery/meta/volumes.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import { controllerUser } from '../../authn/loopback.ts';
import { became, edited, groupKindOf, inNamespace, isNew, nameOf, type Triggered } from '../change.ts';
import { isDeleting, phaseOf } from '../controlled.ts';
import { problemLines, WARNINGS } from '../pod-warnings.ts';
import type { Triggers, WorkloadChange } from './types.ts';

export const BINDER_ACCOUNT = 'persistent-volume-binder';
export const SIMULATED_PROVISIONER = 'gunwale.dev/simulated';
export const SIMULATED_DRIVER = 'simulated.gunwale.dev';

export const annotation = ({ metadata }: KubeObject, key: string): string | undefined => metadata.annotations?.[key];

export const volumeNameOf = (claim: KubeObject): string => text(at(claim, 'spec', 'volumeName'));

/** `NAMESPACE/NAME` of the claim that a volume is bound or reserved for. */
export function claimKeyOf(volume: KubeObject): string | undefined {
  const reference = at(volume, 'spec', 'claimRef');
  return reference ? `${text(at(reference, 'namespace'))}/${text(at(reference, 'name'))}` : undefined;
}

export const awaitsProvisioner = (claim: KubeObject): boolean =>
  annotation(claim, STORAGE_PROVISIONER) !== undefined && volumeNameOf(claim) === '' && !isDeleting(claim);

export const awaitsExpansion = (claim: KubeObject): boolean =>
  phaseOf(claim) === 'Bound' &&
  compareQuantities(
    quantity(at(claim, 'spec', 'resources', 'requests', 'storage')),
    quantity(at(claim, 'status', 'capacity', 'storage')),
  ) > 0;

export const awaitsModification = (claim: KubeObject): boolean =>
  phaseOf(claim) === 'Bound' &&
  (at(claim, 'status', 'modifyVolumeStatus') !== undefined ||
    text(at(claim, 'spec', 'volumeAttributesClassName')) !==
      text(at(claim, 'status', 'currentVolumeAttributesClassName')));

/** Whether the simulated provisioner has found that a real one would not serve the claim. */
export const isRefused = (claim: KubeObject): boolean => problemLines(claim, WARNINGS).length > 0;

/** Whether a write to a source or an attributes class may change what the simulated provisioner says of the claim. */
export const awaitsSource = (claim: KubeObject): boolean =>
  isRefused(claim) || at(claim, 'status', 'modifyVolumeStatus', 'status') === 'Pending';

/** The index term of such claims. */
export const AWAITING_CLAIM = 'awaiting-claim';

export const isSimulatedVolume = (volume: KubeObject): boolean =>
  at(volume, 'spec', 'csi', 'driver') === SIMULATED_DRIVER || isSimulated(volume);

export const isSpentSimulatedVolume = (volume: KubeObject): boolean =>
  annotation(volume, PROVISIONED_BY) === SIMULATED_PROVISIONER &&
  phaseOf(volume) === 'Released' &&
  at(volume, 'spec', 'persistentVolumeReclaimPolicy') === 'Delete' &&
  !isDeleting(volume);

/** `reserved` is about the volumes that refer to a claim's uid, `class` about the claims that wait for a class. */
export const binderWork = (kind: 'claim' | 'volume' | 'reserved' | 'class', subject: string): WorkItem =>
  controllerWork('persistentvolume-binder', `${kind}:${subject}`);

export const provisionWork = (claim: KubeObject): WorkItem =>
  controllerWork('simulated-volume', `claim:${inNamespace(claim)}`);

function editedByOthers(change: WorkloadChange): boolean {
  const paths = [['spec'], ['status', 'phase'], ['metadata', 'annotations']];
  return change.writer !== controllerUser(BINDER_ACCOUNT) && paths.some((path) => edited(change, ...path));
}

function claim(change: WorkloadChange): Triggered {
  const { object, gone, config } = change;
  const reserved = binderWork('reserved', object.metadata.uid!);
  if (gone) return [volumeNameOf(object) === '' ? reserved : binderWork('volume', volumeNameOf(object))];
  const gotNode = edited(change, 'metadata', 'annotations', SELECTED_NODE) && awaitsProvisioner(object);
  const isSimulationDue =
    gotNode ||
    became(change, awaitsProvisioner) ||
    became(change, awaitsModification) ||
    // The object may have been written since the provisioner looked for it.
    became(change, awaitsSource) ||
    edited(change, 'spec', 'volumeAttributesClassName') ||
    (isRefused(object) && edited(change, 'spec'));
  return [
    (isNew(change) || editedByOthers(change)) && binderWork('claim', inNamespace(object)),
    edited(change, 'spec', 'volumeName') && reserved,
    config.simulatedNodes > 0 && isSimulationDue && provisionWork(object),
    (became(change, awaitsExpansion) || (edited(change, 'spec', 'resources') && awaitsExpansion(object))) &&
      controllerWork('persistentvolume-expander', inNamespace(object)),
  ];
}

function volume(change: WorkloadChange): Triggered {
  const { object, old = object, gone } = change;
  const rebound = edited(change, 'spec', 'claimRef');
  const formerClaim = gone || rebound ? claimKeyOf(old) : undefined;
  const isDue = isNew(change) || rebound || editedByOthers(change) || edited(change, 'metadata', 'labels');
  return [
    isDue && binderWork('volume', nameOf(object)),
    formerClaim !== undefined && binderWork('claim', formerClaim),
    became(change, isSpentSimulatedVolume) && controllerWork('simulated-volume', `volume:${nameOf(object)}`),
  ];
}

/** A real node or driver keeps claims from being simulated. */
function simulationAllowed(change: WorkloadChange): Triggered {
  const { object, old, gone, config } = change;
  const allows = gone ? !isSimulated(object) : old !== undefined && became(change, isSimulated);
  return [config.simulatedNodes > 0 && allows && controllerWork('simulated-volume', 'claims')];
}

function storageClass(change: WorkloadChange): Triggered {
  const { object, old, config } = change;
  return [
    (old === undefined || edited(change, 'metadata', 'annotations')) && binderWork('class', nameOf(object)),
    config.simulatedNodes > 0 &&
      (isNew(change) || became(change, isSimulated)) &&
      controllerWork('simulated-volume', 'claims'),
  ];
}

const SOURCE_KINDS = ['storage.k8s.io/VolumeAttributesClass', 'snapshot.storage.k8s.io/VolumeSnapshot'];

/** For the claims that wait for this object. It is not among the triggers, whose kinds are read in full after a change of settings. */
export function claimSource(change: WorkloadChange): Triggered {
  if (change.config.simulatedNodes === 0 || change.now === undefined) return [];
  const kind = groupKindOf(change.object);
  const isOffered = kind === '/PersistentVolume' && claimKeyOf(change.object) === undefined && !change.gone;
  const hasArrived =
    kind === '/PersistentVolumeClaim'
      ? became(change, (one) => phaseOf(one) === 'Bound')
      : isOffered || (SOURCE_KINDS.includes(kind) && isNew(change));
  return [hasArrived && { ...controllerWork('simulated-volume', 'awaiting'), ifTerm: AWAITING_CLAIM }];
}

export const volumeTriggers: Triggers = {
  '/Node': simulationAllowed,
  '/PersistentVolumeClaim': claim,
  '/PersistentVolume': volume,
  'storage.k8s.io/CSIDriver': simulationAllowed,
  'storage.k8s.io/StorageClass': storageClass,
};
