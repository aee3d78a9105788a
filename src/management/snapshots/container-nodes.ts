/**
 * Moves a copy from its source's nodes to container nodes of its own. Its pods are scheduled again, and its provisioned
 * volumes start empty, so that it cannot delete a disk of the source. Static volumes keep their sources.
 */

import { nameOf } from '../../apiserver/resources/change.ts';
import { isSimulatedVolume } from '../../apiserver/resources/workload-triggers/volumes.ts';
import { mapOf, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import {
  affinityTo,
  containerNodeName,
  containerNodeNumber,
  isContainerNode,
  LOCAL_PROVISIONER,
  localSource,
  nodeOfVolume,
} from '../../machinery/meta/container-nodes.ts';
import { SIMULATED_LABEL } from '../../machinery/meta/simulation.ts';
import { PROVISIONED_BY } from '../../machinery/meta/volumes.ts';
import type { Entry } from './entries.ts';
import {
  applyRules,
  PLACEMENT_RULES,
  type Rule,
  STORAGE_FINALIZER,
  TOPOLOGY_LABELS,
  VOLUME_FIELDS,
  without,
} from './real-nodes.ts';

const STATIC_PROVISIONER = 'kubernetes.io/no-provisioner';

/** Volumes that shared a node still do, because one pod may need them all. */
function volume(object: KubeObject, nodes: number): KubeObject {
  const node = containerNodeName((((containerNodeNumber(nodeOfVolume(object)) ?? 1) - 1) % nodes) + 1);
  const { labels, annotations, finalizers = [] } = object.metadata;
  const metadata = {
    ...object.metadata,
    labels: without(labels, SIMULATED_LABEL, ...TOPOLOGY_LABELS),
    finalizers: finalizers.filter((one) => !STORAGE_FINALIZER.test(one)),
  };
  const spec = without(mapOf(object.spec), 'nodeAffinity');
  if (annotations?.[PROVISIONED_BY] === undefined && !isSimulatedVolume(object))
    return {
      ...object,
      metadata,
      spec: { ...spec, ...(spec.local !== undefined && { nodeAffinity: affinityTo(node) }) },
    };
  const kept = Object.entries(spec).filter(([field]) => VOLUME_FIELDS.includes(field) && field !== 'mountOptions');
  return {
    ...object,
    metadata: { ...metadata, annotations: { ...annotations, [PROVISIONED_BY]: LOCAL_PROVISIONER } },
    spec: { ...Object.fromEntries(kept), ...localSource(nameOf(object), node) },
  };
}

function storageClass(object: KubeObject): KubeObject {
  if (object.provisioner === STATIC_PROVISIONER) return object;
  return {
    ...without(object, 'allowedTopologies', 'allowVolumeExpansion', 'mountOptions', 'parameters'),
    metadata: { ...object.metadata, labels: without(object.metadata.labels, SIMULATED_LABEL) },
    provisioner: LOCAL_PROVISIONER,
    volumeBindingMode: 'WaitForFirstConsumer',
  };
}

export function forContainerNodes(
  entries: AsyncIterable<Entry> | Iterable<Entry>,
  nodes: number,
): AsyncIterable<Entry> {
  const rules = new Map<string, Rule>([
    ...PLACEMENT_RULES,
    ['PersistentVolume', (object) => volume(object, nodes)],
    ['StorageClass', storageClass],
  ]);
  return applyRules(entries, rules, (node) => text(node) !== '');
}

/** No host would start or remove the container nodes beyond a cluster's own number. */
export function withoutSurplusNodes(entries: AsyncIterable<Entry>, nodes = 0): AsyncIterable<Entry> {
  const node: Rule = (object) =>
    isContainerNode(object) && (containerNodeNumber(nameOf(object)) ?? 0) > nodes ? undefined : object;
  return applyRules(entries, new Map([['Node', node]]), () => false);
}
