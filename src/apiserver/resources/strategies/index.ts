import { objectAt, objectsAt } from '../../../machinery/api/fields.ts';
import { deepEqual, EmptyMap, type JsonObject, type JsonValue, membersInOrder } from '../../../machinery/api/object.ts';
import { formatTime } from '../../../machinery/api/time.ts';
import { LOCAL, withAvailability } from '../api-service-availability.ts';
import { labelsOfTemplate } from '../default-functions.ts';
import { autoscalerHooks, autoscalerStatusHooks } from './autoscaler.ts';
import { certificateHooks } from './certificates.ts';
import { coreHooks } from './core.ts';
import { daemonSetHooks, daemonSetStatusHooks } from './daemon-set.ts';
import { disruptionBudgetHooks } from './disruption-budget.ts';
import { assign, resetMetadata, resetMetadataForStatus, type StrategyHooks } from './hooks.ts';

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

const JOB_LABELS = ['controller-uid', 'batch.kubernetes.io/controller-uid'] as const;
const JOB_NAMES = ['job-name', 'batch.kubernetes.io/job-name'] as const;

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
    spec.selector = { ...selector, matchLabels: membersInOrder(matchLabels) };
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

/** As upstream, a changed `deletionTimestamp` is left to validation. */
const apiServiceStatus: StrategyHooks = {
  resetMetadata: (object, old) => {
    const { deletionTimestamp } = object.metadata;
    resetMetadataForStatus(object, old);
    assign(object.metadata, 'deletionTimestamp', deletionTimestamp);
  },
};

/** Hooks by `group/resource` or `group/resource/subresource`. */
export const strategyHooks: ReadonlyMap<string, StrategyHooks> = new Map([
  ...coreHooks,
  ...certificateHooks,
  ['discovery.k8s.io/endpointslices', endpointSlice],
  ['resource.k8s.io/devicetaintrules', deviceTaintRule],
  ['resource.k8s.io/resourceslices', { countsDroppedFields: true }],
  ['apps/daemonsets', daemonSetHooks],
  ['apps/daemonsets/status', daemonSetStatusHooks],
  ['autoscaling/horizontalpodautoscalers', autoscalerHooks],
  ['autoscaling/horizontalpodautoscalers/status', autoscalerStatusHooks],
  ['policy/poddisruptionbudgets', disruptionBudgetHooks],
  ['batch/jobs', job],
  ['batch/jobs/status', lentLabels],
  ['/replicationcontrollers/status', lentLabels],
  ['apiextensions.k8s.io/customresourcedefinitions', definition],
  ['apiregistration.k8s.io/apiservices', apiService],
  ['apiregistration.k8s.io/apiservices/status', apiServiceStatus],
  ['flowcontrol.apiserver.k8s.io/flowschemas/status', { resetMetadata }],
  ['flowcontrol.apiserver.k8s.io/prioritylevelconfigurations/status', { resetMetadata }],
]);
