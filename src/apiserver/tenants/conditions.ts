/** Interprets the conditions of a Cluster. */
import { CLUSTER_FINALIZER, type ClusterCondition, type ClusterObject } from './cluster-resource.ts';

/** These are absent until they first apply, and True while they do. */
export const WORK_SET_ASIDE = 'WorkSetAside';
export const CONTROLLERS_THROTTLED = 'ControllersThrottled';
export const WORKLOADS_FAILING = 'WorkloadsFailing';
export const STORAGE_LOST = 'StorageLost';

/** Only a cluster that has asked for nodes has it. */
export const NODES_READY = 'NodesReady';

/** What holds back a cluster's control loops. */
export interface LoopHealth {
  /** The items that never finished. */
  setAside?: string[] | undefined;
  /** Why no loop runs: loading the policy and settings never finished, or too many items did not. */
  stopped?: 'loading' | 'items' | undefined;
  /** The write limit, while work waits for it. */
  throttledAt?: number | undefined;
}

export function conditionOf({ status }: ClusterObject, type: string): ClusterCondition | undefined {
  return status?.conditions?.find((condition) => condition.type === type);
}

/** Says how many workloads are failing, if any is. */
export function failingOf(cluster: ClusterObject): string | undefined {
  const condition = conditionOf(cluster, WORKLOADS_FAILING);
  return condition?.status === 'True' ? condition.message : undefined;
}

/** Undefined until the controller has seen the current spec. */
function reconciled(cluster: ClusterObject): ClusterCondition | undefined {
  const condition = conditionOf(cluster, 'Reconciled');
  return condition?.observedGeneration === cluster.metadata.generation ? condition : undefined;
}

export function isSettled(cluster: ClusterObject): boolean {
  return conditionOf(cluster, 'Ready')?.status === 'True' && reconciled(cluster)?.status === 'True';
}

export function failureOf(cluster: ClusterObject): string | undefined {
  const condition = reconciled(cluster);
  return condition?.reason === 'Failed' ? condition.message : undefined;
}

/** Why the nodes of `spec.nodes` are not Ready; undefined if they are, or none are due. */
export function nodesWait(cluster: ClusterObject): Pick<ClusterCondition, 'reason' | 'message'> | undefined {
  if (!cluster.spec.nodes || cluster.spec.suspended) return undefined;
  const condition = conditionOf(cluster, NODES_READY);
  if (condition === undefined || condition.observedGeneration !== cluster.metadata.generation)
    return { reason: 'Starting', message: 'waiting for its nodes' };
  return condition.status === 'True' ? undefined : condition;
}

export const finalizerWait = (finalizers: string[]): string =>
  `the data is erased, and the deletion waits for the finalizer${finalizers.length > 1 ? 's' : ''} ${finalizers.join(', ')}`;

export function progressOf(cluster: ClusterObject): string {
  const { deletionTimestamp, finalizers = [] } = cluster.metadata;
  if (deletionTimestamp && finalizers.length > 0 && !finalizers.includes(CLUSTER_FINALIZER))
    return finalizerWait(finalizers);
  return (isSettled(cluster) ? nodesWait(cluster) : reconciled(cluster))?.message || 'waiting for the controller';
}

/** One word for a table. */
export function phaseOf(cluster: ClusterObject): string {
  if (cluster.metadata.deletionTimestamp) return 'Deleting';
  if (conditionOf(cluster, STORAGE_LOST)?.status === 'True') return STORAGE_LOST;
  if (conditionOf(cluster, 'Suspended')?.status === 'True') return 'Suspended';
  const ready = conditionOf(cluster, 'Ready');
  if (ready?.status !== 'True') return ready?.reason ?? 'Provisioning';
  if (failureOf(cluster) !== undefined || conditionOf(cluster, WORK_SET_ASIDE)?.status === 'True') return 'Degraded';
  if (conditionOf(cluster, CONTROLLERS_THROTTLED)?.status === 'True') return 'Throttled';
  if (!isSettled(cluster)) return 'Updating';
  return nodesWait(cluster) === undefined ? 'Ready' : 'NodesNotReady';
}
