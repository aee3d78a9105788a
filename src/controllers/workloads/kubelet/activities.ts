/** What each container of a simulated pod does, given the checks and the pod's annotations. */
import { SANDBOX_READY } from '../../../apiserver/resources/pod-warnings.ts';
import { type Script, scriptOf } from '../../../apiserver/resources/simulation/script.ts';
import { at, condition, int, size } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { conditionsOf, stamp, timeOf } from '../nodes/objects.ts';
import { type Ending, endingOf, isChosen } from './attempts.ts';
import { pullFailure } from './container-checks.ts';
import { type Activity, COMPLETED, type Container, exitOf, isCrashing, restartCountOf, startOf } from './containers.ts';
import type { Finding } from './findings.ts';
import { failingProbes, type Probing, probeContainer } from './probes.ts';
import { restartsAfter, ruleFor } from './restarts.ts';
import type { Verdict } from './verdict.ts';

/** Without a duration, a pod that finishes runs until the next second, so that large Jobs stay fast. */
const MOMENT_MS = 1_000;
/** It also lasts this long after its submission: Helm fails if a hook is gone before it begins to watch. */
const VISIBLE_MS = 3_000;
/** Between attempts of which one will succeed. It is the shortest that a kubelet can be configured for. */
const BACKOFF_MS = 1_000;
const FAILED_HOOK: Ending = { exit: { exitCode: 137, reason: 'Error' }, after: 0, repeats: true };
const RESTARTING_ALL = { exitCode: 137, reason: 'RestartingAllContainers' };

export interface History {
  now: number;
  /** When the pod's Job was created, or else the pod. */
  submittedAt: number;
  /** Made by the pods that this one replaces. */
  earlierAttempts: number;
  /** The restarts that an endless crash loop is reported with. */
  loopRestarts: number;
  /** Whether probes keep their delays, periods and thresholds. */
  keepsProbeTimes: boolean;
}

export interface Step {
  container: Container;
  activity: Activity;
  /** When the activity changes. */
  due?: number;
  /** The finding that decided it. */
  failure?: Finding | undefined;
  /** Of a run that lasts or has just ended. */
  probing?: Probing;
}

interface Context extends History {
  pod: KubeObject;
  script: Script;
  changedAt: number;
}

/** Of its current run, or of the one that would begin now. */
function courseOf(
  context: Context,
  { container, failure }: Omit<Step, 'activity'>,
): { ending: Ending | undefined; probing: Probing } {
  const { pod, script, now, earlierAttempts } = context;
  const attempt = earlierAttempts + restartCountOf(container);
  const isUnhealthy = script.behavior === 'unhealthy' && isChosen(script, container) && attempt < script.failures;
  const probing = probeContainer(context, container, { isUnhealthy, neverStarts: failure?.effect === 'never-started' });
  if (failure?.effect === 'crash') return { ending: FAILED_HOOK, probing };
  const ending = endingOf(pod, container, script, attempt);
  if (!isUnhealthy) return { ending, probing };
  // Only a probe ends an unhealthy run.
  const after = probing.endsAt - startOf(container, now) || ending!.after;
  return { ending: after === Infinity ? undefined : { ...ending!, after }, probing };
}

/** A container that is not held: it waits out a back-off, runs, or has exited. */
function runContainer(context: Context, found: Container, failure: Finding | undefined): Step {
  const { pod, now, submittedAt, loopRestarts } = context;
  const exited = found.interruption ? undefined : exitOf(at(found.before, 'state'));
  if (exited !== undefined && !restartsAfter(pod, found, exited.exitCode))
    return { container: found, activity: { state: 'exited', exit: exited } };
  const container = exited ? { ...found, interruption: exited } : found;
  const step = { container, failure };
  const { ending, probing } = courseOf(context, step);
  const restarts = ending !== undefined && restartsAfter(pod, container, ending.exit.exitCode);
  const minRestarts = restarts && ending.repeats ? loopRestarts : 0;
  if (isCrashing(container.before) && container.interruption === undefined) {
    const last = at(container.before, 'lastState');
    if (minRestarts > 0) return { ...step, activity: { state: 'backing-off', exit: ending!.exit, minRestarts } };
    const [due, exit] = [timeOf(at(last, 'terminated', 'finishedAt')) + BACKOFF_MS, exitOf(last)];
    if (now < due && exit) return { ...step, activity: { state: 'backing-off', exit, minRestarts }, due };
  }
  const startedAt = startOf(container, now);
  const moment = Math.max(startedAt + MOMENT_MS, submittedAt + VISIBLE_MS);
  const due = ending === undefined ? Infinity : ending.after === undefined ? moment : startedAt + ending.after;
  if (ending !== undefined && now >= due) {
    if (!restarts) return { ...step, probing, activity: { state: 'exited', exit: ending.exit } };
    const retry = minRestarts > 0 ? Infinity : timeOf(stamp(now)) + BACKOFF_MS;
    return { ...step, probing, activity: { state: 'crashed', exit: ending.exit, minRestarts }, due: retry };
  }
  const ready = probing.ready && failure === undefined && (container.role === 'main' || container.role === 'sidecar');
  const activity = { state: 'running', started: probing.startedAt <= now, ready } as const;
  return { ...step, probing, activity, due: Math.min(due, probing.due) };
}

