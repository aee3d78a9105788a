import { isOn } from '../../api/features.ts';
import { deepCopy, deepEqual, isObject, type JsonObject, type KubeObject, type ObjectMeta } from '../../api/object.ts';
import {
  copyFields,
  has,
  integer,
  nonNegative,
  part,
  parts,
  requiredOneOf,
  text,
  unchanged,
} from '../../meta/checks.ts';
import { dnsLabelErrors } from '../../meta/names.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { validateSelection } from '../pods/template.ts';
import { labelSelectorErrors } from '../shared/label-selector.ts';
import type { Validator } from '../shared/validator.ts';
import { isTimeZone, scheduleError } from './cron.ts';
import { validateJobTemplate } from './job-spec.ts';
import { validateJobStatus } from './job-status.ts';

/** Labels of a Job's pods that are made from its name or its uid. */
const GENERATED = [
  ['controller-uid', 'uid'],
  ['job-name', 'name'],
  ['batch.kubernetes.io/controller-uid', 'uid'],
  ['batch.kubernetes.io/job-name', 'name'],
] as const;

const templateLabels = (job: KubeObject): JsonObject =>
  part(part(part(part(job, 'spec'), 'template'), 'metadata'), 'labels');

/** An update needs the prefixed labels only if the Job had both. */
function validateGenerated(job: KubeObject, old?: KubeObject): StatusCause[] {
  const spec = part(job, 'spec');
  if (spec.manualSelector === true || !isObject(spec.selector)) return [];
  const labels = templateLabels(job);
  const needsPrefixed =
    old === undefined || GENERATED.slice(2).every(([key]) => Object.hasOwn(templateLabels(old), key));
  const expected: Record<string, string> = {};
  const out: StatusCause[] = [];
  for (const [key, source] of GENERATED.slice(0, needsPrefixed ? 4 : 2)) {
    const value = job.metadata[source] ?? '';
    expected[key] = value;
    const at = `spec.template.metadata.labels[${key}]`;
    if (!Object.hasOwn(labels, key)) out.push(causes.required(at, `must be '${value}'`));
    else if (labels[key] !== value) out.push(causes.invalid(at, labels, `must be '${value}'`));
  }
  const matched = validateSelection(spec.selector, { metadata: { labels: expected } }, '').length === 0;
  return matched ? out : [...out, causes.invalid('spec.selector', spec.selector, '`selector` not auto-generated')];
}

function validateJobSpec(spec: JsonObject): StatusCause[] {
  const { selector } = spec;
  return [
    ...validateJobTemplate(spec, 'spec'),
    ...(isObject(selector) ? labelSelectorErrors(selector, 'spec.selector') : [causes.required('spec.selector')]),
    ...validateSelection(selector, part(spec, 'template'), 'spec.template'),
  ];
}

/** The pods of an indexed Job get its name and their index as host name. */
function validateHostNames(job: KubeObject): StatusCause[] {
  const spec = part(job, 'spec');
  const completions = integer(spec.completions);
  if (spec.completionMode !== 'Indexed' || completions <= 0) return [];
  const name = job.metadata.name ?? '';
  const host = `${name}-${completions - 1}`;
  if (dnsLabelErrors(host).length === 0) return [];
  return [causes.invalid('metadata.name', name, `will not able to create pod with invalid DNS label: ${host}`)];
}

const validateJob = (job: KubeObject, old?: KubeObject): StatusCause[] => [
  ...validateGenerated(job, old),
  ...validateJobSpec(part(job, 'spec')),
  ...validateHostNames(job),
];

function validateCompletions(spec: JsonObject, old: JsonObject): StatusCause[] {
  const at = 'spec.completions';
  const { completions } = spec;
  if (spec.completionMode !== 'Indexed') return unchanged(completions, old.completions, at);
  if (completions === old.completions || typeof completions !== 'number' || completions === spec.parallelism) return [];
  return [causes.invalid(at, completions, 'can only be modified in tandem with spec.parallelism')];
}

