import { isOn } from '../api/features.ts';
import type { JsonObject, KubeObject, ObjectMeta } from '../api/object.ts';
import { each, part, parts, requiredOneOf, text, texts } from '../meta/checks.ts';
import { cidrErrors, parseCidr } from '../meta/cidr.ts';
import { labelValueErrors, qualifiedNameErrors } from '../meta/labels.ts';
import { structure } from '../meta/structures.ts';
import { causes, type StatusCause } from '../status/status.ts';
import { nodeAnnotationErrors } from './node-annotations.ts';
import { amountErrors } from './shared/resource-names.ts';
import type { Validator } from './shared/validator.ts';

const EFFECTS = ['NoSchedule', 'PreferNoSchedule', 'NoExecute'];
const FEATURE = /^[A-Z][a-zA-Z0-9]*(\/[a-zA-Z][a-zA-Z0-9]*)*$/;
const FINALIZERS = ['kubernetes', 'orphan', 'foregroundDeletion'];

const taintFaults = (node: KubeObject): StatusCause[] =>
  taintErrors(parts(part(node, 'spec'), 'taints'), 'metadata.taints');

function taintErrors(taints: readonly JsonObject[], path: string): StatusCause[] {
  const seen = new Set<string>();
  return taints.flatMap((taint, i) => {
    const at = `${path}[${i}]`;
    const [key, value, effect] = [text(taint.key), text(taint.value), text(taint.effect)];
    const out = each(`${at}.key`, key, qualifiedNameErrors(key));
    const wrong = labelValueErrors(value);
    if (wrong.length > 0) out.push(causes.invalid(`${at}.value`, value, wrong.join(';')));
    out.push(...requiredOneOf(effect, `${at}.effect`, EFFECTS, false));
    const pair = JSON.stringify([key, effect]);
    if (seen.has(pair)) {
      const { message, ...rest } = causes.duplicate(at, structure('Taint', taint));
      out.push({ ...rest, message: `${message}: taints must be unique by key and effect pair` });
    }
    seen.add(pair);
    return out;
  });
}

function amountsFaults(node: KubeObject): StatusCause[] {
  const status = part(node, 'status');
  return ['capacity', 'allocatable'].flatMap((key) =>
    Object.entries(part(status, key)).flatMap(([name, value]) =>
      amountErrors(name, text(value), `status.${key}.${name}`),
    ),
  );
}

const rangesOf = (node: KubeObject) => texts(part(node, 'spec'), 'podCIDRs');

function rangeFaults(node: KubeObject): StatusCause[] {
  const ranges = rangesOf(node);
  const at = 'spec.podCIDRs';
  const out = ranges.flatMap((range, i) => each(`${at}[${i}]`, range, cidrErrors(range)));
  const families = new Set(ranges.map((range) => parseCidr(range)?.family));
  if (ranges.length < 2) return out;
  const wrong = ranges.findIndex((range) => parseCidr(range) === undefined);
  if (wrong >= 0) {
    const why = `invalid CIDR[${wrong}]: <nil> (invalid CIDR address: ${ranges[wrong]})`;
    out.push(causes.internal(at, `invalid PodCIDRs. failed to check with dual stack with error:${why}`));
  } else if (ranges.length === 2 && families.size === 2) return out;
  return [...out, causes.invalid(at, ranges, 'may specify no more than one CIDR for each IP family')];
}

/** A name that is made up becomes a label only once the namespace has been looked at. */
function withoutLabelOfGeneratedName({ metadata }: KubeObject): ObjectMeta {
  if (!metadata.generateName || metadata.labels === undefined) return metadata;
  const { 'kubernetes.io/metadata.name': _, ...labels } = metadata.labels;
  return { ...metadata, labels };
}

/** Swap that a node says it has none of is not told at all. */
function swapFaults(node: KubeObject): StatusCause[] {
  const { capacity } = part(part(part(node, 'status'), 'nodeInfo'), 'swap');
  if (typeof capacity !== 'number' || capacity > 0) return [];
  return [causes.invalid('metadata.nodeSwapStatus.capacity', capacity, 'must be greater than zero')];
}

/** Features that a node declares: paths of names in camel case, sorted, each once. */
function featureFaults(node: KubeObject): StatusCause[] {
  const features = texts(part(node, 'status'), 'declaredFeatures');
  return features.flatMap((feature, i) => {
    const at = (index: number) => `status.declaredFeatures[${index}]`;
    const out = each(at(i), feature, featureNameErrors(feature));
    const next = features[i + 1];
    if (next === undefined || feature < next) return out;
    if (feature === next) return [...out, causes.duplicate(at(i + 1), next)];
    return [...out, causes.invalid(at(i + 1), next, 'list must be sorted alphabetically')];
  });
}

