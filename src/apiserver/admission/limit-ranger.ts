import { mapOf, objects, size, text } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { podResources } from '../../machinery/api/pod-resources.ts';
import { compareQuantities } from '../../machinery/api/quantity.ts';
import { MAX_CAUSES } from '../../machinery/status/cause-limit.ts';
import { aggregate } from '../../util/go-strings.ts';
import { ownValue } from '../../util/own.ts';
import type { Attributes, Plugin } from '../context/context.ts';
import { refusal } from './chain.ts';
import { limitFaults } from './limits.ts';

const ANNOTATION = 'kubernetes.io/limit-ranger';
/** The containers of a pod times the entries of its namespace's LimitRanges, which are compared or copied. */
const MAX_PAIRS = 50_000;
const MAX_DEFAULTS_LENGTH = 1 << 20;

const sameItems = (a: readonly KubeObject[], b: readonly KubeObject[]): boolean =>
  a.length === b.length && a.every((item, i) => item.metadata.uid === b[i]?.metadata.uid && sameSpec(item, b[i]!));
const sameSpec = (a: KubeObject, b: KubeObject): boolean => JSON.stringify(a.spec) === JSON.stringify(b.spec);

/** The limits of a namespace, of all its ranges. Namespaces without any cost no read. */
function limitsOf({ ctx, namespace }: Attributes): JsonObject[][] {
  const ranges = ctx.policy.follow(
    `limit ranges of ${namespace}`,
    (bundle) => bundle.limitRanges.get(namespace) ?? [],
    sameItems,
  );
  return ranges.map(({ spec }) => objects(mapOf(spec).limits));
}

/** Amounts that containers get where they say nothing, of one range. */
function defaultsOf(limits: readonly JsonObject[]): { requests: JsonObject; limits: JsonObject } {
  const own = limits.filter(({ type }) => type === 'Container');
  return {
    requests: Object.assign({}, ...own.map(({ defaultRequest }) => mapOf(defaultRequest))) as JsonObject,
    limits: Object.assign({}, ...own.map((limit) => mapOf(limit.default))) as JsonObject,
  };
}

/** Gives a container what it lacks, in place; the names of what it got. */
function fill(resources: JsonObject, part: 'requests' | 'limits', defaults: JsonObject): string[] {
  const given = mapOf(resources[part]);
  const missing = Object.keys(defaults).filter((name) => !Object.hasOwn(given, name));
  if (missing.length === 0) return [];
  resources[part] = { ...given, ...Object.fromEntries(missing.map((name) => [name, defaults[name]!])) };
  return missing.sort();
}

function setDefaults(pod: KubeObject, defaults: ReturnType<typeof defaultsOf>): void {
  const told: string[] = [];
  const spec = mapOf(pod.spec);
  for (const [list, kind] of [
    ['containers', 'container'],
    ['initContainers', 'init container'],
  ] as const) {
    for (const container of objects(spec[list])) {
      const resources = { ...mapOf(container.resources) };
      const lackedLimits = fill(resources, 'limits', defaults.limits);
      const lackedRequests = fill(resources, 'requests', defaults.requests);
      if (lackedLimits.length + lackedRequests.length > 0) container.resources = resources;
      const name = text(container.name);
      if (lackedRequests.length > 0) told.push(`${lackedRequests.join(', ')} request for ${kind} ${name}`);
      if (lackedLimits.length > 0) told.push(`${lackedLimits.join(', ')} limit for ${kind} ${name}`);
    }
  }
  if (told.length === 0) return;
  const { metadata } = pod;
  metadata.annotations = { ...metadata.annotations, [ANNOTATION]: `LimitRanger plugin set: ${told.join('; ')}` };
}

function podFaults(pod: KubeObject, limits: readonly JsonObject[]): string[] {
  const spec = mapOf(pod.spec);
  const containers = [...objects(spec.containers), ...objects(spec.initContainers)];
  return limits.flatMap((limit) => {
    if (limit.type === 'Container') {
      return containers.flatMap(({ resources }) =>
        limitFaults(limit, 'Container', {
          requests: mapOf(mapOf(resources).requests),
          limits: mapOf(mapOf(resources).limits),
        }),
      );
    }
    return limit.type === 'Pod' ? limitFaults(limit, 'Pod', podResources(spec)) : [];
  });
}

/** Claims have requests only: a maximum counts for those. */
function claimFaults(claim: KubeObject, limits: readonly JsonObject[]): string[] {
  const requests = mapOf(mapOf(mapOf(claim.spec).resources).requests);
  return limits
    .filter(({ type }) => type === 'PersistentVolumeClaim')
    .flatMap(({ min, max }) => [
      ...limitFaults({ min: mapOf(min) }, 'PersistentVolumeClaim', { requests, limits: {} }),
      ...Object.entries(mapOf(max)).flatMap(([name, most]) => {
        const usage = `maximum ${name} usage per PersistentVolumeClaim is ${text(most)}`;
        const asked = ownValue(requests, name);
        if (asked === undefined) return [`${usage}.  No request is specified`];
        if (compareQuantities(text(asked), text(most)) <= 0) return [];
        return [`${usage}, but request is ${text(asked)}`];
      }),
    ]);
}

/** Several faults of one range as one sentence. */
function refuseProduct(attributes: Attributes, ranges: readonly JsonObject[][], defaults: readonly object[]): void {
  const spec = mapOf(attributes.object!.spec);
  const containers = size(spec.containers) + size(spec.initContainers);
  const entries = ranges
    .flat()
    .flatMap(Object.values)
    .reduce((sum, bounds) => sum + size(bounds), ranges.length);
  if (containers * entries <= MAX_PAIRS && containers * JSON.stringify(defaults).length <= MAX_DEFAULTS_LENGTH) return;
  throw refusal(
    attributes,
    `${containers} containers are too many for the ${entries} entries of this namespace's LimitRanges`,
  );
}

/** Gives containers the amounts that a namespace's limit ranges say, and keeps pods and claims within them. */
export const limitRanger: Plugin = {
  name: 'LimitRanger',
  resources: ['/pods', '/pods/resize', '/persistentvolumeclaims'],
  operations: ['CREATE', 'UPDATE'],
  admit: async (attributes) => {
    if (!applies(attributes) || attributes.resource.resource !== 'pods') return;
    const ranges = limitsOf(attributes);
    const defaults = ranges.map(defaultsOf);
    refuseProduct(attributes, ranges, defaults);
    for (const one of defaults) setDefaults(attributes.object!, one);
  },
  validate: async (attributes) => {
    if (!applies(attributes)) return;
    const faultsOf = attributes.resource.resource === 'pods' ? podFaults : claimFaults;
    const ranges = limitsOf(attributes);
    refuseProduct(attributes, ranges, []);
    for (const limits of ranges) {
      const faults = faultsOf(attributes.object!, limits);
      if (faults.length > 0) throw refusal(attributes, aggregate([...new Set(faults)].slice(0, MAX_CAUSES)));
    }
  },
};

/** Updates of pods change no resources, and what is going is left alone. */
function applies({ resource, subresource, operation, old }: Attributes): boolean {
  if (old?.metadata.deletionTimestamp !== undefined) return false;
  return resource.resource !== 'pods' || operation === 'CREATE' || subresource === 'resize';
}
