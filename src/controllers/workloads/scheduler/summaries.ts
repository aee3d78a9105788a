/** What the scheduler keeps of pods and nodes. */

import { controllerOf, isDeleting, nodeNameOf } from '../../../apiserver/resources/controlled.ts';
import { at, condition, int, mapOf, objects, quantity, text, texts } from '../../../machinery/api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import { hasPodLevelResources, podResources } from '../../../machinery/api/pod-resources.ts';
import { unitsOf } from '../../../machinery/api/quantity.ts';
import type { Release } from '../../../machinery/api/releases.ts';
import { parseTree, stringifyJson } from '../../../machinery/codec/json/json.ts';
import { spend } from '../../../util/work-meter.ts';
import { type Sliced, stepsOfBytes } from '../../runtime/step-meter.ts';
import { type ExtendedRequests, extendedRequestsOf } from '../devices/extended-resources.ts';

export type Labels = Readonly<Record<string, string>>;
/** CPU in millicores, the rest in whole units. */
export type Amounts = Map<string, number>;

export const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution';
export const PREFERRED = 'preferredDuringSchedulingIgnoredDuringExecution';
export const PREEMPTION_REASON = 'PreemptionByScheduler';
/** What a container without requests counts for in scores. */
const ASSUMED_REQUESTS = { cpu: '100m', memory: '200Mi' };
const DISK_SOURCES = ['gcePersistentDisk', 'awsElasticBlockStore', 'iscsi', 'rbd'];

export interface AffinityTerm {
  /** Equal for equal terms. */
  key: string;
  anti: boolean;
  /** 0 for a required term. */
  weight: number;
  topologyKey: string;
  selector: JsonValue | undefined;
  namespaces: string[];
  namespaceSelector: JsonValue | undefined;
}

/** Everything about a pod that placement depends on. Replicas share one. */
export interface Shape {
  namespace: string;
  labels: Labels;
  priority: number;
  requests: Amounts;
  scoredRequests: Amounts;
  hostPorts: JsonObject[];
  terms: AffinityTerm[];
  claims: { name: string; ephemeral: boolean }[];
  disks: JsonObject[];
  /** The constraints of the pod's spec; empty once it is bound. */
  spec: JsonObject;
  /** What a DeviceClass may provide. Not kept for a bound pod. */
  extended: ExtendedRequests | undefined;
  /** Features that the node must declare. */
  features: string[];
  owner: { apiVersion: string; kind: string; name: string } | undefined;
  /** The length of its JSON. Like `owner`, it is not kept for a bound pod. */
  bytes: number;
}

export interface Pod {
  name: string;
  uid: string;
  shape: Shape;
  startedAt: number;
  terminating: boolean;
  /** Terminating because it was preempted. */
  preempted: boolean;
}

export interface Rejection {
  reasons: string[];
  /** Whether removing pods from the node could help. */
  resolvable: boolean;
}

/** What filters and scores ask about a pod's devices. */
export interface DeviceFilter {
  /** Its extended resources that a class provides. */
  readonly resources: ReadonlySet<string>;
  rejectionOn(node: Node): Sliced<Rejection | undefined>;
  /** Whether a claim has a prioritized list. Otherwise all nodes score the same. */
  readonly hasPreferences: boolean;
  scoreOn(node: Node): Sliced<number>;
}

export interface PendingPod extends Pod {
  /** Its identity and conditions, enough for writes and events. */
  object: KubeObject;
  /** The nominated node, which planning changes. */
  nominated: string;
  /** When its last write failed, or 0. */
  failedAt: number;
  /** Set while the pod is evaluated, if it needs devices. */
  claims?: DeviceFilter | undefined;
}

/** A pod whose shape is JSON, which is equal for replicas. */
export type Stored<T extends Pod> = Omit<T, 'shape'> & { shape: string };

export interface Node {
  name: string;
  /** Its position in the `NodeTable`. */
  index: number;
  labels: Labels;
  /** Its name, labels and taints. */
  object: KubeObject;
  unschedulable: boolean;
  features: string[];
  allocatable: Amounts;
  requested: Amounts;
  scoredRequested: Amounts;
  pods: Set<Pod>;
  nominees: Set<PendingPod>;
}