/** `since` is when the kubelet came to this container. */
function startContainer(context: Context, container: Container, found: Finding | undefined, since: number): Step {
  const { script, now } = context;
  const pulledAt = since + script.failures * BACKOFF_MS;
  const cannotPull = script.behavior === 'fail-pull' && isChosen(script, container) && !container.hasStarted;
  const isPulling = cannotPull && script.error === undefined && now < pulledAt;
  const failure = isPulling && found?.waiting?.reason !== 'InvalidImageName' ? pullFailure(container.spec) : found;
  if (failure?.waiting !== undefined)
    return {
      container,
      failure,
      activity: { state: 'waiting', ...failure.waiting },
      ...(isPulling && { due: pulledAt }),
    };
  if (script.error === undefined) return runContainer(context, container, failure);
  if (container.role !== 'main') return runContainer({ ...context, script: scriptOf({}) }, container, failure);
  return { container, activity: { state: 'waiting', reason: 'CreateContainerConfigError', message: script.error } };
}

/** Whether the containers after an init container or sidecar must wait for it. */
function holdsOthers({ container: { role }, activity }: Step): boolean {
  if (role === 'init') return activity.state !== 'exited' || activity.exit.exitCode !== 0;
  return role === 'sidecar' && (activity.state !== 'running' || !activity.started);
}

export const sleepOf = ({ spec }: Container, hook: 'postStart' | 'preStop'): number =>
  int(at(spec, 'lifecycle', hook, 'sleep', 'seconds')) * 1000;

/** A kubelet starts the containers one after another, each after the `postStart` hook of the last. */
function inOrder(context: Context, containers: readonly Container[], { holds, failures }: Verdict): Step[] {
  const { pod, now } = context;
  const reason = size(at(pod, 'spec', 'initContainers')) > 0 ? 'PodInitializing' : 'ContainerCreating';
  const sandbox = condition(conditionsOf(pod), SANDBOX_READY);
  let since = timeOf((sandbox?.status === 'True' && sandbox.lastTransitionTime) || stamp(now));
  let isHeld = false;
  return containers.map((container): Step => {
    const { name, role, before, hasStarted, interruption } = container;
    const isWaiting = role !== 'ephemeral' && !hasStarted && (interruption !== undefined || !isCrashing(before));
    const waiting: Step = { container, activity: { state: 'waiting', reason } };
    if (holds.length > 0 || (isHeld && isWaiting)) return waiting;
    const hookEnd = since + sleepOf(container, 'postStart');
    const started = startContainer(context, container, failures.get(name), since);
    const isInHook = isWaiting && now < hookEnd && started.activity.state !== 'waiting';
    const step = isInHook ? { ...waiting, due: hookEnd } : started;
    isHeld ||= isInHook || holdsOthers(step);
    const finishedAt = at(before, 'state', 'terminated', 'finishedAt') ?? stamp(now);
    const isAwaited = role === 'sidecar' && container.spec.startupProbe !== undefined;
    const startedAt = isAwaited ? Math.min(step.probing?.startedAt ?? 0, now) : 0;
    since = role === 'init' ? Math.max(since, timeOf(finishedAt)) : Math.max(hookEnd, startedAt);
    return step;
  });
}

/** Whether the step begins a new run after an exit for which a rule restarts all containers. */
function restartsAll({ container, activity: { state } }: Step): boolean {
  if (!isCrashing(container.before) || state === 'backing-off' || state === 'waiting') return false;
  const last = exitOf(at(container.before, 'lastState'));
  return last !== undefined && ruleFor(container, last.exitCode) === 'RestartAllContainers';
}

const interrupted = (container: Container): Container =>
  container.role !== 'ephemeral' && (container.hasStarted || isCrashing(container.before))
    ? { ...container, interruption: RESTARTING_ALL, hasStarted: false }
    : container;

/** The pod ends with its last main container, or with an init container that has failed for good. */
function hasEnded(steps: readonly Step[]): boolean {
  return (
    steps.every(({ container, activity }) => container.role !== 'main' || activity.state === 'exited') ||
    steps.some((step) => step.container.role === 'init' && step.activity.state === 'exited' && holdsOthers(step))
  );
}

function stopped(step: Step): Step {
  const { activity, due: _, ...rest } = step;
  if (activity.state === 'waiting') return step;
  return { ...rest, activity: { state: 'exited', exit: activity.state === 'running' ? COMPLETED : activity.exit } };
}

export function planContainers(
  pod: KubeObject,
  containers: readonly Container[],
  verdict: Verdict,
  history: History,
): { steps: Step[]; hasRestartedAll: boolean } {
  const known = { ...history, pod, script: scriptOf(pod) };
  const context = { ...known, changedAt: timeOf(failingProbes(known)?.lastProbeTime) };
  const first = inOrder(context, containers, verdict);
  const hasRestartedAll = first.some(restartsAll);
  const steps = hasRestartedAll ? inOrder(context, containers.map(interrupted), verdict) : first;
  return { steps: hasEnded(steps) ? steps.map(stopped) : steps, hasRestartedAll };
}
