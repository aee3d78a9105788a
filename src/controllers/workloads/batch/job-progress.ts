/** How far a Job has come, from its status and the pods that this does not count yet. */
import { at, condition, int, mapOf, present, text, texts } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { IndexSet } from './index-set.ts';
import { isIgnored, isIndexed, isSuspended, type JobPod, limitsEachIndex } from './job-pods.ts';
import { matchSuccessPolicy } from './job-policies.ts';

/** How a Job ends, as its interim condition. */
export interface Verdict {
  type: 'SuccessCriteriaMet' | 'FailureTarget';
  reason: string;
  message: string;
}

const COMPLETIONS_REACHED: Verdict = {
  type: 'SuccessCriteriaMet',
  reason: 'CompletionsReached',
  message: 'Reached expected number of succeeded pods',
};

interface Tally {
  job: KubeObject;
  pods: readonly JobPod[];
  /** Pods that may count and that the status does not list as uncounted. */
  unrecorded: ReadonlySet<JobPod>;
  succeeded: number;
  failed: number;
  succeededIndexes: IndexSet;
  failedIndexes: IndexSet;
}

export interface Progress extends Tally {
  /** With a limit per index: the failed pod that holds the index's count until it is replaced. */
  awaitingRetry: ReadonlyMap<number, JobPod>;
  /** Infinity without one. */
  deadline: number;
  verdict: Verdict | undefined;
  /** Whether an earlier run reached the verdict, and so has deleted pods for it. */
  wasDecided: boolean;
}

export const isTrue = (job: KubeObject, type: string): boolean =>
  condition(at(job, 'status', 'conditions'), type)?.status === 'True';

export const uncountedOf = (job: KubeObject, outcome: 'succeeded' | 'failed'): string[] =>
  texts(at(job, 'status', 'uncountedTerminatedPods', outcome));

/** `active` is the number of active pods. */
export const completionOf = ({ job, succeeded }: Tally, active: number): Verdict | undefined =>
  active === 0 && succeeded >= int(at(job, 'spec', 'completions') ?? 1) ? COMPLETIONS_REACHED : undefined;

function tallyOf(job: KubeObject, pods: readonly JobPod[]): Tally {
  const [spec, status] = [mapOf(job.spec), mapOf(job.status)];
  const indexed = isIndexed(job);
  const recorded = new Set([...uncountedOf(job, 'succeeded'), ...uncountedOf(job, 'failed')]);
  const unrecorded = pods.filter(
    ({ tracked, uid, index }) => tracked && !recorded.has(uid) && (!indexed || index >= 0),
  );
  // Upstream has released the pods that a success policy stopped, before they can exit.
  const relevant = storedVerdict(job)?.reason === 'SuccessPolicy' ? [] : unrecorded;
  const successes = relevant.filter((pod) => pod.succeeded);
  const failures = relevant.filter((pod) => pod.failed && !isIgnored(pod));
  const stored = (key: string): IndexSet => IndexSet.parse(text(status[key]), int(spec.completions));
  // The API rejects an index that is in both sets, so its first outcome stands.
  const newIndexes = (from: readonly JobPod[], other: IndexSet): number[] =>
    from.map(({ index }) => index).filter((index) => index >= 0 && !other.has(index));
  const succeededIndexes = stored('completedIndexes').with(newIndexes(successes, stored('failedIndexes')));
  const limit = limitsEachIndex(job) ? int(spec.backoffLimitPerIndex) : Infinity;
  const fatal = failures.filter((pod) => pod.failures >= limit || pod.match?.action === 'FailIndex');
  return {
    job,
    pods,
    unrecorded: new Set(unrecorded),
    succeeded: indexed
      ? succeededIndexes.size
      : int(status.succeeded) + uncountedOf(job, 'succeeded').length + successes.length,
    failed: int(status.failed) + uncountedOf(job, 'failed').length + failures.length,
    succeededIndexes,
    failedIndexes: stored('failedIndexes').with(newIndexes(fatal, succeededIndexes)),
  };
}

function awaitingRetry({ job, pods, unrecorded, succeededIndexes, failedIndexes }: Tally): Map<number, JobPod> {
  if (!limitsEachIndex(job)) return new Map();
  const taken = succeededIndexes.union(failedIndexes).with(pods.filter((pod) => pod.active).map(({ index }) => index));
  const attempts = (pod: JobPod): number => pod.failures + pod.ignoredFailures;
  const oldestFirst = [...unrecorded]
    .filter(({ failed, index }) => failed && !taken.has(index))
    .sort((a, b) => attempts(a) - attempts(b) || a.finishedAt - b.finishedAt);
  return new Map(oldestFirst.map((pod) => [pod.index, pod]));
}

