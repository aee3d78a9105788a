import { isEnabled } from '../../../machinery/api/features.ts';
import { objectAt, objectsAt } from '../../../machinery/api/fields.ts';
import { deepCopy, isObject, type JsonObject, type JsonValue } from '../../../machinery/api/object.ts';
import { formatTime } from '../../../machinery/api/time.ts';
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

/** Takes away a field that is no more, or not yet: it stays only where it was. */
const withoutNew =
  (part: string, key: string): NonNullable<StrategyHooks['prepareForUpdate']> =>
  (object, old) => {
    if (objectAt(old, part)[key] === undefined) delete objectAt(object, part)[key];
  };

const nodeStatus: StrategyHooks = {
  prepareForUpdate: (node, old, context) => {
    withoutNew('status', 'config')(node, old, context);
    const [info, before] = [
      objectAt(objectAt(node, 'status'), 'nodeInfo'),
      objectAt(objectAt(old, 'status'), 'nodeInfo'),
    ];
    if (!isEnabled(context.gates, 'KubeletInUserNamespace') && before.runningInUserNamespace === undefined)
      delete info.runningInUserNamespace;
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

export const coreHooks: readonly (readonly [string, StrategyHooks])[] = [
  ['/namespaces', namespace],
  ['/namespaces/status', { applyDefaults: namespace.applyDefaults! }],
  ['/namespaces/finalize', { applyDefaults: namespace.applyDefaults! }],
  ['/secrets', secret],
  ['/limitranges', { defaultName: () => crypto.randomUUID() }],
  ['/serviceaccounts', serviceAccount],
  ['/nodes', { prepareForUpdate: withoutNew('spec', 'configSource') }],
  ['/nodes/status', nodeStatus],
  ['/persistentvolumeclaims', claim],
  ['/persistentvolumes', volume],
  ['/persistentvolumes/status', volumeStatus],
  ['/services', service],
  ['/pods', podHooks],
  ['/pods/status', podStatusHooks],
  ['/pods/ephemeralcontainers', ephemeralContainersHooks],
  ['/pods/resize', resizeHooks],
];
