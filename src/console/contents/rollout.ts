/** How far a workload has rolled out, by the rules of `kubectl rollout status`. */
import type { JsonObject, ObjectMeta } from '../../machinery/api/object.ts';

export interface Condition {
  type: string;
  status: string;
  reason?: string;
  message?: string;
}

type Counter =
  | 'observedGeneration'
  | 'replicas'
  | 'updatedReplicas'
  | 'availableReplicas'
  | 'desiredNumberScheduled'
  | 'updatedNumberScheduled'
  | 'numberAvailable'
  | 'succeeded'
  | 'active';

export interface Workload {
  metadata: ObjectMeta;
  spec: {
    replicas?: number;
    completions?: number;
    paused?: boolean;
    suspend?: boolean;
    selector?: JsonObject;
    updateStrategy?: { type?: string; rollingUpdate?: { partition?: number } };
    template?: { spec?: { containers?: { image?: string }[] } };
  };
  status?: Partial<Record<Counter, number>> & { conditions?: Condition[] };
}

export interface Rollout {
  state:
    | 'Available'
    | 'Complete'
    | 'Progressing'
    | 'Running'
    | 'Waiting'
    | 'Paused'
    | 'Scaled to zero'
    | 'Failing'
    | 'Failed';
  ready: number;
  desired: number;
  message: string;
}

export const WORKLOADS = [
  { group: 'apps', version: 'v1', resource: 'deployments', kind: 'Deployment' },
  { group: 'apps', version: 'v1', resource: 'statefulsets', kind: 'StatefulSet' },
  { group: 'apps', version: 'v1', resource: 'daemonsets', kind: 'DaemonSet' },
  { group: 'batch', version: 'v1', resource: 'jobs', kind: 'Job' },
] as const;

export type WorkloadKind = (typeof WORKLOADS)[number]['kind'];

const UNSEEN = 'No controller has seen this version yet. Does the cluster run --workload-controllers?';

function jobRollout({ spec, status = {} }: Workload): Rollout {
  const counts = { ready: status.succeeded ?? 0, desired: spec.completions ?? 1 };
  const ended = status.conditions?.find((one) => ['Complete', 'Failed'].includes(one.type) && one.status === 'True');
  if (ended?.type === 'Failed') return { ...counts, state: 'Failed', message: ended.message ?? '' };
  if (ended !== undefined) return { ...counts, state: 'Complete', message: '' };
  if (spec.suspend) return { ...counts, state: 'Paused', message: 'The job is suspended.' };
  return status.active
    ? { ...counts, state: 'Running', message: `${status.active} active` }
    : { ...counts, state: 'Waiting', message: 'No pod is active.' };
}

/** A rollout whose pods have a known fault is not merely progressing. */
export const withCauses = (rollout: Rollout, causes: readonly string[]): Rollout =>
  causes.length > 0 && ['Progressing', 'Running', 'Waiting'].includes(rollout.state)
    ? { ...rollout, state: 'Failing' }
    : rollout;

export function rolloutOf(kind: WorkloadKind, workload: Workload): Rollout {
  if (kind === 'Job') return jobRollout(workload);
  const { metadata, spec, status = {} } = workload;
  const isDaemon = kind === 'DaemonSet';
  const desired = (isDaemon ? status.desiredNumberScheduled : spec.replicas) ?? 0;
  const updated = (isDaemon ? status.updatedNumberScheduled : status.updatedReplicas) ?? 0;
  const ready = (isDaemon ? status.numberAvailable : status.availableReplicas) ?? 0;
  const result = (state: Rollout['state'], message = ''): Rollout => ({ state, ready, desired, message });
  if ((status.observedGeneration ?? 0) < (metadata.generation ?? 0)) return result('Waiting', UNSEEN);
  const failure = status.conditions?.find(
    (one) => one.reason === 'ProgressDeadlineExceeded' || (one.type === 'ReplicaFailure' && one.status === 'True'),
  );
  if (failure !== undefined) return result('Failed', failure.message);
  if (spec.paused) return result('Paused', 'The rollout is paused.');
  const { type, rollingUpdate } = spec.updateStrategy ?? {};
  const toUpdate = type === 'OnDelete' ? 0 : desired - (rollingUpdate?.partition ?? 0);
  const surplus = isDaemon ? 0 : (status.replicas ?? 0) - desired;
  if (updated < toUpdate) return result('Progressing', `${updated} of ${toUpdate} updated`);
  if (surplus > 0) return result('Progressing', `${surplus} old still to end`);
  if (ready < desired) return result('Progressing', `${ready} of ${desired} available`);
  return result(desired === 0 ? 'Scaled to zero' : 'Available');
}
