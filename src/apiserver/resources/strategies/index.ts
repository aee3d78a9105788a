import { convertTo } from '../../../machinery/api/conversion.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import { objectAt, objectsAt } from '../../../machinery/api/fields.ts';
import {
  deepCopy,
  deepEqual,
  EmptyMap,
  isObject,
  type JsonObject,
  type JsonValue,
} from '../../../machinery/api/object.ts';
import { formatTime } from '../../../machinery/api/time.ts';
import { firstByKey } from '../../../util/lists.ts';
import { LOCAL, withAvailability } from '../api-service-availability.ts';
import { labelsOfTemplate } from '../defaults.ts';
import { daemonSetHooks, daemonSetStatusHooks } from './daemon-set.ts';
import { assign, type StrategyContext, type StrategyHooks } from './hooks.ts';
import { ephemeralContainersHooks, podHooks, podStatusHooks, resizeHooks } from './pod.ts';

const NAMESPACE_LABEL = 'kubernetes.io/metadata.name';

const namespace: StrategyHooks = {
  ownsOnCreate: ['spec', 'status'],
  applyDefaults: (object) => {
    const { name } = object.metadata;
    if (name === undefined || name === '') return;
    object.metadata.labels = { ...object.metadata.labels, [NAMESPACE_LABEL]: name };
  },
  prepareForCreate: (object) => {
    object.status = { phase: 'Active' };
    const finalizers = objectAt(object, 'spec').finalizers;
    const list: JsonValue[] = Array.isArray(finalizers) ? finalizers : [];
    object.spec = {
      ...objectAt(object, 'spec'),
      finalizers: list.includes('kubernetes') ? list : [...list, 'kubernetes'],
    };
    const { name = '' } = object.metadata;
    object.metadata.labels = { ...object.metadata.labels, [NAMESPACE_LABEL]: name };
  },
};

/** A secret's type cannot be unset: leaving it out keeps it. */
const secret: StrategyHooks = {
  prepareForUpdate: (object, old) => {
    if (object.type === undefined || object.type === '') assign(object, 'type', old.type);
  },
};

const REFERENCE_PARTS = ['apiVersion', 'fieldPath', 'kind', 'namespace', 'resourceVersion', 'uid'];

/** Only the names of a service account's secrets are kept. */
const serviceAccount: StrategyHooks = {
  prepareForUpdate: (object) => {
    for (const reference of objectsAt(object, 'secrets')) for (const part of REFERENCE_PARTS) delete reference[part];
  },
};

const certificateRequest: StrategyHooks = {
  ownsOnCreate: ['spec'],
  prepareForCreate: (object, { user }) => {
    const spec = objectAt(object, 'spec');
    for (const part of ['username', 'uid', 'groups', 'extra']) delete spec[part];
    if (user.name !== '') spec.username = user.name;
    if (user.uid !== undefined && user.uid !== '') spec.uid = user.uid;
    if (user.groups.length > 0) spec.groups = [...user.groups];
    if (Object.keys(user.extra).length > 0) spec.extra = deepCopy(user.extra as unknown as JsonObject);
  },
};

/** Takes away a field that is no more, or not yet: it stays only where it was. */
const withoutNew =
  (part: string, key: string): NonNullable<StrategyHooks['prepareForUpdate']> =>
  (object, old) => {
    if (objectAt(old, part)[key] === undefined) delete objectAt(object, part)[key];
  };

function withoutTopology(slice: JsonObject): void {
  for (const endpoint of objectsAt(slice, 'endpoints')) delete endpoint.deprecatedTopology;
}

/** Labels of endpoints' places are no part of this version: they go with the next change, which they count as. */
const endpointSlice: StrategyHooks = {
  ownsOnCreate: ['endpoints'],
  prepareForCreate: withoutTopology,
  afterGeneration: (object, old) => {
    if (!deepEqual(object.endpoints ?? null, old.endpoints ?? null)) withoutTopology(object);
  },
};

/** A taint that changes its effect is added anew, unless the client says when. */
const deviceTaintRule: StrategyHooks = {
  prepareForUpdate: (object, old, { now }) => {
    const [taint, before] = [objectAt(objectAt(object, 'spec'), 'taint'), objectAt(objectAt(old, 'spec'), 'taint')];
    if (taint.effect !== before.effect && taint.timeAdded === before.timeAdded) taint.timeAdded = formatTime(now);
  },
};

const conditionTimes: StrategyHooks = {
  prepareForUpdate: (object, old, { now }) => {
    const before = firstByKey(objectsAt(objectAt(old, 'status'), 'conditions'), ({ type }) => type);
    for (const condition of objectsAt(objectAt(object, 'status'), 'conditions')) {
      const earlier = before.get(condition.type);
      if (!condition.lastUpdateTime) condition.lastUpdateTime = formatTime(now);
      if (condition.lastTransitionTime) continue;
      const same = earlier !== undefined && earlier.status === condition.status && earlier.lastTransitionTime;
      condition.lastTransitionTime = same ? earlier.lastTransitionTime : formatTime(now);
    }
  },
};

