/** What a simulated kubelet has found wrong with a pod. It is kept in the pod's conditions, because events expire. */

import { at, condition, objects, text } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import type { Problem } from '../../machinery/meta/problem.ts';
import { nameOf } from './change.ts';
import { controllerOf, isTerminal } from './controlled.ts';

export const KUBELET = 'simulated-kubelet';
/** The condition that lists what has not stopped the pod. */
export const WARNINGS = 'gunwale.dev/Warnings';
/** Its message lists what keeps all containers from starting. */
export const SANDBOX_READY = 'PodReadyToStartContainers';
/** The reason of the event that withdraws a warning. */
export const RESOLVED = 'WarningResolved';
/** On the events of warnings, which outlast their pods: see {@link workloadOf}. */
export const WORKLOAD = 'gunwale.dev/workload';

/** The reason with which an autoscaler is inactive only because its nodes are simulated. */
export const NO_METRICS = 'SimulatedNodes';

export type { Problem };

export const lineOf = ({ reason, message }: Problem): string => `${reason}: ${message}`;

/** The {@link lineOf} of each problem in a condition. */
export const problemLines = (pod: KubeObject, type: typeof WARNINGS | typeof SANDBOX_READY): string[] =>
  text(condition(at(pod, 'status', 'conditions'), type)?.message)
    .split('\n')
    .filter(Boolean);

export const containerStatusesOf = (pod: KubeObject): JsonObject[] =>
  ['initContainerStatuses', 'containerStatuses', 'ephemeralContainerStatuses'].flatMap((list) =>
    objects(at(pod, 'status', list)),
  );

/** Whether a write to another object may start the pod or withdraw a warning. */
export const awaitsObjects = (pod: KubeObject): boolean =>
  !isTerminal(pod) &&
  (problemLines(pod, WARNINGS).length + problemLines(pod, SANDBOX_READY).length > 0 ||
    containerStatusesOf(pod).some(({ state }) => at(state, 'waiting', 'reason') === 'CreateContainerConfigError'));

/** The index term of such pods in a namespace, or in all. */
export const awaitingTerm = (namespace = ''): string => `awaiting:${namespace}`;

/** `KIND/NAME` of the Deployment or other controller of a pod, or of the pod itself. */
export function workloadOf(pod: KubeObject): string {
  const owner = controllerOf(pod);
  if (owner === undefined) return `Pod/${nameOf(pod)}`;
  const suffix = `-${pod.metadata.labels?.['pod-template-hash']}`;
  const isDeployed = owner.kind === 'ReplicaSet' && owner.name.endsWith(suffix);
  return isDeployed ? `Deployment/${owner.name.slice(0, -suffix.length)}` : `${owner.kind}/${owner.name}`;
}