function deadlineOf(job: KubeObject, now: number): number {
  const seconds = at(job, 'spec', 'activeDeadlineSeconds');
  if (!present(seconds) || isSuspended(job)) return Infinity;
  const started = isTrue(job, 'Suspended') ? NaN : Date.parse(text(at(job, 'status', 'startTime')));
  return (started || now - (now % 1000)) + int(seconds) * 1000;
}

function exceedsBackoffLimit({ job, pods, failed }: Tally): boolean {
  const limit = int(at(job, 'spec', 'backoffLimit'));
  if (failed > limit) return true;
  const restarts = pods.reduce((sum, pod) => sum + pod.restarts, 0);
  return at(job, 'spec', 'template', 'spec', 'restartPolicy') === 'OnFailure' && restarts >= Math.max(1, limit);
}

export function storedVerdict(job: KubeObject): Verdict | undefined {
  for (const type of ['SuccessCriteriaMet', 'FailureTarget'] as const) {
    const known = condition(at(job, 'status', 'conditions'), type);
    if (known?.status === 'True') return { type, reason: text(known.reason), message: text(known.message) };
  }
  return undefined;
}

/** In upstream's order of precedence. Reaching `completions` is decided later, once no pod is active. */
function verdictOf(tally: Tally, isOverdue: boolean): Verdict | undefined {
  const { job, pods, succeededIndexes, failedIndexes } = tally;
  const { maxFailedIndexes, completions } = mapOf(job.spec);
  const failure = (reason: string, message: string): Verdict => ({ type: 'FailureTarget', reason, message });
  const fatal = pods.find(({ match }) => match?.action === 'FailJob');
  if (fatal !== undefined) return failure('PodFailurePolicy', fatal.match!.message);
  if (exceedsBackoffLimit(tally)) return failure('BackoffLimitExceeded', 'Job has reached the specified backoff limit');
  if (isOverdue) return failure('DeadlineExceeded', 'Job was active longer than specified deadline');
  if (present(maxFailedIndexes) && failedIndexes.size > int(maxFailedIndexes))
    return failure('MaxFailedIndexesExceeded', 'Job has exceeded the specified maximal number of failed indexes');
  if (failedIndexes.size > 0 && failedIndexes.size + succeededIndexes.size >= int(completions))
    return failure('FailedIndexes', 'Job has failed indexes');
  const rule = matchSuccessPolicy(job, succeededIndexes);
  if (rule < 0) return undefined;
  return { type: 'SuccessCriteriaMet', reason: 'SuccessPolicy', message: `Matched rules at index ${rule}` };
}

/**
 * The success that a run just before the deadline would have found. Slow commits and the write limit delay runs, and
 * that must not fail a Job whose pods succeeded in time.
 */
function successBefore(deadline: number, { job, pods: current, unrecorded }: Tally): Verdict | undefined {
  // A timely run might have failed the Job for such a pod, and the pod does not show reliably when it was disrupted.
  if ([...unrecorded].some((pod) => pod.disrupted)) return undefined;
  const isTimely = ({ succeededAt = Infinity }: JobPod): boolean => succeededAt < deadline;
  // The status has no times, so only a pod that it does not count yet can show that the Job ended in time.
  if (![...unrecorded].some(isTimely)) return undefined;
  const pods = current.map((pod) =>
    pod.succeeded && !isTimely(pod) ? { ...pod, succeeded: false, active: true } : pod,
  );
  const tally = tallyOf(job, pods);
  const verdict = verdictOf(tally, false) ?? completionOf(tally, pods.filter((pod) => pod.active).length);
  return verdict?.type === 'SuccessCriteriaMet' ? verdict : undefined;
}

/** `noted` is a verdict that the status does not show yet. */
export function progressOf(
  job: KubeObject,
  pods: readonly JobPod[],
  noted: Verdict | undefined,
  now: number,
): Progress {
  const tally = tallyOf(job, pods);
  const deadline = deadlineOf(job, now);
  const earlier = storedVerdict(job) ?? noted;
  const isOverdue = now >= deadline;
  const timely = isOverdue && earlier === undefined ? successBefore(deadline, tally) : undefined;
  const verdict = earlier ?? timely ?? verdictOf(tally, isOverdue);
  return { ...tally, awaitingRetry: awaitingRetry(tally), deadline, verdict, wasDecided: earlier !== undefined };
}
