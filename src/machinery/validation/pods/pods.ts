import { isNumeric } from '../../../util/go-numbers.ts';
import { deepCopy, deepEqual, flatKey, type JsonObject, type KubeObject } from '../../api/object.ts';
import { byName, copyFields, has, part, parts, text } from '../../meta/checks.ts';
import { structure, structureDiff } from '../../meta/structures.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import type { Validator } from '../shared/validator.ts';
import { isMirror, NO_PATH, podAnnotationChanges, podAnnotationErrors, profileMismatches } from './annotations.ts';
import { imageSpaceErrors } from './containers.ts';
import { validateResize } from './resize.ts';
import { tolerationErrors } from './scheduling.ts';
import { validatePodSpec } from './spec.ts';
import { validatePodStatus } from './status.ts';
import { validatePodTemplate } from './template.ts';

const LISTS = ['containers', 'initContainers'];
const ANNOTATIONS = 'metadata.annotations';
const MAX_INT32 = 2147483647;
const ALLOWED =
  'pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)';

/** Causes in the spec of a pod, with what only pods and no templates are held to. */
function validateWholePod(pod: KubeObject, old?: KubeObject): StatusCause[] {
  const spec = part(pod, 'spec');
  const out = [
    ...podAnnotationErrors(pod.metadata, spec, ANNOTATIONS),
    ...validatePodSpec(spec, 'spec', {
      metadata: pod.metadata,
      ...(old === undefined ? {} : { old: part(old, 'spec') }),
    }),
  ];
  if (text(spec.serviceAccountName) === '') {
    for (const [i, volume] of parts(spec, 'volumes').entries()) {
      for (const [j, source] of parts(part(volume, 'projected'), 'sources').entries()) {
        if (!has(source, 'serviceAccountToken')) continue;
        const at = `spec.volumes[${i}].projected.sources[${j}].serviceAccountToken`;
        out.push(causes.forbidden(at, 'must not be specified when serviceAccountName is not set'));
      }
    }
  }
  const images = LISTS.flatMap((key) =>
    parts(spec, key).flatMap((container, i) => imageSpaceErrors(container, `spec.${key}[${i}]`)),
  );
  return [...out, ...images];
}

function validatePod(pod: KubeObject): StatusCause[] {
  const spec = part(pod, 'spec');
  const out = validateWholePod(pod);
  if (parts(spec, 'ephemeralContainers').length > 0) {
    out.push(causes.forbidden('spec.ephemeralContainers', 'cannot be set on create'));
  }
  if (text(spec.nodeName) !== '' && parts(spec, 'schedulingGates').length > 0) {
    out.push(causes.forbidden('spec.nodeName', 'cannot be set until all schedulingGates have been cleared'));
  }
  return [...out, ...profileMismatches(pod.metadata, spec, 'spec')];
}

/** What every change of a pod's spec is held to: the whole pod is looked at again, and its annotations twice. */
function validateAgain(pod: KubeObject, old: KubeObject): StatusCause[] {
  return [
    ...validateWholePod(pod, old),
    ...podAnnotationChanges(pod.metadata, old.metadata, ANNOTATIONS),
    ...podAnnotationErrors(pod.metadata, part(pod, 'spec'), ANNOTATIONS),
  ];
}

function validateTolerations(spec: JsonObject, old: JsonObject): StatusCause[] {
  const keyOf = ({ tolerationSeconds: _, ...toleration }: JsonObject): string => flatKey(toleration);
  const now = new Set(parts(spec, 'tolerations').map(keyOf));
  const kept = parts(old, 'tolerations').every((before) => now.has(keyOf(before)));
  if (kept) return tolerationErrors(parts(spec, 'tolerations'), 'spec.tolerations');
  return [causes.forbidden('spec.tolerations', 'existing toleration can not be modified except its tolerationSeconds')];
}

function validateGates(spec: JsonObject, old: JsonObject): StatusCause[] {
  const before = byName(parts(old, 'schedulingGates'));
  // A repeated name is reported once, at its last position.
  const positions = new Map(parts(spec, 'schedulingGates').map(({ name }, i) => [name, i]));
  return [...positions].flatMap(([name, i]) => {
    if (before.has(name)) return [];
    const why = `only deletion is allowed, but found new scheduling gate '${text(name)}'`;
    return [causes.forbidden(`spec.schedulingGates[${i}].name`, why)];
  });
}

interface Deadline {
  errors: StatusCause[];
  /** Nothing else is looked at. */
  stop: boolean;
}

function validateDeadline(spec: JsonObject, old: JsonObject): Deadline {
  const at = 'spec.activeDeadlineSeconds';
  const [value, before] = [spec.activeDeadlineSeconds, old.activeDeadlineSeconds];
  const error = (why: string, stop: boolean) => ({ errors: [causes.invalid(at, value ?? null, why)], stop });
  if (!isNumeric(value)) {
    if (!isNumeric(before)) return { errors: [], stop: false };
    return error('must not update from a positive integer to nil value', false);
  }
  if (value < 0 || value > MAX_INT32) return error(`must be between 0 and ${MAX_INT32}, inclusive`, true);
  if (isNumeric(before) && value > before) return error('must be less than or equal to previous value', true);
  return { errors: [], stop: false };
}

