/** The views that the scheduler reads. */
import { isTerminal, nodeNameOf } from '../../../apiserver/resources/controlled.ts';
import { awaitsScheduling } from '../../../apiserver/resources/workload-triggers/scheduler.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Release } from '../../../machinery/api/releases.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { type ControllerClient, type Filter, fieldIs } from '../../runtime/client.ts';
import type { View } from '../../runtime/views.ts';
import { pods } from '../pods.ts';
import {
  type PendingPod,
  type Pod,
  type Shape,
  type Stored,
  summarizePending,
  summarizePod,
  withShape,
} from './summaries.ts';

/** Decoded shapes that one read keeps for the replicas that follow. */
const MAX_SHAPES = 16;

export function viewOf<T>(
  cluster: ControllerClient,
  resource: Resource,
  filter: Filter,
  summarize: (object: KubeObject, release: Release) => T | undefined,
): View<T> {
  const version = cluster.connection.config.kubernetesVersion;
  return { name: 'scheduler', version, resource, filter, summarize: (one) => summarize(one, version) };
}

export const pendingPods = (cluster: ControllerClient): View<Stored<PendingPod>> =>
  viewOf(cluster, pods, { selector: fieldIs('spec.nodeName', '') }, (pod, release) =>
    awaitsScheduling(pod) ? summarizePending(pod, release) : undefined,
  );

export interface Bound extends Pod {
  node: string;
}

export function boundPods(cluster: ControllerClient): View<Bound> {
  const shapes = new Map<string, Shape>();
  return viewOf(cluster, pods, {}, (pod, release) => {
    if (nodeNameOf(pod) === '' || isTerminal(pod)) return undefined;
    if (shapes.size > MAX_SHAPES) shapes.clear();
    const { shape, ...rest } = withShape(summarizePod(pod, release), shapes);
    // `bytes` changes with the status, which would give each replica a shape of its own.
    return { ...rest, shape: { ...shape, owner: undefined, extended: undefined, bytes: 0 }, node: nodeNameOf(pod) };
  });
}
