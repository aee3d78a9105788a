/**
 * Moves a clone from its source's real nodes to simulated ones. The source's kubelets never report to the clone, so
 * its pods on those nodes would neither start nor stop.
 */

import { allocatedNode } from '../../apiserver/admission/device-access.ts';
import { MAX_SIMULATED_NODES } from '../../apiserver/config/fields/workloads.ts';
import { nameOf } from '../../apiserver/resources/change.ts';
import { controllerOf, isDeleting, isTerminal, nodeNameOf, targetOf } from '../../apiserver/resources/controlled.ts';
import { SIMULATED_DRIVER, SIMULATED_PROVISIONER } from '../../apiserver/resources/workload-triggers/volumes.ts';
import { at, mapOf, objects, text } from '../../machinery/api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../machinery/api/object.ts';
import { generatedIndex, isSimulated, SIMULATED_LABEL, simulatedIndex } from '../../machinery/meta/simulation.ts';
import { PROVISIONED_BY, SELECTED_NODE } from '../../machinery/meta/volumes.ts';
import { builtinAt, type Entry, encodeEntry } from './entries.ts';

/** Whether this names a node that the copy does not have. */
export type IsGone = (node: JsonValue | undefined) => boolean;
/** Returns the object itself to keep it unchanged, and undefined to leave it out. */
export type Rule = (object: KubeObject, isGone: IsGone) => KubeObject | undefined;

/** A larger object must not grow, because a restore has already checked its size. */
const SMALL_BYTES = 64 << 10;
const MAX_NAME = 253;
export const TOPOLOGY_LABELS: readonly string[] = [
  'topology.kubernetes.io',
  'failure-domain.beta.kubernetes.io',
].flatMap((prefix) => [`${prefix}/zone`, `${prefix}/region`]);
/** Of the source's provisioner and attacher, which would never remove them. */
export const STORAGE_FINALIZER = /^external-(attacher|provisioner)[./]|^kubernetes\.io\/pv-controller$/;
/** All but the volume's source and its node affinity. */
export const VOLUME_FIELDS: readonly string[] = [
  'accessModes',
  'capacity',
  'claimRef',
  'mountOptions',
  'persistentVolumeReclaimPolicy',
  'storageClassName',
  'volumeAttributesClassName',
  'volumeMode',
];

export const without = <T>(map: Record<string, T> | undefined, ...keys: readonly string[]): Record<string, T> =>
  Object.fromEntries(Object.entries(map ?? {}).filter(([key]) => !keys.includes(key)));

/** Other pods are scheduled again under their names: a bare pod has no controller, and an operator does not run. */
function pod(object: KubeObject, isGone: IsGone): KubeObject | undefined {
  const node = nodeNameOf(object);
  if (!isGone(targetOf(object))) return object;
  if (['DaemonSet', 'Node'].includes(controllerOf(object)?.kind ?? '')) return undefined;
  if (node === '') return object;
  if (isDeleting(object) || object.metadata.annotations?.['kubernetes.io/config.mirror'] !== undefined)
    return undefined;
  if (isTerminal(object)) return object;
  const qosClass = at(object, 'status', 'qosClass');
  const status = { phase: 'Pending', ...(qosClass !== undefined && { qosClass }) };
  return { ...object, spec: without(mapOf(object.spec), 'nodeName'), status };
}

/** Hands a volume over from the source's provisioner and attacher to the simulated ones. */
export function withSimulatedProvisioner(volume: KubeObject): KubeObject {
  const { labels, annotations, finalizers } = volume.metadata;
  const metadata = {
    ...volume.metadata,
    ...(finalizers && { finalizers: finalizers.filter((one) => !STORAGE_FINALIZER.test(one)) }),
    ...(annotations?.[PROVISIONED_BY] !== undefined && {
      labels: { ...labels, [SIMULATED_LABEL]: 'true' },
      annotations: { ...annotations, [PROVISIONED_BY]: SIMULATED_PROVISIONER },
    }),
  };
  return { ...volume, metadata };
}

/** A local volume must have an affinity. */
const ANY_SIMULATED_NODE = {
  required: { nodeSelectorTerms: [{ matchExpressions: [{ key: SIMULATED_LABEL, operator: 'Exists' }] }] },
};

/** A static volume keeps its source, which is immutable and may be part of a chart. */
function volume(object: KubeObject): KubeObject {
  if (isSimulated(object)) return object;
  const adopted = withSimulatedProvisioner(object);
  const metadata = { ...adopted.metadata, labels: without(adopted.metadata.labels, ...TOPOLOGY_LABELS) };
  const spec = without(mapOf(object.spec), 'nodeAffinity');
  if (!isSimulated(adopted))
    return {
      ...object,
      metadata,
      spec: { ...spec, ...(spec.local !== undefined && { nodeAffinity: ANY_SIMULATED_NODE }) },
    };
  const kept = Object.entries(spec).filter(([field]) => VOLUME_FIELDS.includes(field));
  return {
    ...object,
    metadata,
    spec: { ...Object.fromEntries(kept), csi: { driver: SIMULATED_DRIVER, volumeHandle: nameOf(object) } },
  };
}