/** The spec with all that an update may change taken from the old one. */
function leveled(spec: JsonObject, old: JsonObject): JsonObject {
  const out = deepCopy(spec);
  for (const key of LISTS) {
    const before = parts(old, key);
    for (const [i, container] of parts(out, key).entries()) copyFields(before[i] ?? {}, container, ['image']);
  }
  copyFields(old, out, ['activeDeadlineSeconds', 'tolerations', 'schedulingGates']);
  if (Number(old.terminationGracePeriodSeconds) < 0 && spec.terminationGracePeriodSeconds === 1) {
    copyFields(old, out, ['terminationGracePeriodSeconds']);
  }
  if (parts(old, 'schedulingGates').length === 0) return out;
  copyFields(old, out, ['nodeSelector']);
  const affinity = { ...part(out, 'affinity') };
  copyFields(part(old, 'affinity'), affinity, ['nodeAffinity']);
  if (Object.keys(affinity).length > 0 || has(old, 'affinity')) out.affinity = affinity;
  else delete out.affinity;
  return out;
}

const LISTED = ['matchExpressions', 'matchFields'];

/** What a pod that waits at a gate asks of its node may only become narrower. */
function validateNarrowing(spec: JsonObject, old: JsonObject): StatusCause[] {
  if (parts(old, 'schedulingGates').length === 0) return [];
  const [now, before] = [part(spec, 'nodeSelector'), part(old, 'nodeSelector')];
  const out: StatusCause[] = [];
  if (Object.keys(before).some((key) => now[key] !== before[key])) {
    const why = 'only additions to spec.nodeSelector are allowed (no mutations or deletions)';
    out.push(causes.invalid('spec.nodeSelector', now, why));
  }
  const key = 'requiredDuringSchedulingIgnoredDuringExecution';
  const required = (of: JsonObject) => part(part(part(of, 'affinity'), 'nodeAffinity'), key);
  const [terms, termsBefore] = [parts(required(spec), 'nodeSelectorTerms'), parts(required(old), 'nodeSelectorTerms')];
  const at = `spec.affinity.nodeAffinity.${key}.nodeSelectorTerms`;
  if (termsBefore.length === 0) return out;
  if (terms.length !== termsBefore.length) {
    out.push(
      causes.invalid(
        at,
        terms.length === 0 ? null : structure('NodeSelectorTerm', terms),
        'no additions/deletions to non-empty NodeSelectorTerms list are allowed',
      ),
    );
    return out;
  }
  for (const [i, term] of terms.entries()) {
    const [now, was] = [term, termsBefore[i]!].map((one) => LISTED.map((list) => parts(one, list))) as [
      JsonObject[][],
      JsonObject[][],
    ];
    // A term without conditions selects nothing: adding one would let it select.
    const selects = was.some((list) => list.length > 0) || now.every((list) => list.length === 0);
    if (selects && was.every((list, j) => deepEqual(now[j]!.slice(0, list.length), list))) continue;
    const why = 'only additions are allowed (no mutations or deletions)';
    out.push(causes.invalid(`${at}[${i}]`, structure('NodeSelectorTerm', term), why));
  }
  return out;
}

/** Causes in a changed pod: little of its spec may change. */
function validatePodUpdate(pod: KubeObject, old: KubeObject): StatusCause[] {
  const [spec, before] = [part(pod, 'spec'), part(old, 'spec')];
  const out = validateAgain(pod, old);
  for (const key of LISTS) {
    const containers = parts(spec, key);
    if (containers.length !== parts(before, key).length) {
      return [...out, causes.forbidden(`spec.${key}`, 'pod updates may not add or remove containers')];
    }
    for (const [i, container] of containers.entries()) {
      const at = `spec.${key}[${i}]`;
      if (text(container.image) === '') out.push(causes.required(`${at}.image`));
      out.push(...imageSpaceErrors(container, at));
    }
  }
  const deadline = validateDeadline(spec, before);
  out.push(...deadline.errors);
  if (deadline.stop) return out;
  out.push(...validateTolerations(spec, before), ...validateGates(spec, before), ...validateNarrowing(spec, before));
  const fixed = leveled(spec, before);
  if (deepEqual(fixed, before)) return out;
  out.push(causes.forbidden('spec', `${ALLOWED}\n${structureDiff('PodSpec', before, fixed)}`));
  return out;
}

/** Ephemeral containers are only ever added. */
function validateEphemeralUpdate(pod: KubeObject, old: KubeObject): StatusCause[] {
  if (isMirror(old.metadata)) return [causes.forbidden(NO_PATH, 'static pods do not support ephemeral containers')];
  const out = validateAgain(pod, old);
  const now = byName(parts(part(pod, 'spec'), 'ephemeralContainers'));
  for (const before of parts(part(old, 'spec'), 'ephemeralContainers')) {
    const container = now.get(before.name);
    if (container !== undefined && deepEqual(container, before)) continue;
    const what =
      container === undefined ? 'removed\n' : `changed\n${structureDiff('EphemeralContainer', before, container)}`;
    const why = `existing ephemeral containers ${JSON.stringify(before.name)} may not be ${what}`;
    out.push(causes.forbidden('spec.ephemeralContainers', why));
  }
  return out;
}

/** Pods and PodTemplates. */
export const podValidators: readonly [string, Validator][] = [
  ['/pods', { create: validatePod, update: validatePodUpdate }],
  ['/pods/status', { update: validatePodStatus }],
  ['/pods/ephemeralcontainers', { update: validateEphemeralUpdate }],
  ['/pods/resize', { update: (pod, old) => validateResize(pod, old, validateWholePod(pod, old)) }],
  ['/podtemplates', { create: (object) => validatePodTemplate(part(object, 'template'), 'template') }],
];
