/** Interprets the conditions of a Cluster. */
import type { ClusterCondition, ClusterObject } from './cluster-resource.ts';

export function conditionOf({ status }: ClusterObject, type: string): ClusterCondition | undefined {
  return status?.conditions?.find((condition) => condition.type === type);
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

export function progressOf(cluster: ClusterObject): string {
  return reconciled(cluster)?.message || 'waiting for the controller';
}

/** One word for a table. */
export function phaseOf(cluster: ClusterObject): string {
  if (cluster.metadata.deletionTimestamp) return 'Deleting';
  const ready = conditionOf(cluster, 'Ready');
  if (ready?.status !== 'True') return ready?.reason ?? 'Provisioning';
  if (failureOf(cluster) !== undefined) return 'Degraded';
  return isSettled(cluster) ? 'Ready' : 'Updating';
}
