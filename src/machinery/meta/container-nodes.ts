/** The nodes of `spec.nodes`, each of which is one container on a node host. */
import { at, objects, texts } from '../api/fields.ts';
import type { JsonObject, KubeObject } from '../api/object.ts';

export const MAX_CONTAINER_NODES = 32;
export const CONTAINER_NODE_LABEL = 'gunwale.dev/container-node';
/** Of their credentials. It has the rights of kube-proxy, CoreDNS and the volume provisioner. */
export const CONTAINER_NODE_GROUP = 'gunwale:container-nodes';
export const LOCAL_PROVISIONER = 'gunwale.dev/local-path';
/** Each volume is a folder below this one, on its node. */
export const VOLUME_FOLDER = '/var/lib/gunwale-volumes';

/** `number` starts at 1. */
export const containerNodeName = (number: number): string => `gunwale-${number}`;

/** Undefined for the name of another node. */
export function containerNodeNumber(name: string): number | undefined {
  const digits = /^gunwale-([1-9]\d?)$/.exec(name)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

export const isContainerNodeUser = ({ groups }: { groups: readonly string[] }): boolean =>
  groups.includes(CONTAINER_NODE_GROUP);

export const isContainerNode = ({ metadata }: KubeObject): boolean =>
  metadata.labels?.[CONTAINER_NODE_LABEL] === 'true';

export const affinityTo = (node: string): JsonObject => ({
  required: {
    nodeSelectorTerms: [{ matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [node] }] }],
  },
});

/** The fields of a PersistentVolume's spec that place it on a node. */
export const localSource = (volume: string, node: string): JsonObject => ({
  local: { path: `${VOLUME_FOLDER}/${volume}` },
  nodeAffinity: affinityTo(node),
});

/** The first node that a volume's affinity names, or the empty string. */
export function nodeOfVolume(volume: KubeObject): string {
  const [term] = objects(at(volume, 'spec', 'nodeAffinity', 'required', 'nodeSelectorTerms'));
  return texts(objects(term?.matchExpressions)[0]?.values)[0] ?? '';
}
