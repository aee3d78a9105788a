import { mapOf, objects, text } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { releaseOf } from '../../machinery/api/releases.ts';
import { internalError, invalid, type StatusCause } from '../../machinery/status/status.ts';
import { aggregate } from '../../util/go-strings.ts';
import {
  asksNothing,
  compareLevels,
  type Demand,
  LABELS,
  type Policy,
  type PolicyReading,
  readPolicy,
  sameDemand,
  show,
} from '../config/admission/pod-security.ts';
import type { Attributes, Plugin } from '../context/context.ts';
import { refusal } from './chain.ts';
import { builtinRow, lookUpEach, namespaceLabels } from './lookup.ts';
import type { Pod } from './pod-security/faults.ts';
import { details, newestVersion, reasons, violations } from './pod-security/registry.ts';
import { lastingContainersOf, templateOf, workloads } from './pods.ts';

const pods = builtinRow('v1', 'pods');

/** Pods of a namespace that are looked at when it asks for more. */
const MAX_PODS = 3000;

const settings = ({ ctx }: Attributes) => ctx.config.admission.PodSecurity;
const policyOf = (attributes: Attributes, labels: Readonly<Record<string, string>> = {}): PolicyReading =>
  readPolicy(labels, settings(attributes).defaults);

const hasExemptClass = (attributes: Attributes, spec: JsonObject): boolean =>
  text(spec.runtimeClassName) !== '' &&
  settings(attributes).exemptions.runtimeClasses.includes(text(spec.runtimeClassName));

const note = ({ ctx }: Attributes, key: string, value: string) =>
  ctx.annotate?.(`pod-security.kubernetes.io/${key}`, value);

/** Counts in the metrics whether a pod met what was asked of it. */
function count(attributes: Attributes, mode: keyof Policy, { level, version }: Demand, allowed: boolean): void {
  const { ctx, operation, resource, subresource } = attributes;
  const request = { operation, resource: resource.resource, subresource };
  const isFuture = version !== 'latest' && version > newestVersion(releaseOf(ctx.config));
  ctx.admissionMetrics.podSecurity.evaluated(request, {
    mode,
    level,
    version: isFuture ? 'future' : version,
    allowed,
  });
}

function countError({ ctx, operation, resource, subresource }: Attributes, isFatal: boolean): void {
  ctx.admissionMetrics.podSecurity.failed({ operation, resource: resource.resource, subresource }, isFatal);
}

/** Notes that nothing is asked, and why. */
function exempt(attributes: Attributes, by: 'namespace' | 'user' | 'runtimeClass'): void {
  const { ctx, operation, resource, subresource } = attributes;
  note(attributes, 'exempt', by);
  ctx.admissionMetrics.podSecurity.exempted({ operation, resource: resource.resource, subresource });
}

/** Whether nothing is asked of the namespace or the user, which the audit record tells. */
function isExempt(attributes: Attributes): boolean {
  const { namespaces, usernames } = settings(attributes).exemptions;
  const byNamespace = namespaces.includes(attributes.namespace);
  if (!byNamespace && !usernames.includes(attributes.ctx.user.name)) return false;
  exempt(attributes, byNamespace ? 'namespace' : 'user');
  return true;
}

const lineOf = ({ field, message }: StatusCause) => `${field}: ${message}`;

const wouldViolate = (demand: Demand, found: string) =>
  `would violate PodSecurity ${JSON.stringify(show(demand))}: ${found}`;

