/** Which controllers a write wakes. Every item is a billed row, so a write that changes nothing for them makes none. */

import { entriesOfClass } from '../../machinery/api/extended-resource-claims.ts';
import { isEnabled } from '../../machinery/api/features.ts';
import { at, condition, list, mapOf, text, texts } from '../../machinery/api/fields.ts';
import { deepEqual, type KubeObject } from '../../machinery/api/object.ts';
import { controllerWork as work } from '../../protocol/services/controller-work.ts';
import type { WorkItem } from '../../protocol/storage/keyspace.ts';
import { SCHEDULER_USER } from '../authn/loopback.ts';
import { allResourceClaimNames, claimNames } from '../authz/node-relations.ts';
import {
  became,
  type Change,
  compact,
  edited,
  groupKindOf,
  inNamespace,
  isNew,
  nameOf,
  type Triggered,
} from './change.ts';
import * as is from './controlled.ts';
import { awaitingTerm, awaitsObjects } from './pod-warnings.ts';
import { hasStopped } from './workload-triggers/attachments.ts';
import { autoscalerTerms } from './workload-triggers/autoscaling.ts';
import { gatewayTerms } from './workload-triggers/gateways.ts';
import { healthTerms } from './workload-triggers/health.ts';
import { isFromTemplate } from './workload-triggers/scheduler.ts';
import { simulatedNodeTerms } from './workload-triggers/simulation.ts';
import { AWAITING_CLAIM, awaitsSource } from './workload-triggers/volumes.ts';

type Trigger = (change: Change) => Triggered;

/** Leaves time for a client that deletes and creates an object in two steps. */
const REPAIR_DELAY_MS = 3_000;
const QUOTA_RESET_MS = 30_000;
/** How long a deleted pod may wait for a node that does not exist. */
const QUARANTINE_MS = 40_000;
/** Pods that are deleted within this interval share an item. */
const POD_BATCH_MS = 5_000;
/** Pod certificate requests of a namespace that expire within this interval share an item. */
const CERTIFICATE_BATCH_MS = 300_000;

const tracksUnused = ({ features }: Change): boolean => isEnabled(features, 'PersistentVolumeClaimUnusedSinceTime');

const nonEmpty = (names: Iterable<string>): string[] => [...new Set(names)].filter((name) => name !== '');

const needsProtection = ({ object, gone }: Change, finalizer: string): boolean =>
  !gone && is.protectionIsDue(object, finalizer);

/** For an object that the server owns, after an edit or deletion. */
const repair = ({ now, old, gone }: Change): WorkItem | undefined =>
  now && (gone || old) ? work('server-objects', '', now.getTime() + REPAIR_DELAY_MS) : undefined;

const repairIfNamed = (change: Change, ...names: string[]): WorkItem | undefined =>
  names.includes(inNamespace(change.object)) ? repair(change) : undefined;

const addressReleased: WorkItem = { ...work('service-cidr'), ifTerm: is.TERMINATING_CIDR };

function releasedClasses({ object, old, gone }: Change): WorkItem[] {
  const kept = gone ? [] : is.attributesClassesOf(object);
  return nonEmpty(is.attributesClassesOf(old ?? object))
    .filter((name) => !kept.includes(name))
    .map((name) => work('volumeattributesclass-protection', name));
}

function terminatingPod(pod: KubeObject): WorkItem | undefined {
  const { deletionTimestamp = '', deletionGracePeriodSeconds: grace = 0, finalizers = [] } = pod.metadata;
  if (grace === 0 && (finalizers.length === 0 || is.isTerminal(pod))) return undefined;
  if (is.nodeNameOf(pod) === '') return work('podgc', `unscheduled/${inNamespace(pod)}`);
  const due = Math.max(0, Date.parse(deletionTimestamp) - Number(grace) * 1000) + QUARANTINE_MS;
  return work('podgc', `terminating/${is.nodeNameOf(pod)}`, Math.ceil(due / POD_BATCH_MS) * POD_BATCH_MS);
}

