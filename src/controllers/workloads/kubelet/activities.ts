/** What each container of a simulated pod does, given the checks and the pod's annotations. */
import { parseDuration } from '../../../apiserver/request/numbers.ts';
import { at, mapOf, size } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { SIMULATE, SIMULATE_DURATION } from '../../../machinery/meta/simulation.ts';
import { type Activity, type Container, startOf } from './containers.ts';
import type { Finding } from './findings.ts';
import type { Verdict } from './verdict.ts';

/** Without a duration, a pod that finishes runs until the next second, so that large Jobs stay fast. */
const MOMENT_MS = 1_000;
/** It also lasts this long after its submission: Helm fails if a hook is gone before it begins to watch. */
const VISIBLE_MS = 3_000;
const BEHAVIOURS = ['', 'run', 'unready', 'fail', 'keep'];
const COMPLETED: Activity = { state: 'exited', code: 0 };

export interface Times {
  now: number;
  /** When the pod's Job was created, or else the pod. */
  submittedAt: number;
}

export interface Step {
  container: Container;
  activity: Activity;
  /** When the activity changes. */
  due?: number;
  /** The finding that decided it. */
  failure?: Finding | undefined;
}

const invalid = (message: string): Activity => ({ state: 'waiting', reason: 'CreateContainerConfigError', message });

/** What a pod's annotations ask for. */
interface Script extends Times {
  behaviour: string;
  /** Negative if it is invalid. */
  duration: number | undefined;
}

function scriptOf({ metadata }: KubeObject, times: Times): Script {
  const { [SIMULATE]: behaviour = '', [SIMULATE_DURATION]: given } = metadata.annotations ?? {};
  if (given === undefined) return { ...times, behaviour, duration: undefined };
  const duration = parseDuration(given);
  return { ...times, behaviour, duration: typeof duration === 'number' ? duration : -1 };
}

/** For a main container that has started. */
function scripted(
  pod: KubeObject,
  container: Container,
  running: Activity,
  { behaviour, duration, now, submittedAt }: Script,
): Pick<Step, 'activity' | 'due'> {
  const { restartPolicy } = mapOf(pod.spec);
  if (!BEHAVIOURS.includes(behaviour))
    return { activity: invalid(`the annotation ${SIMULATE} must be fail, keep, unready or run`) };
  if (duration !== undefined && duration < 0)
    return { activity: invalid(`the annotation ${SIMULATE_DURATION} must be a duration such as 30s`) };
  if (behaviour === 'unready') return { activity: { state: 'running', started: true, ready: false } };
  if (behaviour === 'run' || (behaviour !== 'fail' && restartPolicy === 'Always')) return { activity: running };
  // A pod that is to crash must not be Ready first, or its rollout would go on.
  const crashes = behaviour === 'fail' && restartPolicy !== 'Never';
  const startedAt = startOf(container, now);
  const byDefault = crashes ? startedAt : Math.max(startedAt + MOMENT_MS, submittedAt + VISIBLE_MS);
  const due = duration === undefined ? byDefault : startedAt + duration;
  if (now < due) return { activity: running, due };
  return { activity: crashes ? { state: 'crashing' } : { state: 'exited', code: behaviour === 'fail' ? 1 : 0 } };
}

function startContainer(
  pod: KubeObject,
  container: Container,
  failure: Finding | undefined,
  script: Script,
): Pick<Step, 'activity' | 'due'> {
  const { role } = container;
  if (failure?.waiting !== undefined) return { activity: { state: 'waiting', ...failure.waiting } };
  if (failure?.effect === 'crash') {
    const restarts = role === 'sidecar' || at(pod, 'spec', 'restartPolicy') !== 'Never';
    return { activity: restarts ? { state: 'crashing' } : { state: 'exited', code: 137 } };
  }
  if (role === 'init') return { activity: COMPLETED };
  const running: Activity = {
    state: 'running',
    started: failure?.effect !== 'never-started',
    ready: failure === undefined && role !== 'ephemeral',
  };
  return role === 'main' ? scripted(pod, container, running, script) : { activity: running };
}

export function planContainers(
  pod: KubeObject,
  containers: readonly Container[],
  { holds, failures }: Verdict,
  times: Times,
): Step[] {
  const reason = size(at(pod, 'spec', 'initContainers')) > 0 ? 'PodInitializing' : 'ContainerCreating';
  const script = scriptOf(pod, times);
  let isInitializing = false;
  const steps = containers.map((container): Step => {
    const { name, role, hasStarted } = container;
    if (holds.length > 0 || (isInitializing && !hasStarted && role !== 'ephemeral'))
      return { container, activity: { state: 'waiting', reason } };
    const failure = failures.get(name);
    isInitializing ||= role !== 'main' && failure !== undefined && failure.effect !== 'never-ready';
    return { container, failure, ...startContainer(pod, container, failure, script) };
  });
  const isFinished = steps.every(({ container, activity }) => container.role !== 'main' || activity.state === 'exited');
  return steps.map((step) =>
    isFinished && step.activity.state === 'running' ? { ...step, activity: COMPLETED } : step,
  );
}