/** Refuses a pod that violates what is enforced, warns of what is warned of, and tells the audit record the rest. */
function evaluate(attributes: Attributes, { policy, faults }: PolicyReading, pod: Pod, enforces: boolean): void {
  if (hasExemptClass(attributes, pod.spec)) {
    exempt(attributes, 'runtimeClass');
    return;
  }
  const { enforce, audit, warn } = policy;
  const release = releaseOf(attributes.ctx.config);
  if (faults.length > 0) {
    note(attributes, 'error', `Failed to parse policy: ${aggregate(faults.map(lineOf))}`);
    countError(attributes, false);
  }
  if (enforces) note(attributes, 'enforce-policy', show(enforce));
  const audited = attributes.ctx.annotate === undefined ? [] : violations(audit, pod, release);
  if (audited.length > 0) {
    note(attributes, 'audit-violations', wouldViolate(audit, details(audited)));
    count(attributes, 'audit', audit, false);
  }
  const enforced = enforces ? violations(enforce, pod, release) : [];
  if (enforces) count(attributes, 'enforce', enforce, enforced.length === 0);
  if (enforced.length > 0) {
    const why = `violates PodSecurity ${JSON.stringify(show(enforce))}: ${details(enforced)}`;
    throw refusal(attributes, why);
  }
  const warned = violations(warn, pod, release);
  if (warned.length === 0) return;
  attributes.ctx.warnings.push(wouldViolate(warn, details(warned)));
  count(attributes, 'warn', warn, false);
}

/** Whether an update of a pod changes what the checks look at: which containers there are, and their images. */
function isSignificant(spec: JsonObject, old: JsonObject): boolean {
  for (const list of ['containers', 'initContainers']) {
    if (objects(spec[list]).length !== objects(old[list]).length) return true;
  }
  const before = lastingContainersOf(old);
  if (lastingContainersOf(spec).some(({ image }, i) => image !== before[i]?.image)) return true;
  const images = new Map(objects(old.ephemeralContainers).map(({ name, image }) => [name, image]));
  return objects(spec.ephemeralContainers).some(({ name, image }) => !images.has(name) || images.get(name) !== image);
}

async function validatePod(attributes: Attributes): Promise<void> {
  if (isExempt(attributes)) return;
  const labels = await namespaceLabels(attributes.ctx, attributes.namespace);
  if (labels === undefined) {
    countError(attributes, true);
    throw internalError(`failed to lookup namespace ${JSON.stringify(attributes.namespace)}`);
  }
  const reading = policyOf(attributes, labels);
  if (reading.faults.length === 0 && asksNothing(reading.policy)) {
    note(attributes, 'enforce-policy', 'privileged:latest');
    count(attributes, 'enforce', reading.policy.enforce, true);
    return;
  }
  const { metadata, spec } = attributes.object!;
  const pod = { metadata, spec: mapOf(spec) };
  if (attributes.old !== undefined && !isSignificant(pod.spec, mapOf(attributes.old.spec))) return;
  evaluate(attributes, reading, pod, true);
}

async function validateWorkload(attributes: Attributes): Promise<void> {
  if (isExempt(attributes)) return;
  const template = templateOf(`${attributes.resource.group}/${attributes.resource.resource}`, attributes.object!);
  if (template === undefined) return;
  const labels = await namespaceLabels(attributes.ctx, attributes.namespace);
  if (labels === undefined) return;
  const reading = policyOf(attributes, labels);
  const { audit, warn } = reading.policy;
  if (reading.faults.length === 0 && audit.level === 'privileged' && warn.level === 'privileged') return;
  evaluate(attributes, reading, template, false);
}

/** A warning for a namespace that asks for something and is exempt from it. */
function exemptionWarning(attributes: Attributes, { metadata }: KubeObject, policy: Policy): string | undefined {
  const { defaults } = settings(attributes);
  const same = (['enforce', 'audit', 'warn'] as const).every(
    (mode) =>
      sameDemand(policy[mode], defaults[mode]) ||
      (policy[mode].level === 'privileged' && defaults[mode].level === 'privileged'),
  );
  if (asksNothing(policy) || same) return undefined;
  const labels = metadata.labels ?? {};
  const told = (['enforce', 'audit', 'warn'] as const)
    .filter((mode) => policy[mode].level !== 'privileged' && LABELS[mode].some((key) => Object.hasOwn(labels, key)))
    .map((mode) => `${mode}=${show(policy[mode])}`);
  const name = JSON.stringify(metadata.name);
  return `namespace ${name} is exempt from Pod Security, and the policy (${told.join(', ')}) will be ignored`;
}

interface CheckedPod {
  name: string;
  /** Undefined if the pod complies. */
  why: string | undefined;
}