export const amountsOf = (list: JsonObject): Amounts =>
  new Map(
    Object.entries(list).map(([name, value]) => [name, Number(unitsOf(quantity(value), name === 'cpu' ? -3 : 0))]),
  );

/** The fields that {@link summarizeNode} reads. */
export const slimNode = ({ metadata, spec, status }: KubeObject): KubeObject => ({
  metadata: pick(metadata, 'name', 'labels'),
  spec: pick(mapOf(spec), 'taints', 'unschedulable'),
  status: pick(mapOf(status), 'declaredFeatures', 'allocatable'),
});

export function summarizeNode(node: KubeObject): Node {
  const { name = '', labels = {} } = node.metadata;
  return {
    name,
    index: -1,
    labels,
    object: { metadata: { name, labels }, spec: { taints: objects(at(node, 'spec', 'taints')) } },
    unschedulable: at(node, 'spec', 'unschedulable') === true,
    features: texts(at(node, 'status', 'declaredFeatures')),
    allocatable: amountsOf(mapOf(at(node, 'status', 'allocatable'))),
    requested: new Map(),
    scoredRequested: new Map(),
    pods: new Set(),
    nominees: new Set(),
  };
}

const pick = (object: JsonObject, ...keys: string[]): JsonObject =>
  Object.fromEntries(keys.filter((key) => object[key] !== undefined).map((key) => [key, object[key]]));

function termsOf(affinity: JsonValue | undefined, namespace: string): AffinityTerm[] {
  return [false, true].flatMap((anti) => {
    const rules = mapOf(at(affinity, anti ? 'podAntiAffinity' : 'podAffinity'));
    const termOf = (term: JsonObject, weight: number): AffinityTerm => {
      const { labelSelector: selector, namespaceSelector } = term;
      const listed = texts(term.namespaces);
      const namespaces = listed.length === 0 && namespaceSelector === undefined ? [namespace] : listed;
      const rest = { anti, weight, topologyKey: text(term.topologyKey), selector, namespaces, namespaceSelector };
      return { key: JSON.stringify(rest), ...rest };
    };
    return [
      ...objects(rules[REQUIRED]).map((term) => termOf(term, 0)),
      ...objects(rules[PREFERRED]).map(({ podAffinityTerm, weight }) => termOf(mapOf(podAffinityTerm), int(weight))),
    ];
  });
}

export function hostPortsOf(spec: JsonObject): JsonObject[] {
  const sidecars = objects(spec.initContainers).filter(({ restartPolicy }) => restartPolicy === 'Always');
  return [...objects(spec.containers), ...sidecars]
    .flatMap(({ ports }) => objects(ports))
    .filter(({ hostPort }) => int(hostPort) > 0);
}

export function featuresOf(spec: JsonObject): string[] {
  const restartsAll = [...objects(spec.containers), ...objects(spec.initContainers)].some(({ restartPolicyRules }) =>
    objects(restartPolicyRules).some(({ action }) => action === 'RestartAllContainers'),
  );
  return [
    ...(restartsAll ? ['RestartAllContainersOnContainerExits'] : []),
    ...(spec.hostNetwork === true && spec.hostUsers === false ? ['UserNamespacesHostNetworkSupport'] : []),
  ];
}

function withAssumedRequests(spec: JsonObject): JsonObject {
  const assume = (container: JsonObject): JsonObject => ({
    ...container,
    resources: { requests: { ...ASSUMED_REQUESTS, ...mapOf(at(container, 'resources', 'requests')) } },
  });
  return {
    ...spec,
    containers: objects(spec.containers).map(assume),
    initContainers: objects(spec.initContainers).map(assume),
  };
}

/** The fields that a pod's requests follow from. */
function resourceFields(pod: KubeObject): { spec: JsonObject; status: JsonObject } {
  const [spec, status] = [mapOf(pod.spec), mapOf(pod.status)];
  const slim = (containers: JsonValue | undefined): JsonObject[] =>
    objects(containers).map((one) => pick(one, 'name', 'resources', 'allocatedResources', 'restartPolicy'));
  const resize = condition(status.conditions, 'PodResizePending');
  return {
    spec: {
      ...pick(spec, 'resources', 'overhead'),
      containers: slim(spec.containers),
      initContainers: slim(spec.initContainers),
    },
    status: {
      ...(hasPodLevelResources(spec) && pick(status, 'resources', 'allocatedResources')),
      containerStatuses: slim(status.containerStatuses),
      initContainerStatuses: slim(status.initContainerStatuses),
      conditions: resize ? [pick(resize, 'type', 'reason')] : [],
    },
  };
}