function featureNameErrors(name: string): string[] {
  const fault = `invalid feature name ${JSON.stringify(name)}: must`;
  if (name.length > 253) return [`${fault} be no more than 253 characters`];
  if (FEATURE.test(name)) return [];
  return [
    `${fault} start with an UpperCamelCase segment, with subsequent segments separated by '/' (e.g., MyFeature or MyFeature/mySubFeature), and contain only alphanumeric characters and slashes`,
  ];
}

const validateNode = (node: KubeObject, old?: KubeObject) => [
  ...nodeAnnotationErrors(node, old, taintErrors),
  ...taintFaults(node),
  ...amountsFaults(node),
  ...swapFaults(node),
  ...featureFaults(node),
  ...rangeFaults(node),
];

function addressFaults(node: KubeObject): StatusCause[] {
  const seen = new Set<string>();
  return parts(part(node, 'status'), 'addresses').flatMap((address, i) => {
    const [type, value] = [text(address.type), text(address.address)];
    const pair = JSON.stringify([type, value]);
    if (seen.has(pair)) return [causes.duplicate(`status.addresses[${i}]`, structure('NodeAddress', address))];
    seen.add(pair);
    return [];
  });
}

/** Ranges and the provider's id of a node are given once. */
function fixedFaults(node: KubeObject, old: KubeObject): StatusCause[] {
  const [now, before] = [rangesOf(node), rangesOf(old)];
  const why = (field: string) => `node updates may not change ${field} except from "" to valid`;
  const changes = now.length === before.length ? before.filter((range, i) => range !== now[i]) : before.slice(0, 1);
  const out = changes.map(() => causes.forbidden('spec.podCIDRs', why('podCIDR')));
  const [id, oldId] = [node, old].map((each) => text(part(each, 'spec').providerID));
  if (oldId === '' || oldId === id) return out;
  const at = 'spec.providerID';
  if (!isOn('ProviderIDUpdateErrors')) return [...out, causes.forbidden(at, why('providerID'))];
  return [...out, causes.invalid(at, null, `field cannot be ${id === '' ? 'cleared' : 'modified'} once set`)];
}

/** What upstream checks in the change of a node, of its status as well. */
const validateNodeChange = (node: KubeObject, old: KubeObject) => [
  ...nodeAnnotationErrors(node, old, taintErrors),
  ...amountsFaults(node),
  ...featureFaults(node),
  ...addressFaults(node),
  ...fixedFaults(node, old),
  ...taintFaults(node),
  ...(text(part(node, 'spec').externalID) === text(part(old, 'spec').externalID)
    ? []
    : [causes.forbidden('spec.externalID', 'may not be updated')]),
];

function finalizerFaults(object: KubeObject, at: (index: number) => string): StatusCause[] {
  return texts(part(object, 'spec'), 'finalizers').flatMap((name, i) => {
    const out = each(at(i), name, qualifiedNameErrors(name));
    if (name.includes('/') || FINALIZERS.includes(name)) return out;
    return [...out, causes.invalid(at(i), name, 'name is neither a standard finalizer name nor is it fully qualified')];
  });
}

function phaseFaults(object: KubeObject): StatusCause[] {
  const phase = text(part(object, 'status').phase);
  const ending = object.metadata.deletionTimestamp !== undefined;
  const expected = ending ? 'Terminating' : 'Active';
  if (phase === expected) return [];
  const why = `may only be '${expected}' if \`deletionTimestamp\` is ${ending ? 'not ' : ''}empty`;
  return [causes.invalid('status.Phase', phase, why)];
}

/** Nodes and namespaces. */
export const nodeValidators: readonly [string, Validator][] = [
  [
    '/nodes',
    { create: validateNode, update: (node, old) => [...validateNode(node, old), ...validateNodeChange(node, old)] },
  ],
  ['/nodes/status', { update: validateNodeChange }],
  [
    '/namespaces',
    {
      create: (object) => finalizerFaults(object, () => 'spec.finalizers'),
      update: () => [],
      metadata: withoutLabelOfGeneratedName,
    },
  ],
  ['/namespaces/status', { update: phaseFaults }],
  ['/namespaces/finalize', { update: (object) => finalizerFaults(object, (i) => `spec.finalizers[${i}]`) }],
];
