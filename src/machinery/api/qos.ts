import { type Features, isEnabled } from './features.ts';
import { objectAt, objectsAt } from './fields.ts';
import { isObject, type JsonObject, type KubeObject } from './object.ts';
import { hasPodLevelResources } from './pod-resources.ts';
import { addQuantities, compareQuantities } from './quantity.ts';

const QOS_RESOURCES = ['cpu', 'memory'] as const;

/** Adds the positive amounts of CPU and memory to `totals`; answers how many of the two were there. */
function add(totals: Map<string, string>, amounts: JsonObject): number {
  let found = 0;
  for (const name of QOS_RESOURCES) {
    const amount = amounts[name];
    if (typeof amount !== 'string' || compareQuantities(amount, '0') <= 0) continue;
    found++;
    const total = addQuantities(totals.get(name) ?? '0', amount);
    totals.set(name, `${total.unscaled}e${total.exponent}`);
  }
  return found;
}

/** The quality-of-service class of a pod: of its own resources when it has some, else of all its containers'. */
export function qosClass(pod: KubeObject, gates?: Features): 'BestEffort' | 'Burstable' | 'Guaranteed' {
  const spec = objectAt(pod, 'spec');
  const isPodLevel = isEnabled(gates, 'PodLevelResourcesFixKubeletQOSClass')
    ? hasPodLevelResources(spec)
    : isObject(spec.resources);
  const holders = isPodLevel
    ? [objectAt(spec, 'resources')]
    : [...objectsAt(spec, 'containers'), ...objectsAt(spec, 'initContainers')].map((c) => objectAt(c, 'resources'));
  const requests = new Map<string, string>();
  const limits = new Map<string, string>();
  let guaranteed = true;
  for (const resources of holders) {
    add(requests, objectAt(resources, 'requests'));
    if (add(limits, objectAt(resources, 'limits')) < QOS_RESOURCES.length) guaranteed = false;
  }
  if (requests.size === 0 && limits.size === 0) return 'BestEffort';
  if (!guaranteed || requests.size !== limits.size) return 'Burstable';
  for (const [name, amount] of requests) {
    const limit = limits.get(name);
    if (limit === undefined || compareQuantities(amount, limit) !== 0) return 'Burstable';
  }
  return 'Guaranteed';
}
