/** What an unschedulable pod lacks, and what another pod will release when it ends. Both use the same keys. */
import { at, mapOf, objects, size, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { SIMULATE } from '../../../machinery/meta/simulation.ts';
import { inNamespace } from '../change.ts';
import { nodeNameOf } from '../controlled.ts';
import { workloadOf } from '../pod-warnings.ts';

const DEVICES = 'devices';
/** The scheduler says so of the nodes that would not take the pod even if they were empty. */
const NEVER_FITS = /preemption: 0\/(\d{1,9}) nodes are available: \1 Preemption is not helpful/;

export const quotaKey = (namespace: string): string => `quota ${namespace}`;

/** A pod of the same workload has found a node, so this one will fit there, whatever keeps them apart. */
const siblingKey = (pod: KubeObject): string => `workload ${inNamespace(pod, workloadOf(pod))}`;

function resourceNames({ spec }: KubeObject): string[] {
  const holders = [mapOf(spec), ...objects(at(spec, 'containers')), ...objects(at(spec, 'initContainers'))];
  return [...new Set(holders.flatMap(({ resources }) => Object.keys(mapOf(at(resources, 'requests')))))];
}

export const needsDevices = (pod: KubeObject): boolean =>
  size(at(pod, 'spec', 'resourceClaims')) > 0 || resourceNames(pod).some((name) => name.includes('/'));

export const endsByItself = (pod: KubeObject): boolean =>
  ['Never', 'OnFailure'].includes(text(at(pod, 'spec', 'restartPolicy'))) &&
  !['run', 'keep'].includes(pod.metadata.annotations?.[SIMULATE] ?? '');

/** `refusal` is the pod's condition PodScheduled. */
export function resourcesLacked(pod: KubeObject, refusal: JsonObject): string[] {
  if (refusal.reason !== 'Unschedulable') return [];
  const message = text(refusal.message);
  const insufficient = resourceNames(pod).filter((name) => message.includes(`Insufficient ${name}`));
  return [
    siblingKey(pod),
    ...(NEVER_FITS.test(message) ? [] : insufficient),
    ...(message.includes('Too many pods') ? ['pods'] : []),
    ...(message.includes('cannot allocate all claims') ? [DEVICES] : []),
  ];
}

/** Of a pod that has not finished. Undefined unless it will. */
export function resourcesHeld(pod: KubeObject): string[] | undefined {
  if (!endsByItself(pod) || nodeNameOf(pod) === '') return undefined;
  const shared = [siblingKey(pod), 'pods', quotaKey(text(pod.metadata.namespace))];
  return [...shared, ...resourceNames(pod), ...(needsDevices(pod) ? [DEVICES] : [])];
}