const pod: Trigger = (change) => {
  const { object, gone } = change;
  const changesUse = tracksUnused(change) && (isNew(change) || became(change, hasStopped));
  const volumes = gone || changesUse || became(change, is.isShutDown) ? nonEmpty(claimNames(object)) : [];
  const endsUse =
    gone || became(change, is.isPodDone) || (is.isPodDone(object) && edited(change, 'status', 'resourceClaimStatuses'));
  const devices = endsUse ? nonEmpty(allResourceClaimNames(object)) : [];
  const claimsDevices = list(at(object, 'spec', 'resourceClaims')).length > 0;
  return [
    became(change, is.isDeleting) && terminatingPod(object),
    isNew(change) && is.ephemeralVolumesOf(object).length > 0 && work('ephemeral-volume', inNamespace(object)),
    claimsDevices &&
      // The scheduler has reserved the claims of the pods that it binds.
      (isNew(change) || (change.writer !== SCHEDULER_USER && edited(change, 'spec', 'nodeName'))) &&
      work('resource-claim', `pod/${inNamespace(object)}`),
    ...volumes.map((name) => work('pvc-protection', inNamespace(object, name))),
    ...devices.map((name) => work('resource-claim', `claim/${inNamespace(object, name)}`)),
  ];
};

const node: Trigger = (change) => {
  const { object, gone, now } = change;
  const name = nameOf(object);
  const ifTerm = `node:${name}`;
  return [
    (gone || object.metadata.annotations?.[is.NODE_TTL] === undefined) && work('ttl', name),
    gone && now && { ...work('podgc', `deleted/${name}`), ifTerm },
    became(change, is.isOutOfService) && { ...work('podgc', `terminating/${name}`), ifTerm },
  ];
};

const persistentVolumeClaim: Trigger = (change) => {
  const { object, gone } = change;
  const [volume, owner] = [text(at(object, 'spec', 'volumeName')), is.owningPod(object)];
  const isBound = (claim: KubeObject): boolean => is.phaseOf(claim) === 'Bound' && !is.isDeleting(claim);
  const isMarked = condition(at(object, 'status', 'conditions'), 'Unused') !== undefined;
  const needsMark = tracksUnused(change) && isBound(object) && (became(change, isBound) || !isMarked);
  return [
    (needsMark || needsProtection(change, is.PVC_PROTECTION)) && work('pvc-protection', inNamespace(object)),
    gone && volume !== '' && work('persistentvolume', volume),
    gone && owner && work('ephemeral-volume', inNamespace(object, owner.name)),
    ...releasedClasses(change),
  ];
};

const persistentVolume: Trigger = (change) => {
  const { object, old, gone } = change;
  const phaseIsDue = !gone && (old === undefined || edited(change, 'spec', 'claimRef'));
  const isDue = phaseIsDue || needsProtection(change, is.PV_PROTECTION);
  return [isDue && work('persistentvolume', nameOf(object)), ...releasedClasses(change)];
};

const resourceClaim: Trigger = (change) => {
  const { object, old, gone } = change;
  const owner = is.owningPod(object);
  if (gone) return [owner && work('resource-claim', `pod/${inNamespace(object, owner.name)}`)];
  const isReserved = is.isReserved(object);
  const isDue =
    (is.isDeleting(object) && is.hasFinalizer(object, is.RESOURCE_CLAIM_PROTECTION)) ||
    (old === undefined
      ? isReserved || (owner !== undefined && !isFromTemplate(change))
      : edited(change, 'status', 'reservedFor'));
  const awaitsPod = !isReserved && became(change, is.isAllocated);
  return [
    isDue && work('resource-claim', `claim/${inNamespace(object)}`),
    awaitsPod && work('resource-claim', `namespace/${object.metadata.namespace}`),
  ];
};

/** Subjects are `NAMESPACE/ACCOUNT/SECRET`; without a Secret, all of the account's. */
const tokenWork = ({ metadata }: KubeObject, account: string, secret = ''): WorkItem =>
  work('serviceaccount-token', `${metadata.namespace}/${account}/${secret}`);

function secret({ object }: Change): Triggered {
  const { namespace, annotations } = object.metadata;
  return [
    object.type === is.TOKEN_SECRET && tokenWork(object, annotations?.[is.ACCOUNT_NAME] ?? '', nameOf(object)),
    object.type === is.BOOTSTRAP_TOKEN_SECRET && namespace === 'kube-system' && work('bootstrapsigner'),
  ];
}

