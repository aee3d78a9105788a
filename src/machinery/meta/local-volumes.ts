/** The volumes that a container node creates and deletes. Its provisioner follows these rules, and the server enforces them. */
import { at, mapOf } from '../api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../api/object.ts';
import { containerNodeName, LOCAL_PROVISIONER, localSource, nodeOfVolume } from './container-nodes.ts';
import { PROVISIONED_BY, SELECTED_NODE, STORAGE_PROVISIONER } from './volumes.ts';

export const volumeNameOf = (claim: KubeObject): string => `pvc-${claim.metadata.uid}`;

/** A class that binds at once names no node. */
export function awaitsNode(claim: KubeObject, node: string): boolean {
  const { annotations = {}, deletionTimestamp } = claim.metadata;
  return (
    annotations[STORAGE_PROVISIONER] === LOCAL_PROVISIONER &&
    (annotations[SELECTED_NODE] ?? containerNodeName(1)) === node &&
    !at(claim, 'spec', 'volumeName') &&
    deletionTimestamp === undefined
  );
}

/** What a folder cannot give to this claim. */
export function unsupported(claim: KubeObject): string | undefined {
  const { volumeMode, selector, dataSource, dataSourceRef } = mapOf(claim.spec);
  if (volumeMode === 'Block') return 'it has no block devices';
  if (selector !== undefined) return 'it does not support a selector';
  return (dataSource ?? dataSourceRef) === undefined ? undefined : 'it cannot fill a volume from a data source';
}

const referenceTo = ({ metadata: { namespace, name, uid } }: KubeObject): JsonObject => ({
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  namespace,
  name,
  uid,
});

/** Nodes of the previous release create their volumes with its copy of this function, which the server must accept. */
export function volumeFor(claim: KubeObject, node: string, reclaimPolicy: JsonValue | undefined): KubeObject {
  const { accessModes, storageClassName, resources } = mapOf(claim.spec);
  const name = volumeNameOf(claim);
  const spec = {
    accessModes,
    storageClassName,
    capacity: { storage: at(resources, 'requests', 'storage') },
    claimRef: referenceTo(claim),
    persistentVolumeReclaimPolicy: reclaimPolicy,
    ...localSource(name, node),
  };
  return { metadata: { name, annotations: { [PROVISIONED_BY]: LOCAL_PROVISIONER } }, spec };
}

export const isProvisionedOn = (volume: KubeObject, node: string): boolean =>
  volume.metadata.annotations?.[PROVISIONED_BY] === LOCAL_PROVISIONER && nodeOfVolume(volume) === node;

export const isReclaimable = (volume: KubeObject): boolean =>
  at(volume, 'status', 'phase') === 'Released' && at(volume, 'spec', 'persistentVolumeReclaimPolicy') === 'Delete';