/** Whoever signs a request leaves its decisions as they are, whatever the client sends of them. */
const signing: StrategyHooks = {
  prepareForUpdate: (object, old, context) => {
    const status = objectAt(object, 'status');
    const before = objectsAt(objectAt(old, 'status'), 'conditions');
    for (const type of ['Approved', 'Denied']) {
      const decided = before.filter((c) => c.type === type).reverse();
      const now = objectsAt(status, 'conditions');
      if (now.filter((c) => c.type === type).length !== decided.length) continue;
      if (decided.length > 0) status.conditions = now.map((c) => (c.type === type ? deepCopy(decided.pop()!) : c));
    }
    conditionTimes.prepareForUpdate?.(object, old, context);
  },
};

const SNAPSHOTS = 'snapshot.storage.k8s.io';

/** Data sources of a claim: what is no claim or snapshot is dropped, and the two fields that say it are made to agree. */
function normalizeDataSources(spec: JsonObject, old: JsonObject, { gates }: StrategyContext): void {
  const mayCross = isEnabled(gates, 'CrossNamespaceVolumeDataSource') || isObject(old.dataSourceRef);
  if (objectAt(spec, 'dataSourceRef').namespace && !mayCross) delete spec.dataSourceRef;
  const inUse = isObject(old.dataSource) || isObject(old.dataSourceRef);
  if (isObject(spec.dataSource) && !isObject(spec.dataSourceRef) && !inUse) {
    const { apiGroup, kind } = spec.dataSource;
    const isClaim = kind === 'PersistentVolumeClaim' && (apiGroup ?? '') === '';
    if (!isClaim && !(kind === 'VolumeSnapshot' && apiGroup === SNAPSHOTS)) delete spec.dataSource;
  }
  const { dataSource: source, dataSourceRef: reference } = spec;
  const copy = ({ apiGroup, kind, name }: JsonObject): JsonObject => ({
    apiGroup: apiGroup ?? null,
    kind: kind ?? '',
    name: name ?? '',
  });
  if (isObject(source) && !isObject(reference)) spec.dataSourceRef = copy(source);
  else if (isObject(reference) && !isObject(source) && !reference.namespace) spec.dataSource = copy(reference);
}

const claim: StrategyHooks = {
  ownsOnCreate: ['spec'],
  prepareForCreate: (object, context) => {
    if (isObject(object.spec)) normalizeDataSources(object.spec, {}, context);
    object.status = { phase: 'Pending' };
  },
  prepareForUpdate: (object, old, context) => {
    if (isObject(object.spec)) normalizeDataSources(object.spec, objectAt(old, 'spec'), context);
  },
};

const volume: StrategyHooks = {
  ownsOnCreate: ['status'],
  prepareForCreate: (object, { now }) => {
    object.status = { phase: 'Pending', lastPhaseTransitionTime: formatTime(now) };
  },
};

const volumeStatus: StrategyHooks = {
  prepareForUpdate: (object, old, { now }) => {
    const status = objectAt(object, 'status');
    const before = objectAt(old, 'status');
    if (status.phase !== before.phase && status.lastPhaseTransitionTime === before.lastPhaseTransitionTime) {
      status.lastPhaseTransitionTime = formatTime(now);
    } else if (!status.lastPhaseTransitionTime) {
      assign(status, 'lastPhaseTransitionTime', before.lastPhaseTransitionTime);
    }
  },
};

/** Services: the status belongs to its own endpoint; only those of type LoadBalancer keep their addresses. */
const service: StrategyHooks = {
  ownsOnCreate: ['status'],
  prepareForCreate: (object) => {
    object.status = { loadBalancer: {} };
  },
  prepareForUpdate: (object, old) => {
    object.status = isObject(old.status) ? deepCopy(old.status) : { loadBalancer: {} };
    if (objectAt(object, 'spec').type !== 'LoadBalancer') objectAt(object, 'status').loadBalancer = {};
  },
};

const JOB_LABELS = ['controller-uid', 'batch.kubernetes.io/controller-uid'] as const;
const JOB_NAMES = ['job-name', 'batch.kubernetes.io/job-name'] as const;

const sorted = (labels: JsonObject): JsonObject =>
  Object.fromEntries(Object.entries(labels).sort(([a], [b]) => (a < b ? -1 : 1)));