const configMap: Trigger = (change) => {
  const { object, old, gone } = change;
  const { namespace = '', name } = object.metadata;
  return [
    name === 'kube-root-ca.crt' && old && { loop: 'namespace', item: namespace },
    !gone && inNamespace(object) === 'kube-public/cluster-info' && work('bootstrapsigner'),
    repairIfNamed(
      change,
      'kube-system/extension-apiserver-authentication',
      'kube-system/kube-apiserver-legacy-service-account-token-tracking',
    ),
  ];
};

const service: Trigger = (change) => {
  const { object, old, gone } = change;
  const hadAddress = texts(at(old ?? object, 'spec', 'clusterIPs')).some((address) => address !== 'None');
  return [
    gone && repairIfNamed(change, 'default/kubernetes'),
    hadAddress && (gone || edited(change, 'spec', 'clusterIPs')) && addressReleased,
  ];
};

const serviceCidr: Trigger = (change) => {
  const { object, gone } = change;
  const isReady = is.isReady(object);
  const isSettled = isReady && !is.isDeleting(object) && is.hasFinalizer(object, is.SERVICE_CIDR_PROTECTION);
  return [
    !gone && (!isSettled || edited(change, 'spec')) && work('service-cidr'),
    nameOf(object) === 'kubernetes' && (gone || !isReady) && repair(change),
  ];
};

/** The allocator's own writes do not pass through here. */
function ipAddress({ object, gone, now }: Change): Triggered {
  if (now === undefined || !is.isAllocatorAddress(object)) return [];
  const { namespace, name } = mapOf(at(object, 'spec', 'parentRef'));
  const subject = `${nameOf(object)}/${text(namespace)}/${text(name)}`;
  return [work('ipaddress-repair', subject, now.getTime() + REPAIR_DELAY_MS), gone && addressReleased];
}

const flowControl: Trigger = (change) => {
  const { object, old, gone } = change;
  const isDefault = (old ?? object).metadata.annotations?.[is.AUTO_UPDATE_SPEC] !== undefined;
  return [isDefault && (gone || edited(change, 'spec') || edited(change, 'metadata', 'annotations')) && repair(change)];
};

/** Upstream resets an edited status at its next resync, and clients count on reading their edit first. */
const resourceQuota: Trigger = (change) => {
  const { object, now } = change;
  const isOff =
    edited(change, 'status', 'hard') && !deepEqual(at(object, 'status', 'hard'), at(object, 'spec', 'hard'));
  return [isOff && now && work('resourcequota-status', object.metadata.namespace, now.getTime() + QUOTA_RESET_MS)];
};

const isEstablished = (object: KubeObject): boolean =>
  condition(at(object, 'status', 'conditions'), 'Established')?.status === 'True';

/** A quota rejects the objects of a new kind until it has counted them. */
const definition: Trigger = (change) => [
  change.now &&
    at(change.object, 'spec', 'scope') === 'Namespaced' &&
    (became(change, isEstablished) || edited(change, 'spec', 'versions')) &&
    work('resourcequota-status', `count/${nameOf(change.object)}`),
];

/** Decides which entries of quotas its claims count for. */
const deviceClass: Trigger = (change) => {
  const { object, old = object, gone, now } = change;
  if (!now || !(gone || isNew(change) || edited(change, 'spec', 'extendedResourceName'))) return [];
  const entries = [object, old].flatMap((one) => entriesOfClass(one)[1]);
  return nonEmpty(entries).map((entry) => work('resourcequota-status', entry));
};

const trustBundle: Trigger = ({ object }) => [
  at(object, 'spec', 'signerName') === is.SERVING_SIGNER && work('clustertrustbundle-publisher'),
];

const podCertificateRequest: Trigger = (change) => {
  const due = Math.ceil(is.podCertificateRequestExpiry(change.object) / CERTIFICATE_BATCH_MS) * CERTIFICATE_BATCH_MS;
  return [isNew(change) && work('podcertificaterequest-cleaner', change.object.metadata.namespace, due)];
};