const isTrue = (object: JsonObject, type: string) =>
  parts(object, 'conditions').some((condition) => condition.type === type && condition.status === 'True');

/** Whether a Job rests: what its pods ask of nodes may change then. */
function rests(job: KubeObject): boolean {
  const status = part(job, 'status');
  if (part(job, 'spec').suspend !== true || integer(status.active) !== 0) return false;
  return !has(status, 'startTime') || isTrue(status, 'Suspended');
}

/** Takes where pods may run from the new spec, in place. */
function takeScheduling(pod: JsonObject, spec: JsonObject): void {
  copyFields(pod, spec, ['nodeSelector', 'tolerations', 'schedulingGates']);
  const affinity = { ...part(spec, 'affinity') };
  copyFields(part(pod, 'affinity'), affinity, ['nodeAffinity']);
  if (Object.keys(affinity).length > 0 || has(pod, 'affinity')) spec.affinity = affinity;
  else delete spec.affinity;
}

function takeResources(pod: JsonObject, spec: JsonObject): void {
  for (const key of ['containers', 'initContainers']) {
    const containers = parts(pod, key);
    const before = parts(spec, key);
    if (containers.length !== before.length) continue;
    for (const [i, container] of before.entries()) {
      if (container.name === containers[i]!.name) copyFields(containers[i]!, container, ['resources']);
    }
  }
}

/** Compares the new template with the old one, which first gets all that may change. */
function validateTemplateUpdate(job: KubeObject, old: KubeObject): StatusCause[] {
  const [template, before] = [part(part(job, 'spec'), 'template'), part(part(old, 'spec'), 'template')];
  if (!rests(old)) return unchanged(template, before, 'spec.template', 'PodTemplateSpec');
  const allowed = deepCopy(before);
  const [pod, spec] = [part(template, 'spec'), part(allowed, 'spec')];
  if (isOn('MutableSchedulingDirectivesForSuspendedJobs') || !has(part(old, 'status'), 'startTime')) {
    takeScheduling(pod, spec);
    allowed.metadata = { ...part(allowed, 'metadata') };
    copyFields(part(template, 'metadata'), allowed.metadata, ['labels', 'annotations']);
  }
  if (!isOn('MutablePodResourcesForSuspendedJobs'))
    return unchanged(template, allowed, 'spec.template', 'PodTemplateSpec');
  takeResources(pod, spec);
  return unchanged(template.spec, allowed.spec, 'spec.template.spec', 'PodSpec');
}

/** What stays in a Job's spec, and upstream's types of structures among it. */
const FIXED: readonly [key: string, type?: string][] = [
  ['completionMode'],
  ['podFailurePolicy', 'PodFailurePolicy'],
  ['backoffLimitPerIndex'],
  ['managedBy'],
  ['successPolicy', 'SuccessPolicy'],
];

function validateJobUpdate(job: KubeObject, old: KubeObject): StatusCause[] {
  const [spec, before] = [part(job, 'spec'), part(old, 'spec')];
  const isOnce = isOn('JobUpdateValidatedOnce');
  return [
    ...(isOnce ? [] : validateJob(job, old)),
    ...validateJobSpec(spec),
    ...validateCompletions(spec, before),
    ...unchanged(spec.selector, before.selector, 'spec.selector'),
    ...validateTemplateUpdate(job, old),
    ...FIXED.flatMap(([key, type]) => unchanged(spec[key], before[key], `spec.${key}`, type)),
    ...(isOnce ? validateHostNames(job) : []),
  ];
}

const ZONE_PART = /^[A-Za-z.\-_0-9+]{1,14}$/;
const MAX_CRON_JOB_NAME = 52;
const CONCURRENCY = ['Allow', 'Forbid', 'Replace'];

