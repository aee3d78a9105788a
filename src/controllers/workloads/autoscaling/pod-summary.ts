/** What the calculation needs of a pod. */

import { isDeleting } from '../../../apiserver/resources/controlled.ts';
import { at, condition, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { podResources } from '../../../machinery/api/pod-resources.ts';
import { unitsOf } from '../../../machinery/api/quantity.ts';
import { ownValue } from '../../../util/own.ts';
import { MetricError } from './types.ts';

const MAX_INT64 = 2n ** 63n - 1n;

export interface PodSummary {
  name: string;
  phase: string;
  deleting: boolean;
  startTime?: number;
  ready?: { status: string; since: number };
  /** With sidecars. */
  containers: { name: string; requests: JsonObject }[];
  /** Only if the pod has requests of its own. */
  requests?: JsonObject;
}

export const saturated = (value: bigint): bigint =>
  value > MAX_INT64 ? MAX_INT64 : value < -MAX_INT64 ? -MAX_INT64 : value;

/** Thousandths of a quantity. Throws QuantityError. */
export const milli = (quantity: unknown): bigint => saturated(unitsOf(String(quantity), -3));

export function summarizePod(pod: KubeObject): PodSummary {
  const [spec, status] = [mapOf(pod.spec), mapOf(pod.status)];
  const ready = condition(status.conditions, 'Ready');
  const sidecars = objects(spec.initContainers).filter(({ restartPolicy }) => restartPolicy === 'Always');
  const hasOwnRequests = Object.keys(mapOf(at(spec, 'resources', 'requests'))).length > 0;
  return {
    name: pod.metadata.name!,
    phase: text(status.phase),
    deleting: isDeleting(pod),
    ...(text(status.startTime) !== '' && { startTime: Date.parse(text(status.startTime)) }),
    ...(ready && { ready: { status: text(ready.status), since: Date.parse(text(ready.lastTransitionTime)) || 0 } }),
    containers: [...objects(spec.containers), ...sidecars].map((container) => ({
      name: text(container.name),
      requests: mapOf(at(container, 'resources', 'requests')),
    })),
    ...(hasOwnRequests && { requests: podResources(spec, { whole: true }).requests }),
  };
}

/** Of one container, or without a name of the whole pod. */
export function requestOf(pod: PodSummary, resource: string, container?: string): bigint {
  if (pod.requests !== undefined && !container) {
    const request = ownValue(pod.requests, resource);
    if (request === undefined) throw new MetricError(`missing pod-level request for ${resource} in Pod ${pod.name}`);
    return milli(request);
  }
  const counted = pod.containers.filter(({ name }) => !container || name === container);
  if (counted.length === 0) throw new MetricError(`container ${container} not found in Pod ${pod.name}`);
  return counted.reduce((sum, { name, requests }) => {
    const request = ownValue(requests, resource);
    if (request === undefined)
      throw new MetricError(`missing request for ${resource} in container ${name} of Pod ${pod.name}`);
    return sum + milli(request);
  }, 0n);
}
