/**
 * Moves a copy of a cluster from its source's nodes to simulated ones. The source's kubelets never report to the copy, so
 * its pods on those nodes would neither start nor stop.
 */
import { at, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import { isSimulated, SIMULATED_LABEL, simulatedIndex } from '../../../machinery/meta/simulation.ts';
import { nameOf } from '../../resources/change.ts';
import { isDeleting, isTerminal, nodeNameOf } from '../../resources/controlled.ts';
import { controllerOf } from '../../resources/workload-triggers/types.ts';
import { PROVISIONED_BY, SELECTED_NODE, SIMULATED_PROVISIONER } from '../../resources/workload-triggers/volumes.ts';
import { builtinAt, type Entry, encodeEntry } from './entries.ts';

/** Whether this names a node that the copy does not have. */
type IsGone = (node: JsonValue | undefined) => boolean;
/** Returns the object itself to keep it unchanged, and undefined to leave it out. */
type Rule = (object: KubeObject, isGone: IsGone) => KubeObject | undefined;

/** A larger object must not grow, because a restore has already checked its size. */
const SMALL_BYTES = 64 << 10;
const TOPOLOGY_LABELS: readonly string[] = ['topology.kubernetes.io', 'failure-domain.beta.kubernetes.io'].flatMap(
  (prefix) => [`${prefix}/zone`, `${prefix}/region`],
);
/** Of the source's provisioner and attacher, which would never remove them. */
const STORAGE_FINALIZER = /^external-(attacher|provisioner)[./]/;
/** All but the volume's source and its node affinity. */
const VOLUME_FIELDS: readonly string[] = [
  'accessModes',
  'capacity',
  'claimRef',
  'mountOptions',
  'persistentVolumeReclaimPolicy',
  'storageClassName',
  'volumeAttributesClassName',
  'volumeMode',
];

const without = <T>(map: Record<string, T> | undefined, ...keys: readonly string[]): Record<string, T> =>
  Object.fromEntries(Object.entries(map ?? {}).filter(([key]) => !keys.includes(key)));

/** Other pods are scheduled again under their names: a bare pod has no controller, and an operator does not run. */
function pod(object: KubeObject, isGone: IsGone): KubeObject | undefined {
  const node = nodeNameOf(object);
  if (node !== '' && !isGone(node)) return object;
  if (['DaemonSet', 'Node'].includes(controllerOf(object)?.kind ?? '')) return undefined;
  if (node === '') return object;
  if (isDeleting(object) || object.metadata.annotations?.['kubernetes.io/config.mirror'] !== undefined)
    return undefined;
  if (isTerminal(object)) return object;
  const qosClass = at(object, 'status', 'qosClass');
  const status = { phase: 'Pending', ...(qosClass !== undefined && { qosClass }) };
  return { ...object, spec: without(mapOf(object.spec), 'nodeName'), status };
}

/** A static volume keeps its source, which is immutable and may be part of a chart. */
function volume(object: KubeObject): KubeObject {
  if (isSimulated(object)) return object;
  const { annotations, finalizers = [] } = object.metadata;
  const labels = without(object.metadata.labels, ...TOPOLOGY_LABELS);
  const metadata = { ...object.metadata, labels, finalizers: finalizers.filter((one) => !STORAGE_FINALIZER.test(one)) };
  const spec = without(mapOf(object.spec), 'nodeAffinity');
  if (annotations?.[PROVISIONED_BY] === undefined) return { ...object, metadata, spec };
  return {
    ...object,
    metadata: {
      ...metadata,
      labels: { ...labels, [SIMULATED_LABEL]: 'true' },
      annotations: { ...annotations, [PROVISIONED_BY]: SIMULATED_PROVISIONER },
    },
    spec: {
      ...Object.fromEntries(Object.entries(spec).filter(([field]) => VOLUME_FIELDS.includes(field))),
      csi: { driver: 'simulated.gunwale.dev', volumeHandle: nameOf(object) },
    },
  };
}

/** The label lets simulated volumes stand in for the driver's. */
const driver: Rule = (object) => ({
  ...object,
  metadata: { ...object.metadata, labels: { ...object.metadata.labels, [SIMULATED_LABEL]: 'true' } },
  spec: { ...mapOf(object.spec), storageCapacity: false },
});

function claim(object: KubeObject, isGone: IsGone): KubeObject {
  const { metadata } = object;
  if (!isGone(metadata.annotations?.[SELECTED_NODE])) return object;
  return { ...object, metadata: { ...metadata, annotations: without(metadata.annotations, SELECTED_NODE) } };
}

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

const RULES: ReadonlyMap<string, Rule> = new Map(
  Object.entries<Rule>({
    Node: (object, isGone) => (isSimulated(object) && !isGone(nameOf(object)) ? object : undefined),
    CSINode: (object, isGone) => (isGone(nameOf(object)) ? undefined : object),
    Lease: (object, isGone) =>
      object.metadata.namespace === 'kube-node-lease' && isGone(nameOf(object)) ? undefined : object,
    VolumeAttachment: unlessOnGoneNode,
    ResourceSlice: unlessOnGoneNode,
    Pod: pod,
    PersistentVolume: volume,
    PersistentVolumeClaim: claim,
    StorageClass: (object) =>
      object.allowedTopologies ? (without(object, 'allowedTopologies') as KubeObject) : object,
    CSIDriver: driver,
    Endpoints: endpoints,
    EndpointSlice: endpointSlice,
  }),
);

/** Surplus simulated nodes go too: they would be deleted with the pods that had just moved to them. */
export async function* withoutRealNodes(
  entries: AsyncIterable<Entry> | Iterable<Entry>,
  simulatedNodes: number,
): AsyncGenerator<Entry, void> {
  const isGone: IsGone = (node) => text(node) !== '' && (simulatedIndex(text(node)) ?? Infinity) >= simulatedNodes;
  for await (const entry of entries) {
    const resource = builtinAt(entry.key);
    const rule = RULES.get(resource?.kind ?? '');
    const object = rule === undefined ? entry.object : rule(entry.object, isGone);
    if (object === undefined) continue;
    const moved = object === entry.object ? entry : encodeEntry(resource!, object);
    yield moved.value.length <= Math.max(entry.value.length, SMALL_BYTES) ? moved : entry;
  }
}