const CONSTRAINTS = [
  'nodeSelector',
  'affinity',
  'tolerations',
  'topologySpreadConstraints',
  'preemptionPolicy',
  'resourceClaims',
  'schedulingGroup',
];

/** The release decides how requests add up. It is part of the text, by which decoded shapes are cached. */
function encodeShape(pod: KubeObject, release: Release | undefined): string {
  const spec = mapOf(pod.spec);
  const { namespace = '', name, labels = {} } = pod.metadata;
  const volumes = objects(spec.volumes);
  const owner = controllerOf(pod);
  const plain = {
    namespace,
    labels,
    priority: int(spec.priority),
    hostPorts: hostPortsOf(spec),
    terms: termsOf(spec.affinity, namespace),
    claims: volumes.flatMap((volume): Shape['claims'] => {
      if (volume.ephemeral !== undefined) return [{ name: `${name}-${text(volume.name)}`, ephemeral: true }];
      const claim = text(at(volume, 'persistentVolumeClaim', 'claimName'));
      return claim === '' ? [] : [{ name: claim, ephemeral: false }];
    }),
    disks: volumes.filter((volume) => DISK_SOURCES.some((source) => volume[source] !== undefined)),
    spec: nodeNameOf(pod) === '' ? pick(spec, ...CONSTRAINTS) : {},
    features: featuresOf(spec),
    owner: owner && { apiVersion: owner.apiVersion, kind: owner.kind, name: owner.name },
  };
  return stringifyJson([plain, { ...resourceFields(pod), release }] as unknown as JsonValue);
}

function decodeShape(json: string): Shape {
  const [plain, { spec, status, release }] = parseTree(json) as unknown as [
    Shape,
    { spec: JsonObject; status: JsonObject; release?: Release },
  ];
  const gates = { kubernetesVersion: release };
  const requestsOf = (of: JsonObject): Amounts =>
    amountsOf(podResources(of, { whole: true, status, ownStatus: true, gates }).requests);
  spend(stepsOfBytes(json.length));
  return {
    ...plain,
    bytes: json.length,
    extended: extendedRequestsOf(spec),
    requests: requestsOf(spec),
    scoredRequests: requestsOf(withAssumedRequests(spec)),
  };
}

/** `known` holds the shapes so far. */
export function withShape<T extends { shape: string }>(
  pod: T,
  known: Map<string, Shape>,
): Omit<T, 'shape'> & { shape: Shape } {
  if (!known.has(pod.shape)) known.set(pod.shape, decodeShape(pod.shape));
  return { ...pod, shape: known.get(pod.shape)! };
}

export function summarizePod(pod: KubeObject, release?: Release): Stored<Pod> {
  const disruption = condition(at(pod, 'status', 'conditions'), 'DisruptionTarget');
  return {
    name: pod.metadata.name ?? '',
    uid: pod.metadata.uid ?? '',
    shape: encodeShape(pod, release),
    startedAt: Date.parse(text(at(pod, 'status', 'startTime'))) || Number.MAX_SAFE_INTEGER,
    terminating: isDeleting(pod),
    preempted: isDeleting(pod) && disruption?.status === 'True' && disruption.reason === PREEMPTION_REASON,
  };
}

const PENDING_STATUS = ['conditions', 'nominatedNodeName', 'resourceClaimStatuses', 'extendedResourceClaimStatus'];

export function summarizePending(pod: KubeObject, release?: Release): Stored<PendingPod> {
  const metadata = pick(pod.metadata, 'name', 'namespace', 'uid', 'resourceVersion', 'generation', 'creationTimestamp');
  const status = pick(mapOf(pod.status), ...PENDING_STATUS);
  const object = { apiVersion: 'v1', kind: 'Pod', metadata, status } as KubeObject;
  return { ...summarizePod(pod, release), object, nominated: text(status.nominatedNodeName), failedAt: 0 };
}
