import { type Features, isEnabled } from './features.ts';
import { mapOf, objects, text } from './fields.ts';
import type { JsonObject, JsonValue } from './object.ts';
import { compareQuantities } from './quantity.ts';
import { add, addInto, growth, listOf, max, maxInto, only, type ResourceList } from './resource-lists.ts';

type Part = 'requests' | 'limits';

/** How a pod's resources are counted. */
export interface Counting {
  /** The pod's overhead counts too, and huge pages set for the pod as a whole. */
  whole?: boolean;
  /** The pod's status: what its containers really have counts where it is more. */
  status?: JsonObject;
  /** So does what the pod has as a whole. The scheduler counts that, and quotas do not. */
  ownStatus?: boolean;
  /** The cluster's gates, which decide how the status counts. */
  gates?: Features | undefined;
}

/** Resources that a pod may ask for as a whole. */
const isPodLevel = (name: string, counting: Counting): boolean =>
  name === 'cpu' || name === 'memory' || (counting.whole === true && name.startsWith('hugepages-'));

const isInfeasible = (status: JsonObject): boolean =>
  objects(status.conditions).some(({ type, reason }) => type === 'PodResizePending' && reason === 'Infeasible');

/** What a container counts for: what it asks for, or what it was given where that is more. */
function effective(part: Part, asked: ResourceList, given: JsonObject | undefined, infeasible: boolean): ResourceList {
  if (given === undefined || given.resources === undefined) return asked;
  const actual = listOf(mapOf(given.resources)[part]);
  const allocated = part === 'requests' ? listOf(given.allocatedResources) : {};
  const held = max(actual, allocated);
  return infeasible ? held : max(asked, held);
}

function statusesOf(status: JsonObject): Map<string, JsonObject> {
  const all = [...objects(status.containerStatuses), ...objects(status.initContainerStatuses)];
  return new Map(all.map((entry) => [text(entry.name), entry]));
}

/** All containers together; init containers count while they run, those that go on running from then on. */
function aggregate(spec: JsonObject, ofOne: (container: JsonObject, stays: boolean) => ResourceList): ResourceList {
  const [total, sidecars, peak]: [ResourceList, ResourceList, ResourceList] = [{}, {}, {}];
  for (const container of objects(spec.containers)) addInto(total, ofOne(container, true));
  for (const container of objects(spec.initContainers)) {
    const stays = container.restartPolicy === 'Always';
    const own = ofOne(container, stays);
    if (stays) for (const sum of [total, sidecars]) addInto(sum, own);
    // The peak already holds what the sidecars use of other resources.
    const beside = only(sidecars, Object.keys(own));
    maxInto(peak, stays ? beside : add(own, beside));
  }
  return maxInto(total, peak);
}

const askedBy = (container: JsonObject, part: Part): ResourceList => listOf(mapOf(container.resources)[part]);

/** The requests or limits in the specs of a pod's containers, in total. */
export const containerTotals = (spec: JsonObject, part: Part): ResourceList =>
  aggregate(spec, (container) => askedBy(container, part));

function ofContainers(spec: JsonObject, part: Part, { status = {}, gates }: Counting): ResourceList {
  const [statuses, infeasible] = [statusesOf(status), isInfeasible(status)];
  if (statuses.size === 0 && !infeasible) return containerTotals(spec, part);
  const statusOf = (container: JsonObject) => statuses.get(text(container.name));
  if (!isEnabled(gates, 'PodResourcesSummedFirst')) {
    return aggregate(spec, (container, stays) =>
      effective(part, askedBy(container, part), stays ? statusOf(container) : undefined, infeasible),
    );
  }
  const asked = (container: JsonObject) => (infeasible ? undefined : mapOf(container.resources)[part]);
  const allocated = (container: JsonObject) =>
    (part === 'requests' ? statusOf(container)?.allocatedResources : undefined) ?? asked(container);
  const actual = (container: JsonObject) => mapOf(statusOf(container)?.resources)[part] ?? allocated(container);
  return [asked, allocated, actual].map((view) => aggregate(spec, (container) => listOf(view(container)))).reduce(max);
}

const podLevel = (value: JsonValue | undefined, counting: Counting): ResourceList =>
  Object.fromEntries(Object.entries(listOf(value)).filter(([name]) => isPodLevel(name, counting)));

/** The requests of a pod as a whole, or what it still holds of them during a resize. */
function ownRequests(spec: JsonObject, counting: Counting): ResourceList {
  const { status = {}, ownStatus } = counting;
  const asked = podLevel(mapOf(spec.resources).requests, counting);
  if (ownStatus !== true || (status.resources ?? status.allocatedResources) === undefined) return asked;
  const given = max(listOf(mapOf(status.resources).requests), listOf(status.allocatedResources));
  const held = only(growth(given, listOf(spec.overhead)), Object.keys(asked));
  return isInfeasible(status) ? { ...asked, ...held } : max(asked, held);
}

/** What a pod asks for and is limited to, all in all. */
export function podResources(spec: JsonObject, counting: Counting = {}): Record<Part, ResourceList> {
  const own = mapOf(spec.resources);
  const requests = { ...ofContainers(spec, 'requests', counting), ...ownRequests(spec, counting) };
  const limits = { ...ofContainers(spec, 'limits', counting), ...podLevel(own.limits, counting) };
  if (counting.whole !== true) return { requests, limits };
  const overhead = listOf(spec.overhead);
  const bounded = Object.fromEntries(
    Object.entries(overhead).filter(
      ([name]) => Object.hasOwn(limits, name) && compareQuantities(limits[name]!, '0') !== 0,
    ),
  );
  return { requests: add(requests, overhead), limits: add(limits, bounded) };
}

/** Whether a pod asks for anything as a whole. */
export function hasPodLevelResources(spec: JsonObject): boolean {
  const own = mapOf(spec.resources);
  const names = [...Object.keys(mapOf(own.requests)), ...Object.keys(mapOf(own.limits))];
  return names.some((name) => isPodLevel(name, { whole: true }));
}