/** Jobs select their pods by the job's uid, unless they say that they choose the labels themselves. */
const job: StrategyHooks = {
  prepareForCreate: (object) => {
    const spec = objectAt(object, 'spec');
    const { uid = '', name = '' } = object.metadata;
    const template = objectAt(spec, 'template');
    const metadata = objectAt(template, 'metadata');
    if (spec.manualSelector === true) return;
    const labels = { ...objectAt(metadata, 'labels') };
    for (const key of JOB_LABELS) labels[key] ??= uid;
    for (const key of JOB_NAMES) labels[key] ??= name;
    spec.template = { ...template, metadata: { ...metadata, labels } };
    const selector = objectAt(spec, 'selector');
    const matchLabels = { ...objectAt(selector, 'matchLabels') };
    matchLabels[JOB_LABELS[1]] ??= uid;
    spec.selector = { ...selector, matchLabels: sorted(matchLabels) };
    // labels that the template lent the Job are the same map upstream, and get the new ones too
    const own = objectAt(object.metadata, 'labels');
    if (own instanceof EmptyMap || Object.keys(own).length === 0) {
      object.metadata.labels = { ...labels } as Record<string, string>;
    }
  },
};

/** What is stored without labels gets those of its template when it is read again, also after a change of its status. */
const lentLabels: StrategyHooks = {
  prepareForUpdate: (object) => {
    labelsOfTemplate(object);
  },
};

const storageVersionOf = (definition: JsonObject): JsonValue | undefined =>
  objectsAt(objectAt(definition, 'spec'), 'versions').find((version) => version.storage === true)?.name;

/** Definitions remember every version that objects may be stored in. */
const definition: StrategyHooks = {
  prepareForCreate: (object) => {
    const version = storageVersionOf(object);
    object.status = { ...objectAt(object, 'status'), storedVersions: version === undefined ? [] : [version] };
  },
  prepareForUpdate: (object) => {
    const status = objectAt(object, 'status');
    const stored = Array.isArray(status.storedVersions) ? status.storedVersions : [];
    const version = storageVersionOf(object);
    if (version !== undefined && !stored.includes(version))
      object.status = { ...status, storedVersions: [...stored, version] };
  },
};

/** An APIService that names no Service is served here, and so available from the first. */
const apiService: StrategyHooks = {
  prepareForCreate: (object, { now }) => {
    if (objectAt(object, 'spec').service === undefined) object.status = withAvailability(object, LOCAL, now) ?? {};
  },
};

/** Autoscalers of v1 keep in annotations what only v2 has fields for, from the moment they are read. */
const autoscaler: StrategyHooks = {
  applyDefaults: (object) => {
    if (object.apiVersion !== 'autoscaling/v1') return;
    Object.assign(object, convertTo(convertTo(object, 'autoscaling/v2'), 'autoscaling/v1'));
  },
};

/** Hooks by `group/resource` or `group/resource/subresource`. */
export const strategyHooks: ReadonlyMap<string, StrategyHooks> = new Map([
  ['/namespaces', namespace],
  ['/namespaces/status', { applyDefaults: namespace.applyDefaults! }],
  ['/namespaces/finalize', { applyDefaults: namespace.applyDefaults! }],
  ['/secrets', secret],
  ['/limitranges', { defaultName: () => crypto.randomUUID() }],
  ['/serviceaccounts', serviceAccount],
  ['/nodes', { prepareForUpdate: withoutNew('spec', 'configSource') }],
  ['/nodes/status', { prepareForUpdate: withoutNew('status', 'config') }],
  ['discovery.k8s.io/endpointslices', endpointSlice],
  ['resource.k8s.io/devicetaintrules', deviceTaintRule],
  ['/persistentvolumeclaims', claim],
  ['/persistentvolumes', volume],
  ['/persistentvolumes/status', volumeStatus],
  ['/services', service],
  ['/pods', podHooks],
  ['/pods/status', podStatusHooks],
  ['/pods/ephemeralcontainers', ephemeralContainersHooks],
  ['/pods/resize', resizeHooks],
  ['apps/daemonsets', daemonSetHooks],
  ['apps/daemonsets/status', daemonSetStatusHooks],
  ['autoscaling/horizontalpodautoscalers', autoscaler],
  ['autoscaling/horizontalpodautoscalers/status', autoscaler],
  ['batch/jobs', job],
  ['batch/jobs/status', lentLabels],
  ['/replicationcontrollers/status', lentLabels],
  ['apiextensions.k8s.io/customresourcedefinitions', definition],
  ['apiregistration.k8s.io/apiservices', apiService],
  ['certificates.k8s.io/certificatesigningrequests', certificateRequest],
  ['certificates.k8s.io/certificatesigningrequests/approval', conditionTimes],
  ['certificates.k8s.io/certificatesigningrequests/status', signing],
]);
