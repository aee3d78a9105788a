/** What a workload says of itself, without its pods. As with pods, the result does not depend on the time. */
import { at, int, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { inNamespace, nameOf } from '../change.ts';
import { controllerOf, isDeleting } from '../controlled.ts';
import { conditionWith, describeProblem, shortfallOf, workloadCauses } from '../readiness.ts';
import { timeOf } from './pods.ts';

/** Any workload lacks pods for a moment, so it must stay unchanged for this long. */
export const UNCHANGED_MS = 30_000;
const JOB_CONTROLLER = 'kubernetes.io/job-controller';

interface WorkloadState {
  /** When it fails, unless it changes. */
  deadline?: number | undefined;
  /**
   * Since when it has been short. Only events tell that its pods cannot be created, or that a kubelet rejects them: the
   * controllers of StatefulSets and DaemonSets delete such a pod at once.
   */
  refusal?: { since: number; lacksPods: boolean };
  /** Since when no controller has handled this version. */
  unseenSince?: number;
  /** Why its own spec holds it back. */
  plan?: string;
  hint?: string;
  /** Of a Job: the pods that count against its `backoffLimit`. */
  failures?: number;
}

export interface WorkloadHealth extends WorkloadState {
  /** `NAMESPACE/KIND/NAME`. */
  id: string;
  uid: string;
  /** Undefined if its own status is in order. */
  shortfall: string | undefined;
  causes: string[];
  /** Of a Job that has failed, for which a later run makes up. */
  run?: { cronJob: string; createdAt: number };
}

function changedAt({ metadata }: KubeObject, subresource?: 'status'): number {
  const entries = objects(metadata.managedFields).filter((one) => !subresource || one.subresource === subresource);
  return entries.reduce((latest, { time }) => Math.max(latest, timeOf(time)), timeOf(metadata.creationTimestamp));
}

const unseen = (workload: KubeObject): WorkloadState => ({
  hint: 'no controller has handled it (see --workload-controllers)',
  unseenSince: changedAt(workload),
});

const short = (workload: KubeObject, lacksPods: boolean): WorkloadState => ({
  refusal: { since: changedAt(workload, 'status'), lacksPods },
});

function jobState(job: KubeObject, shortfall: string | undefined): WorkloadState {
  if (shortfall === undefined) return {};
  if (shortfall !== 'not running') return { deadline: 0 };
  const [{ managedBy = JOB_CONTROLLER }, { startTime, failed }] = [mapOf(job.spec), mapOf(job.status)];
  if (startTime !== undefined) return { ...short(job, true), failures: int(failed) };
  if (managedBy === JOB_CONTROLLER) return unseen(job);
  const hint = `its controller "${text(managedBy)}" has not started it. Run that controller on a real node, or remove managedBy`;
  return { hint, deadline: changedAt(job) + UNCHANGED_MS };
}

function replicasState(kind: string, workload: KubeObject, shortfall: string | undefined): WorkloadState {
  const [spec, status] = [mapOf(workload.spec), mapOf(workload.status)];
  const stalled = conditionWith(workload, 'Progressing', 'False');
  if (stalled ?? conditionWith(workload, 'ReplicaFailure', 'True'))
    return { deadline: 0, hint: describeProblem(stalled) };
  if (int(status.observedGeneration) < int(workload.metadata.generation)) return unseen(workload);
  if (spec.paused === true) return { plan: 'its rollout is paused' };
  const available = int(status.availableReplicas ?? status.numberAvailable);
  if (int(spec.minReadySeconds) > 0 && available < int(status.readyReplicas ?? status.numberReady))
    return { plan: `its pods must stay ready for ${int(spec.minReadySeconds)} s (minReadySeconds)` };
  if (shortfall === undefined || (kind !== 'DaemonSet' && kind !== 'StatefulSet')) return {};
  // A StatefulSet with a pod that is not available may be waiting for that.
  const lacksPods =
    kind === 'DaemonSet'
      ? int(status.currentNumberScheduled) < int(status.desiredNumberScheduled)
      : available >= int(status.replicas) && int(status.replicas) < int(spec.replicas);
  return { ...short(workload, lacksPods), ...(lacksPods && { deadline: changedAt(workload) + UNCHANGED_MS }) };
}

/** Undefined for one that is being deleted, and for the ReplicaSets of a Deployment. A list's items have no `kind`. */
export function workloadHealthOf(kind: string, workload: KubeObject): WorkloadHealth | undefined {
  const owner = controllerOf(workload);
  if (isDeleting(workload) || (kind === 'ReplicaSet' && owner?.kind === 'Deployment')) return undefined;
  const shortfall = shortfallOf(kind, workload);
  const run = shortfall === 'failed' &&
    owner?.kind === 'CronJob' && { cronJob: owner.name, createdAt: timeOf(workload.metadata.creationTimestamp) };
  return {
    ...(kind === 'Job' ? jobState(workload, shortfall) : replicasState(kind, workload, shortfall)),
    id: inNamespace(workload, `${kind}/${nameOf(workload)}`),
    uid: workload.metadata.uid!,
    shortfall,
    causes: workloadCauses(workload),
    ...(run && { run }),
  };
}

/** From when the workload may fail without being written again. */
export const workloadFailsFrom = ({ refusal, deadline }: WorkloadHealth): number | undefined =>
  refusal?.since ?? deadline;

export const lastSuccessOf = (cronJob: KubeObject | undefined): number =>
  timeOf(at(cronJob, 'status', 'lastSuccessfulTime'));
