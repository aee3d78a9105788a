/** Defaults of a pod's `spec.resources`. A pod that sets none gets none. */
import { objectAt, objectsAt, size } from '../../machinery/api/fields.ts';
import type { JsonObject } from '../../machinery/api/object.ts';
import { containerTotals } from '../../machinery/api/pod-resources.ts';
import { listOf, max, only } from '../../machinery/api/resource-lists.ts';

const OVERCOMMITTED = ['cpu', 'memory'];

const isHugePages = (name: string): boolean => name.startsWith('hugepages-');
const isPodLevel = (name: string): boolean => OVERCOMMITTED.includes(name) || isHugePages(name);
const isSet = ({ requests, limits }: JsonObject): boolean => size(requests) + size(limits) > 0;

function defaultHugePageLimits(spec: JsonObject, resources: JsonObject): void {
  const totals = containerTotals(spec, 'limits');
  const requests = objectAt(resources, 'requests');
  const names = Object.keys(totals).filter((name) => isHugePages(name) && !Object.hasOwn(requests, name));
  if (names.length > 0) resources.limits = { ...only(totals, names), ...listOf(resources.limits) };
}

function defaultRequests(spec: JsonObject, resources: JsonObject): void {
  const limits = listOf(resources.limits);
  const requests = {
    ...only(limits, Object.keys(limits).filter(isPodLevel)),
    ...only(containerTotals(spec, 'requests'), OVERCOMMITTED),
    ...listOf(resources.requests),
  };
  if (size(requests) > 0) resources.requests = requests;
}

/** A requested resource gets a limit if every container has one: their total, or the request if that is larger. */
function defaultLimits(spec: JsonObject, resources: JsonObject): void {
  const containers = ['containers', 'initContainers', 'ephemeralContainers'].flatMap((list) => objectsAt(spec, list));
  const [requests, totals] = [listOf(resources.requests), containerTotals(spec, 'limits')];
  const isLimited = (name: string) =>
    containers.every((container) => Object.hasOwn(objectAt(objectAt(container, 'resources'), 'limits'), name));
  const names = Object.keys(totals).filter(
    (name) => isPodLevel(name) && Object.hasOwn(requests, name) && isLimited(name),
  );
  if (names.length === 0) return;
  resources.limits = { ...max(only(totals, names), only(requests, names)), ...listOf(resources.limits) };
}

/** Without PodLevelResourcesFixDefaulting, during decoding: only a pod with limits gets requests. */
export function defaultPodLevelRequests(spec: JsonObject): void {
  const resources = objectAt(spec, 'resources');
  if (!isSet(resources)) return;
  defaultHugePageLimits(spec, resources);
  if (size(resources.limits) > 0) defaultRequests(spec, resources);
}

/** With PodLevelResourcesFixDefaulting, after admission has added its containers. */
export function defaultPodLevelResources(spec: JsonObject): void {
  const resources = objectAt(spec, 'resources');
  if (!isSet(resources)) return;
  defaultHugePageLimits(spec, resources);
  defaultRequests(spec, resources);
  defaultLimits(spec, resources);
}