function validateSchedule(spec: JsonObject, old: JsonObject | undefined): StatusCause[] {
  const at = 'spec.schedule';
  const schedule = text(spec.schedule);
  if (schedule === '') return [causes.required(at)];
  const error = scheduleError(schedule);
  const out = error === undefined ? [] : [causes.invalid(at, schedule, error)];
  if (!schedule.includes('TZ')) return out;
  const allowed = text(old?.schedule).includes('TZ');
  if (allowed && !has(spec, 'timeZone')) return out;
  const why = allowed
    ? 'cannot use both timeZone field and TZ or CRON_TZ in schedule'
    : 'cannot use TZ or CRON_TZ in schedule, use timeZone field instead';
  return [...out, causes.invalid(at, schedule, why)];
}

function validateTimeZone(zone: string): StatusCause[] {
  const at = 'spec.timeZone';
  if (zone === '') return [causes.invalid(at, zone, 'timeZone must be nil or non-empty string')];
  const unknown = causes.invalid(at, zone, `unknown time zone ${zone}`);
  for (const segment of zone.split('/')) {
    if (segment === '.' || segment === '..' || segment.startsWith('-') || !ZONE_PART.test(segment)) return [unknown];
  }
  const out: StatusCause[] = [];
  if (zone.toLowerCase() === 'local') {
    const why = 'timeZone must be an explicit time zone as defined in https://www.iana.org/time-zones';
    out.push(causes.invalid(at, zone, why));
  }
  return zone === 'Local' || isTimeZone(zone) ? out : [...out, unknown];
}

function validateCronJob(cronJob: KubeObject, old?: KubeObject): StatusCause[] {
  const spec = part(cronJob, 'spec');
  const before = old === undefined ? undefined : part(old, 'spec');
  const job = part(part(spec, 'jobTemplate'), 'spec');
  const at = 'spec.jobTemplate.spec';
  const out = [...validateSchedule(spec, before), ...nonNegative(spec, 'spec', ['startingDeadlineSeconds'])];
  if (typeof spec.timeZone === 'string' && before?.timeZone !== spec.timeZone) {
    out.push(...validateTimeZone(spec.timeZone));
  }
  out.push(...requiredOneOf(spec.concurrencyPolicy, 'spec.concurrencyPolicy', CONCURRENCY));
  out.push(...validateJobTemplate(job, at));
  if (has(job, 'selector')) {
    out.push(causes.invalid(`${at}.selector`, job.selector, '`selector` will be auto-generated'));
  }
  if (job.manualSelector === true) {
    out.push(causes.notSupported(`${at}.manualSelector`, true, ['nil', 'false']));
  }
  return [...out, ...nonNegative(spec, 'spec', ['successfulJobsHistoryLimit', 'failedJobsHistoryLimit'])];
}

function validateNewCronJob(cronJob: KubeObject): StatusCause[] {
  const { name = '' } = cronJob.metadata;
  const out = validateCronJob(cronJob);
  if (name.length <= MAX_CRON_JOB_NAME) return out;
  return [...out, causes.invalid('metadata.name', name, `must be no more than ${MAX_CRON_JOB_NAME} characters`)];
}

/** A Job gets the labels that are made for its pods, where neither has any, when it is stored, and not before. */
function ownMetadata(job: KubeObject): ObjectMeta {
  const { labels, ...others } = job.metadata;
  const generated = part(part(part(job, 'spec'), 'template'), 'metadata').labels;
  const made = new Set<string>(GENERATED.map(([key]) => key));
  const onlyMade = Object.keys(labels ?? {}).every((key) => made.has(key));
  return onlyMade && deepEqual(labels ?? null, generated ?? null) ? others : job.metadata;
}

/** Jobs and CronJobs. */
export const batchValidators: readonly [string, Validator][] = [
  ['batch/jobs', { create: (job) => validateJob(job), update: validateJobUpdate, metadata: ownMetadata }],
  ['batch/jobs/status', { update: validateJobStatus }],
  ['batch/cronjobs', { create: validateNewCronJob, update: validateCronJob }],
];
