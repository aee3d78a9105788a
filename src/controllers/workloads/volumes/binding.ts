/** The states that the binder gives to claims and volumes. */

import { nameOf } from '../../../apiserver/resources/change.ts';
import { claimUidOf, phaseOf } from '../../../apiserver/resources/controlled.ts';
import { annotation, claimKeyOf, volumeNameOf } from '../../../apiserver/resources/workload-triggers/volumes.ts';
import { at, mapOf, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { PROVISIONED_BY, STORAGE_PROVISIONER } from '../../../machinery/meta/volumes.ts';

const BIND_COMPLETED = 'pv.kubernetes.io/bind-completed';
export const BOUND_BY_CONTROLLER = 'pv.kubernetes.io/bound-by-controller';
const MIGRATED_TO = 'pv.kubernetes.io/migrated-to';
const PRE_RESIZE_CAPACITY = 'volume.alpha.kubernetes.io/pre-resize-capacity';

/** The CSI drivers that serve the former in-tree plugins. */
const MIGRATED: ReadonlyMap<string, string> = new Map([
  ['kubernetes.io/aws-ebs', 'ebs.csi.aws.com'],
  ['kubernetes.io/azure-disk', 'disk.csi.azure.com'],
  ['kubernetes.io/azure-file', 'file.csi.azure.com'],
  ['kubernetes.io/cinder', 'cinder.csi.openstack.org'],
  ['kubernetes.io/gce-pd', 'pd.csi.storage.gke.io'],
  ['kubernetes.io/portworx-volume', 'pxd.portworx.com'],
  ['kubernetes.io/vsphere-volume', 'csi.vsphere.vmware.com'],
]);

/** Undefined for an in-tree plugin that no driver replaces. */
export const externalProvisioner = (name: string): string | undefined =>
  name.startsWith('kubernetes.io/') ? MIGRATED.get(name) : name;

export const wasBound = (claim: KubeObject): boolean => annotation(claim, BIND_COMPLETED) !== undefined;
export const reclaimPolicyOf = (volume: KubeObject): string =>
  text(at(volume, 'spec', 'persistentVolumeReclaimPolicy'));

/** A copy with these fields of the spec and these annotations. Undefined removes one. */
export function amended(
  object: KubeObject,
  spec: JsonObject,
  changes: Record<string, string | undefined> = {},
): KubeObject {
  const entries = Object.entries({ ...object.metadata.annotations, ...changes });
  const annotations = Object.fromEntries(entries.filter((entry): entry is [string, string] => entry[1] !== undefined));
  const { annotations: _, ...metadata } = object.metadata;
  return {
    ...object,
    metadata: Object.keys(annotations).length > 0 ? { ...metadata, annotations } : metadata,
    spec: { ...mapOf(object.spec), ...spec },
  };
}

export function claimReference({ metadata: { namespace, name, uid, resourceVersion } }: KubeObject): JsonObject {
  return { apiVersion: 'v1', kind: 'PersistentVolumeClaim', namespace, name, uid, resourceVersion };
}

export function reserved(volume: KubeObject, claim: KubeObject): KubeObject {
  if (claimUidOf(volume) === claim.metadata.uid) return volume;
  const marks = claimKeyOf(volume) === undefined ? { [BOUND_BY_CONTROLLER]: 'yes' } : {};
  return amended(volume, { claimRef: claimReference(claim) }, marks);
}

/** A reservation by a user stays, without the uid. */
export function unreserved(volume: KubeObject): KubeObject {
  const isOurs = annotation(volume, BOUND_BY_CONTROLLER) !== undefined;
  const claimRef = isOurs ? undefined : { ...mapOf(at(volume, 'spec', 'claimRef')), uid: undefined };
  return amended(volume, { claimRef }, { [BOUND_BY_CONTROLLER]: undefined });
}

export function boundTo(claim: KubeObject, volume: KubeObject): KubeObject {
  const marks = volumeNameOf(claim) === '' ? { [BOUND_BY_CONTROLLER]: 'yes' } : {};
  const completed = annotation(claim, BIND_COMPLETED) ?? 'yes';
  return amended(claim, { volumeName: nameOf(volume) }, { ...marks, [BIND_COMPLETED]: completed });
}

/** With the annotations that an external provisioner waits for. */
export function forProvisioner(claim: KubeObject, provisioner: string): KubeObject {
  return amended(
    claim,
    {},
    { [STORAGE_PROVISIONER]: provisioner, 'volume.beta.kubernetes.io/storage-provisioner': provisioner },
  );
}

/** Hands a volume of a former in-tree plugin to its CSI driver. */
export function withMigration(volume: KubeObject): KubeObject {
  const driver = MIGRATED.get(annotation(volume, PROVISIONED_BY) ?? '');
  return driver === undefined ? volume : amended(volume, {}, { [MIGRATED_TO]: driver });
}

export function unboundStatus(claim: KubeObject, phase: 'Pending' | 'Lost'): JsonObject {
  const { accessModes: _, capacity: __, currentVolumeAttributesClassName: ___, ...status } = mapOf(claim.status);
  return { ...status, phase };
}

/** Once a claim is bound, its capacity and attributes class belong to the resizer. */
export function boundStatus(claim: KubeObject, volume: KubeObject): JsonObject {
  const { accessModes, capacity, volumeAttributesClassName } = mapOf(volume.spec);
  const storage = annotation(volume, PRE_RESIZE_CAPACITY);
  return {
    ...mapOf(claim.status),
    phase: 'Bound',
    accessModes,
    ...(phaseOf(claim) !== 'Bound' && { capacity: storage ? { storage } : capacity }),
    ...(phaseOf(claim) === 'Pending' && { currentVolumeAttributesClassName: volumeAttributesClassName }),
  };
}

export type Reclaim = 'keep' | 'delete' | { reason: string; message: string };

/** What becomes of a released volume, without volume plugins. An external provisioner deletes its own. */
export function reclaimOf(volume: KubeObject): Reclaim {
  const policy = reclaimPolicyOf(volume);
  if (policy === 'Retain' || annotation(volume, MIGRATED_TO)) return 'keep';
  if (policy === 'Recycle')
    return { reason: 'VolumeFailedRecycle', message: 'No recycler plugin found for the volume!' };
  const failure = (message: string): Reclaim => ({ reason: 'VolumeFailedDelete', message });
  const provisioner = annotation(volume, PROVISIONED_BY);
  if (provisioner ? externalProvisioner(provisioner) : at(volume, 'spec', 'csi')) return 'keep';
  const path = text(at(volume, 'spec', 'hostPath', 'path'));
  if (/\/tmp\/.+/.test(path)) return 'delete';
  if (path !== '') return failure(`host_path deleter only supports /tmp/.+ but received provided ${path}`);
  return failure(
    `error getting deleter volume plugin for volume "${nameOf(volume)}": no deletable volume plugin matched`,
  );
}
