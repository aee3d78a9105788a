/** Makes up the cluster-scoped objects that the copied ones need, where the user may not read the real ones. */

import { randomUUID } from 'node:crypto';
import { DEFAULT_STORAGE_CLASS, storageClassOf } from '../../apiserver/admission/default-classes.ts';
import { builtinRow } from '../../apiserver/admission/lookup.ts';
import { nodeNameOf, phaseOf } from '../../apiserver/resources/controlled.ts';
import { keyOf } from '../../apiserver/resources/keys.ts';
import {
  SIMULATED_DRIVER,
  SIMULATED_PROVISIONER,
  volumeNameOf,
} from '../../apiserver/resources/workload-triggers/volumes.ts';
import { at, int, mapOf, objects, text, texts } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import type { Release } from '../../machinery/api/releases.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { add, max, type ResourceList } from '../../machinery/api/resource-lists.ts';
import { NODE_RESOURCES, SIMULATED_LABEL, simulatedName, simulatedZone } from '../../machinery/meta/simulation.ts';
import { PROVISIONED_BY } from '../../machinery/meta/volumes.ts';
import { encodeEntry } from '../../management/snapshots/entries.ts';
import { addRequests, isPlaced, NODES, PODS } from './nodes.ts';
import type { Notes } from './notes.ts';
import { inRelease } from './objects.ts';
import type { Staging } from './staging.ts';

const CLAIMS = builtinRow('v1', 'persistentvolumeclaims');
const STORAGE = 'storage.k8s.io/v1';
const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution';
const LABELS = { [SIMULATED_LABEL]: 'true' };

type StandIn = [resource: Resource, name: string, fields: JsonObject];

/** The labels that a pod's node must have had. `name` is the value of those that only tell nodes apart. */
function labelsFor({ spec }: KubeObject, name: string): { fixed: JsonObject; free: JsonObject } {
  const [term] = objects(at(spec, 'affinity', 'nodeAffinity', REQUIRED, 'nodeSelectorTerms'));
  const wanted = objects(term?.matchExpressions).filter(({ operator }) => operator === 'In' || operator === 'Exists');
  const spread = [
    at(spec, 'topologySpreadConstraints'),
    ...['podAffinity', 'podAntiAffinity'].map((kind) => at(spec, 'affinity', kind, REQUIRED)),
  ];
  const keys = spread
    .flatMap(objects)
    .map(({ topologyKey }) => text(topologyKey))
    .filter((key) => key !== 'kubernetes.io/hostname');
  return {
    fixed: {
      ...Object.fromEntries(wanted.map(({ key, values }) => [key, texts(values)[0] ?? ''])),
      ...mapOf(at(spec, 'nodeSelector')),
    },
    free: Object.fromEntries(keys.map((key) => [key, name])),
  };
}

function* nodesFor(staging: Staging, now: string): Generator<StandIn> {
  const [found, requests] = [new Map<string, { index: number; labels: JsonObject }>(), new Map<string, ResourceList>()];
  for (const pod of staging.objects(PODS).filter(isPlaced)) {
    const { index = found.size, labels = { 'topology.kubernetes.io/zone': simulatedZone(index) } } =
      found.get(nodeNameOf(pod)) ?? {};
    const { fixed, free } = labelsFor(pod, simulatedName(index));
    found.set(nodeNameOf(pod), { index, labels: { ...free, ...labels, ...fixed, ...LABELS } });
    addRequests(requests, pod);
  }
  const conditions = [
    { type: 'Ready', status: 'True', reason: 'KubeletReady', lastHeartbeatTime: now, lastTransitionTime: now },
  ];
  for (const [name, { labels }] of found) {
    const used = requests.get(name) ?? {};
    // Room for a rollout.
    yield [
      NODES,
      name,
      { metadata: { labels }, spec: {}, status: { capacity: max(NODE_RESOURCES, add(used, used)), conditions } },
    ];
  }
}

function* classesFor(pod: KubeObject): Generator<StandIn> {
  const { priorityClassName, priority, preemptionPolicy, runtimeClassName, overhead, volumes } = mapOf(pod.spec);
  yield [
    builtinRow('scheduling.k8s.io/v1', 'priorityclasses'),
    text(priorityClassName),
    { value: int(priority), preemptionPolicy },
  ];
  yield [
    builtinRow('node.k8s.io/v1', 'runtimeclasses'),
    text(runtimeClassName),
    { handler: 'simulated', overhead: overhead && { podFixed: overhead } },
  ];
  for (const { csi } of objects(volumes))
    yield [
      builtinRow(STORAGE, 'csidrivers'),
      text(at(csi, 'driver')),
      { spec: { volumeLifecycleModes: ['Persistent', 'Ephemeral'] } },
    ];
}

const storageClass = (name: string, metadata: JsonObject = {}): StandIn => [
  builtinRow(STORAGE, 'storageclasses'),
  name,
  {
    metadata,
    provisioner: SIMULATED_PROVISIONER,
    volumeBindingMode: 'WaitForFirstConsumer',
    allowVolumeExpansion: true,
  },
];

function volumeFor(claim: KubeObject): StandIn {
  const { namespace, name, uid } = claim.metadata;
  const { accessModes, volumeMode, volumeAttributesClassName, resources } = mapOf(claim.spec);
  const spec = {
    accessModes,
    volumeMode,
    volumeAttributesClassName: volumeAttributesClassName || undefined,
    storageClassName: storageClassOf(claim),
    capacity: at(claim, 'status', 'capacity') ?? at(resources, 'requests'),
    claimRef: { apiVersion: 'v1', kind: claim.kind, namespace, name, uid },
    csi: { driver: SIMULATED_DRIVER, volumeHandle: volumeNameOf(claim) },
    persistentVolumeReclaimPolicy: 'Delete',
  };
  const metadata = { annotations: { [PROVISIONED_BY]: SIMULATED_PROVISIONER } };
  return [builtinRow('v1', 'persistentvolumes'), volumeNameOf(claim), { metadata, spec, status: { phase: 'Bound' } }];
}

function* standIns(staging: Staging, unread: ReadonlySet<string>, now: string): Generator<StandIn> {
  if (unread.has(NODES.kind)) yield* nodesFor(staging, now);
  if (unread.size > 0)
    for (const pod of staging.objects(PODS)) yield* classesFor(pod).filter(([{ kind }]) => unread.has(kind));
  if (unread.has('StorageClass')) yield storageClass('standard', { annotations: { [DEFAULT_STORAGE_CLASS]: 'true' } });
  for (const claim of staging.objects(CLAIMS)) {
    if (unread.has('StorageClass')) yield storageClass(storageClassOf(claim) ?? '');
    // The claim would be Lost, also if its volume was only created after the volumes were read.
    if (phaseOf(claim) === 'Bound') yield volumeFor(claim);
  }
}

/** `unread` has the kinds that could not be listed. */
export function addStandIns(
  staging: Staging,
  unread: ReadonlySet<string>,
  release: Release,
  notes: Notes,
  now: string,
): void {
  for (const [resource, name, fields] of standIns(staging, unread, now)) {
    if (name === '' || staging.hasKey(keyOf(resource, '', name))) continue;
    const metadata = { name, uid: randomUUID(), creationTimestamp: now, labels: LABELS, ...mapOf(fields.metadata) };
    const object = JSON.parse(
      JSON.stringify({ ...fields, apiVersion: resource.groupVersion, kind: resource.kind, metadata }),
    );
    staging.add(encodeEntry(resource, inRelease(object, resource, release, notes)));
    notes.add(`Made up from the objects that use them: ${resource.resource}`, name);
  }
}