/** The label lets simulated volumes stand in for the driver's. */
export const withSimulatedDriver = (object: KubeObject): KubeObject => ({
  ...object,
  metadata: { ...object.metadata, labels: { ...object.metadata.labels, [SIMULATED_LABEL]: 'true' } },
  spec: { ...mapOf(object.spec), storageCapacity: false },
});

function claim(object: KubeObject, isGone: IsGone): KubeObject {
  const { metadata } = object;
  if (!isGone(metadata.annotations?.[SELECTED_NODE])) return object;
  return { ...object, metadata: { ...metadata, annotations: without(metadata.annotations, SELECTED_NODE) } };
}

/** The devices go with their node. */
const resourceClaim: Rule = (object, isGone) =>
  isGone(allocatedNode(mapOf(object.status))) ? { ...object, status: {} } : object;

/** Until these are gone a webhook counts as real, and could reject the very write that removes them. */
const withoutMoved = (endpoints: JsonValue | undefined, isGone: IsGone): JsonObject[] =>
  objects(endpoints).filter((one) => !isGone(one.nodeName) || at(one, 'targetRef', 'kind') !== 'Pod');

function endpoints(object: KubeObject, isGone: IsGone): KubeObject {
  const before = objects(object.subsets);
  const all = before.flatMap((one) => [...objects(one.addresses), ...objects(one.notReadyAddresses)]);
  if (withoutMoved(all, isGone).length === all.length) return object;
  const subsets = before
    .map((one) => ({
      ...one,
      addresses: withoutMoved(one.addresses, isGone),
      notReadyAddresses: withoutMoved(one.notReadyAddresses, isGone),
    }))
    .filter(({ addresses, notReadyAddresses }) => addresses.length + notReadyAddresses.length > 0);
  return { ...object, subsets };
}

function endpointSlice(object: KubeObject, isGone: IsGone): KubeObject {
  const endpoints = withoutMoved(object.endpoints, isGone);
  return endpoints.length === objects(object.endpoints).length ? object : { ...object, endpoints };
}

const unlessOnGoneNode: Rule = (object, isGone) => (isGone(at(object, 'spec', 'nodeName')) ? undefined : object);

const unlessGone: Rule = (object, isGone) => (isGone(nameOf(object)) ? undefined : object);

/** By built-in kind: what the loss of some nodes does to an object. */
export const PLACEMENT_RULES: ReadonlyMap<string, Rule> = new Map(
  Object.entries<Rule>({
    Node: unlessGone,
    CSINode: unlessGone,
    Lease: (object, isGone) => (object.metadata.namespace === 'kube-node-lease' ? unlessGone(object, isGone) : object),
    VolumeAttachment: unlessOnGoneNode,
    ResourceSlice: unlessOnGoneNode,
    ResourceClaim: resourceClaim,
    Pod: pod,
    PersistentVolumeClaim: claim,
    Endpoints: endpoints,
    EndpointSlice: endpointSlice,
  }),
);

/** Storage must not tie pods to the nodes that are gone. */
const RULES: ReadonlyMap<string, Rule> = new Map([
  ...PLACEMENT_RULES,
  ...Object.entries<Rule>({
    Node: (object, isGone) => (isSimulated(object) ? unlessGone(object, isGone) : undefined),
    PersistentVolume: volume,
    StorageClass: (object) =>
      object.allowedTopologies ? (without(object, 'allowedTopologies') as KubeObject) : object,
    CSIDriver: withSimulatedDriver,
  }),
]);

/** Which of the source's nodes a clone keeps. Plain data, so that another request can continue. */
export interface NodeCensus {
  kept: string[];
  hasOthers: boolean;
}

export const emptyCensus = (): NodeCensus => ({ kept: [], hasOthers: false });

/** Surplus generated nodes go too: they would be deleted with the pods that had just moved to them. */
export function countNode(census: NodeCensus, node: KubeObject, simulatedNodes: number): void {
  const isKept = isSimulated(node) && (generatedIndex(node) ?? -1) < simulatedNodes && nameOf(node).length <= MAX_NAME;
  if (isKept && census.kept.length < MAX_SIMULATED_NODES) census.kept.push(nameOf(node));
  else census.hasOthers = true;
}

export async function* withoutRealNodes(
  entries: AsyncIterable<Entry> | Iterable<Entry>,
  simulatedNodes: number,
  census: NodeCensus = emptyCensus(),
): AsyncGenerator<Entry, void> {
  const kept = new Set(census.kept);
  if (kept.size > 0 && !census.hasOthers) return yield* entries;
  const isGone: IsGone = (node) =>
    text(node) !== '' && !kept.has(text(node)) && (simulatedIndex(text(node)) ?? Infinity) >= simulatedNodes;
  yield* applyRules(entries, RULES, isGone);
}

export async function* applyRules(
  entries: AsyncIterable<Entry> | Iterable<Entry>,
  rules: ReadonlyMap<string, Rule>,
  isGone: IsGone,
): AsyncGenerator<Entry, void> {
  for await (const entry of entries) {
    const resource = builtinAt(entry.key);
    const rule = rules.get(resource?.kind ?? '');
    const object = rule === undefined ? entry.object : rule(entry.object, isGone);
    if (object === undefined) continue;
    const moved = object === entry.object ? entry : encodeEntry(resource!, object);
    yield moved.value.length <= Math.max(entry.value.length, SMALL_BYTES) ? moved : entry;
  }
}