/** Not for a new message, so that a changing error does not bypass the backoff. */
const migration: Trigger = ({ object, old }) => {
  const stateOf = (one: KubeObject): boolean[] => [
    is.migrationIs(one, 'Running'),
    is.migrationHasEnded(one),
    at(one, 'status', 'resourceVersion') !== undefined,
  ];
  const [isRunning, hasEnded] = stateOf(object);
  const isDue = old === undefined ? isRunning || !hasEnded : !deepEqual(stateOf(object), stateOf(old));
  return [isDue && work('storage-version-migrator', is.migrationTarget(object))];
};

const endpoints: Trigger = (change) => [repairIfNamed(change, 'default/kubernetes')];

const triggers: ReadonlyMap<string, Trigger> = new Map<string, Trigger>([
  ['/Pod', pod],
  ['/Node', node],
  ['/PersistentVolumeClaim', persistentVolumeClaim],
  ['/PersistentVolume', persistentVolume],
  ['/Secret', secret],
  ['/ConfigMap', configMap],
  ['/Service', service],
  ['/ResourceQuota', resourceQuota],
  ['apiextensions.k8s.io/CustomResourceDefinition', definition],
  ['resource.k8s.io/DeviceClass', deviceClass],
  ['/Endpoints', endpoints],
  ['/Namespace', (change) => [change.gone && nameOf(change.object) === 'kube-node-lease' && repair(change)]],
  [
    '/ServiceAccount',
    (change) => [(change.gone || edited(change, 'secrets')) && tokenWork(change.object, nameOf(change.object))],
  ],
  ['discovery.k8s.io/EndpointSlice', endpoints],
  [
    'coordination.k8s.io/Lease',
    (change) => [
      change.gone && !!change.object.metadata.labels?.['apiserver.kubernetes.io/identity'] && repair(change),
    ],
  ],
  ['networking.k8s.io/ServiceCIDR', serviceCidr],
  ['networking.k8s.io/IPAddress', ipAddress],
  ['flowcontrol.apiserver.k8s.io/FlowSchema', flowControl],
  ['flowcontrol.apiserver.k8s.io/PriorityLevelConfiguration', flowControl],
  ['certificates.k8s.io/ClusterTrustBundle', trustBundle],
  ['certificates.k8s.io/PodCertificateRequest', podCertificateRequest],
  ['storagemigration.k8s.io/StorageVersionMigration', migration],
  ['resource.k8s.io/ResourceClaim', resourceClaim],
  [
    'resource.k8s.io/ResourceClaimTemplate',
    ({ object, old, gone }) => [!old && !gone && work('resource-claim', `namespace/${object.metadata.namespace}`)],
  ],
  [
    'storage.k8s.io/VolumeAttributesClass',
    (change) => [
      needsProtection(change, is.VAC_PROTECTION) && work('volumeattributesclass-protection', nameOf(change.object)),
    ],
  ],
]);

export const triggeredWork = (change: Change): WorkItem[] =>
  compact(triggers.get(groupKindOf(change.object))?.(change));

export const triggerTerms = (object: KubeObject): string[] => [
  ...healthTerms(object),
  ...gatewayTerms(object),
  ...termsOfKind(object),
];

function termsOfKind(object: KubeObject): string[] {
  if (groupKindOf(object) === '/Node')
    return [
      ...(is.noExecuteTaints(object).length > 0 ? [is.noExecuteTerm(nameOf(object))] : []),
      ...simulatedNodeTerms(object),
    ];
  if (groupKindOf(object) === '/Pod')
    return awaitsObjects(object) ? [awaitingTerm(), awaitingTerm(object.metadata.namespace)] : [];
  if (groupKindOf(object) === '/PersistentVolumeClaim') return awaitsSource(object) ? [AWAITING_CLAIM] : [];
  if (groupKindOf(object) === 'autoscaling/HorizontalPodAutoscaler') return autoscalerTerms(object);
  if (groupKindOf(object) === 'policy/PodDisruptionBudget') return [is.budgetTerm(object)];
  return object.kind === 'ServiceCIDR' && is.isDeleting(object) ? [is.TERMINATING_CIDR] : [];
}