/** Checks up to `MAX_PODS` of a namespace's pods that are not exempt, the first of each controller before its others. */
async function checkPods(attributes: Attributes, demand: Demand): Promise<{ checked: CheckedPod[]; total: number }> {
  const seen = new Set<string>();
  const first: CheckedPod[] = [];
  const more: CheckedPod[] = [];
  let total = 0;
  for await (const { metadata, spec } of lookUpEach(attributes.ctx, pods, attributes.name)) {
    if (hasExemptClass(attributes, mapOf(spec))) continue;
    total++;
    const owner = metadata.ownerReferences?.find(({ controller }) => controller === true)?.uid;
    const group = owner !== undefined && seen.has(owner) ? more : first;
    if (group.length === MAX_PODS) continue;
    // Parsed strings may be slices of the pod's whole text, which a copy does not keep alive.
    if (owner !== undefined) seen.add(structuredClone(owner));
    const faults = violations(demand, { metadata, spec: mapOf(spec) }, releaseOf(attributes.ctx.config));
    group.push(structuredClone({ name: metadata.name ?? '', why: faults.length === 0 ? undefined : reasons(faults) }));
  }
  return { checked: [...first, ...more].slice(0, MAX_PODS), total };
}

const others = (count: number) =>
  count === 1 ? '' : count === 2 ? ' (and 1 other pod)' : ` (and ${count - 1} other pods)`;

/** What the pods that a namespace has do beyond what it now asks of new ones. */
async function namespaceWarnings(attributes: Attributes, demand: Demand): Promise<string[]> {
  const { name } = attributes;
  const { checked, total } = await checkPods(attributes, demand);
  const found = Map.groupBy(checked, ({ why }) => why);
  found.delete(undefined);
  const warnings: string[] = [];
  if (checked.length < total) {
    const part = `the first ${checked.length} of ${total} existing pods`;
    warnings.push(`new PodSecurity enforce level only checked against ${part}`);
  }
  if (found.size > 0) {
    const level = `the new PodSecurity enforce level ${JSON.stringify(show(demand))}`;
    warnings.push(`existing pods in namespace ${JSON.stringify(name)} violate ${level}`);
  }
  const told = [...found].map(
    ([why, same]) => `${same.map((pod) => pod.name).sort()[0]}${others(same.length)}: ${why}`,
  );
  return [...warnings, ...told.sort()];
}

async function validateNamespace(attributes: Attributes): Promise<void> {
  const { ctx, object, old, name } = attributes;
  const { policy, faults } = policyOf(attributes, object!.metadata.labels);
  const before = old === undefined ? undefined : policyOf(attributes, old.metadata.labels);
  const changed = before === undefined || JSON.stringify(before.faults) !== JSON.stringify(faults);
  if (faults.length > 0 && (before?.faults.length === 0 || changed)) {
    throw invalid({ group: '', name: 'Namespace' }, name, faults);
  }
  if (before !== undefined) {
    const { enforce } = before.policy;
    if (sameDemand(policy.enforce, enforce) || policy.enforce.level === 'privileged') return;
    if (policy.enforce.version === enforce.version && compareLevels(policy.enforce.level, enforce.level) < 1) return;
  }
  if (settings(attributes).exemptions.namespaces.includes(name)) {
    const warning = exemptionWarning(attributes, object!, policy);
    if (warning !== undefined) ctx.warnings.push(warning);
  } else if (before !== undefined) ctx.warnings.push(...(await namespaceWarnings(attributes, policy.enforce)));
}

/**
 * The Pod Security Standards, as the labels of a namespace ask for them: refuses pods, warns of them and of templates
 * of pods, and tells who asks for more than its pods meet.
 */
export const podSecurity: Plugin = {
  name: 'PodSecurity',
  resources: ['/namespaces', '/pods', '/pods/ephemeralcontainers', '/pods/resize', ...workloads],
  operations: ['CREATE', 'UPDATE'],
  validate: async (attributes) => {
    const { resource } = attributes.resource;
    if (resource === 'namespaces') await validateNamespace(attributes);
    else if (resource === 'pods') await validatePod(attributes);
    else await validateWorkload(attributes);
  },
};
