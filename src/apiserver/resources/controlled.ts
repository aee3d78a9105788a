/** What the triggers and the control loops both need to know about the objects that they control. */
import { at, condition, objects, text, texts } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject, OwnerReference } from '../../machinery/api/object.ts';

export const PVC_PROTECTION = 'kubernetes.io/pvc-protection';
export const PV_PROTECTION = 'kubernetes.io/pv-protection';
export const VAC_PROTECTION = 'kubernetes.io/vac-protection';
export const SERVICE_CIDR_PROTECTION = 'networking.k8s.io/service-cidr-finalizer';
export const RESOURCE_CLAIM_PROTECTION = 'resource.kubernetes.io/delete-protection';
export const NODE_TTL = 'node.alpha.kubernetes.io/ttl';
export const TOKEN_SECRET = 'kubernetes.io/service-account-token';
export const BOOTSTRAP_TOKEN_SECRET = 'bootstrap.kubernetes.io/token';
export const ACCOUNT_NAME = 'kubernetes.io/service-account.name';
export const AUTO_UPDATE_SPEC = 'apf.kubernetes.io/autoupdate-spec';
export const ALLOCATOR_LABEL = { key: 'ipaddress.kubernetes.io/managed-by', value: 'ipallocator.k8s.io' } as const;
/** The index term of a ServiceCIDR that waits for addresses to be released. */
export const TERMINATING_CIDR = 'servicecidr:terminating';

/** The index term that tells that a namespace has PodDisruptionBudgets. */
export const budgetTerm = ({ metadata }: KubeObject): string => `budget:${metadata.namespace}`;

export const isDeleting = ({ metadata }: KubeObject): boolean => metadata.deletionTimestamp !== undefined;

export const hasFinalizer = ({ metadata }: KubeObject, name: string): boolean =>
  metadata.finalizers?.includes(name) ?? false;

/** Whether a protection finalizer may have to be removed, or is missing. */
export const protectionIsDue = (object: KubeObject, finalizer: string): boolean =>
  isDeleting(object) === hasFinalizer(object, finalizer);

export const phaseOf = (object: KubeObject): string => text(at(object, 'status', 'phase'));
export const nodeNameOf = (pod: KubeObject): string => text(at(pod, 'spec', 'nodeName'));
export const isTerminal = (pod: KubeObject): boolean => ['Succeeded', 'Failed'].includes(phaseOf(pod));

/** The status keeps the pod's addresses after that, although the node may give them to another pod. */
export const isSandboxGone = (pod: KubeObject): boolean =>
  isTerminal(pod) ||
  condition(objects(at(pod, 'status', 'conditions')), 'PodReadyToStartContainers')?.status === 'False';

/** The signer of the ClusterTrustBundle that holds the API server's CA. */
export const SERVING_SIGNER = 'kubernetes.io/kube-apiserver-serving';

/** Whether a StorageVersionMigration has this condition with the status True. */
export const migrationIs = ({ status }: KubeObject, type: 'Running' | 'Succeeded' | 'Failed'): boolean =>
  condition(at(status, 'conditions'), type)?.status === 'True';

export const migrationHasEnded = (migration: KubeObject): boolean =>
  migrationIs(migration, 'Succeeded') || migrationIs(migration, 'Failed');

/** `GROUP/RESOURCE` of the objects to migrate. */
export const migrationTarget = ({ spec }: KubeObject): string =>
  `${text(at(spec, 'resource', 'group'))}/${text(at(spec, 'resource', 'resource'))}`;

/** When a PodCertificateRequest is due for deletion, whatever its state. */
export const podCertificateRequestExpiry = ({ metadata }: KubeObject): number =>
  (Date.parse(metadata.creationTimestamp ?? '') || 0) + 900_000;

/** Deleted without a grace period: only finalizers keep it. */
export const isShutDown = (pod: KubeObject): boolean =>
  isDeleting(pod) && pod.metadata.deletionGracePeriodSeconds === 0;

/** Whether a pod will never use its devices again. */
export const isPodDone = (pod: KubeObject): boolean => isTerminal(pod) || (isDeleting(pod) && nodeNameOf(pod) === '');

export const ephemeralVolumesOf = (pod: KubeObject): JsonObject[] =>
  objects(at(pod, 'spec', 'volumes')).filter(({ ephemeral }) => ephemeral !== undefined);

export const controllerOf = ({ metadata }: KubeObject): OwnerReference | undefined =>
  metadata.ownerReferences?.find(({ controller }) => controller === true);

export const owningPod = ({ metadata }: KubeObject): OwnerReference | undefined =>
  metadata.ownerReferences?.find(
    ({ apiVersion, kind, controller }) => controller && kind === 'Pod' && apiVersion === 'v1',
  );

export const isOutOfService = (node: KubeObject): boolean =>
  taintsOf(node).some(({ key }) => key === 'node.kubernetes.io/out-of-service') && !isReady(node);

export const taintsOf = (node: KubeObject): JsonObject[] => objects(at(node, 'spec', 'taints'));
export const noExecuteTaints = (node: KubeObject): JsonObject[] =>
  taintsOf(node).filter(({ effect }) => effect === 'NoExecute');
/** The index term of a node with a NoExecute taint. */
export const noExecuteTerm = (node: string): string => `noexecute:${node}`;

/** The status of a node's or pod's Ready condition; empty without one. */
export const readinessOf = (object: KubeObject): string =>
  text(condition(at(object, 'status', 'conditions'), 'Ready')?.status);
export const isReady = (object: KubeObject): boolean => readinessOf(object) === 'True';

/** The VolumeAttributesClasses that a volume or claim refers to. */
export const attributesClassesOf = (object: KubeObject): string[] =>
  [
    at(object, 'spec', 'volumeAttributesClassName'),
    at(object, 'status', 'currentVolumeAttributesClassName'),
    at(object, 'status', 'modifyVolumeStatus', 'targetVolumeAttributesClassName'),
  ]
    .map(text)
    .filter((name) => name !== '');

/** The uid of the claim that a volume is bound or reserved for; empty if it names none. */
export const claimUidOf = (volume: KubeObject): string => text(at(volume, 'spec', 'claimRef', 'uid'));

export const isAllocatorAddress = ({ metadata }: KubeObject): boolean =>
  metadata.labels?.[ALLOCATOR_LABEL.key] === ALLOCATOR_LABEL.value;

/** The node that a pod is bound to or meant for. */
export function targetOf(pod: KubeObject): string | undefined {
  const field = objects(
    at(pod, 'spec', 'affinity', 'nodeAffinity', 'requiredDuringSchedulingIgnoredDuringExecution', 'nodeSelectorTerms'),
  )
    .flatMap((term) => objects(term.matchFields))
    .find(({ key, operator }) => key === 'metadata.name' && operator === 'In');
  return nodeNameOf(pod) || texts(field?.values)[0];
}

export const isReserved = (claim: KubeObject | undefined): boolean =>
  objects(at(claim, 'status', 'reservedFor')).length > 0;

export const isAllocated = (claim: KubeObject | undefined): boolean => at(claim, 'status', 'allocation') !== undefined;
