/**
 * What the probes of a running container have found by now. No probe is sent: the results follow from the pod's
 * annotations, and their times from its status. So only a change needs a timer.
 */
import type { Script } from '../../../apiserver/resources/simulation/script.ts';
import { at, condition, int, mapOf, objects } from '../../../machinery/api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import { SIMULATE } from '../../../machinery/meta/simulation.ts';
import { conditionsOf, stamp, timeOf } from '../nodes/objects.ts';
import { isChosen, KILLED } from './attempts.ts';
import { unknownPort } from './container-checks.ts';
import { type Container, startOf } from './containers.ts';
import type { Finding } from './findings.ts';
import { restartsAfter } from './restarts.ts';

/** Its `lastProbeTime` is when the annotations last changed which probes fail. Thresholds count from then. */
export const FAILING_PROBES = 'gunwale.dev/FailingProbes';
/** A kubelet gives every container this long to stop. */
const MIN_GRACE_SECONDS = 2;
/** A threshold times a period can be later than any date. */
const NEVER_MS = 2 ** 31 * 1000;

export interface ProbeContext {
  pod: KubeObject;
  script: Script;
  now: number;
  /** Otherwise every probe has its result at once. */
  keepsProbeTimes: boolean;
  /** The time in {@link failingProbes}, or 0. */
  changedAt: number;
}

export interface Probing {
  /** When the startup probe passes. */
  startedAt: number;
  ready: boolean;
  /** When the container has been killed for a failed probe. */
  endsAt: number;
  /** The next change before that. */
  due: number;
  /** Those that have happened. */
  events: Finding[];
}

/** Undefined for a pod that needs no such condition. */
export function failingProbes({
  pod,
  script,
  now,
  keepsProbeTimes,
}: Omit<ProbeContext, 'changedAt'>): JsonObject | undefined {
  const [{ behavior, containers }, known] = [script, condition(conditionsOf(pod), FAILING_PROBES)];
  const fails = behavior === 'unready' || behavior === 'unhealthy';
  if (!keepsProbeTimes || (!fails && known === undefined)) return undefined;
  const message = fails ? `${SIMULATE}: ${behavior}${containers ? ` for ${[...containers].join()}` : ''}` : undefined;
  const lastProbeTime = (known?.message === message && known?.lastProbeTime) || stamp(now);
  return { status: fails ? 'True' : 'False', ...(fails && { reason: 'Annotated', message }), lastProbeTime };
}

interface Probe {
  type: 'Startup' | 'Readiness' | 'Liveness';
  spec: JsonValue;
  /** When it has passed often enough, if it passes from this time on. */
  passed(from: number): number;
  /** When it first fails, and when it has failed often enough. */
  failed(from: number): [first: number, last: number];
}

/**
 * A kubelet probes at each period from the pod's start, and skips those within the initial delay. The periods of a
 * readiness probe begin again whenever it syncs the pod, and here only when the container has started.
 * `since` is when the probe is enabled.
 */
function probeOf(context: ProbeContext, container: Container, type: Probe['type'], since: number): Probe | undefined {
  const { pod, now, keepsProbeTimes } = context;
  const spec = container.spec[`${type.toLowerCase()}Probe`];
  // A probe that cannot be sent has no result.
  if (spec === undefined || unknownPort(container.spec, spec) !== undefined) return undefined;
  if (!keepsProbeTimes) {
    const atOnce = (from: number): number => Math.max(from, since);
    return { type, spec, passed: atOnce, failed: (from) => [atOnce(from), atOnce(from)] };
  }
  const { initialDelaySeconds, periodSeconds, successThreshold, failureThreshold } = mapOf(spec);
  const period = Math.max(1, int(periodSeconds)) * 1000;
  const origin = type === 'Readiness' ? since : timeOf(at(pod, 'status', 'startTime') ?? stamp(now));
  // The first of the other probes comes before the container runs.
  const first = type === 'Readiness' ? since : since + 1;
  const enabled = Math.max(first, startOf(container, now) + int(initialDelaySeconds) * 1000);
  const nth = (from: number, count: number): number => {
    const time = origin + (Math.ceil((Math.max(from, enabled) - origin) / period) + Math.max(1, count) - 1) * period;
    return time - now < NEVER_MS ? time : Infinity;
  };
  return {
    type,
    spec,
    passed: (from) => nth(from, int(successThreshold)),
    failed: (from) => [nth(from, 1), nth(from, int(failureThreshold))],
  };
}

type Timed = [time: number, event: Finding];

function failureEvent({ script }: ProbeContext, { name }: Container, probe: Probe, from: number): Timed {
  const message = `${probe.type} probe failed: container ${name} has the annotation ${SIMULATE}: ${script.behavior}`;
  return [probe.failed(from)[0], { reason: 'Unhealthy', message, effect: 'none', container: name }];
}

/** A kubelet that would keep no container stops the whole pod instead, without regard to the probe's grace period. */
function killing(
  { pod, keepsProbeTimes }: ProbeContext,
  container: Container,
  { type, spec, failed }: Probe,
  from: number,
): { event: Timed; endsAt: number } {
  const { name, role } = container;
  const restarts = restartsAfter(pod, container, KILLED.exitCode);
  const remains = (one: JsonObject): boolean => one.name !== name && at(one, 'state', 'terminated') === undefined;
  const stopsPod = !restarts && !objects(at(pod, 'status', 'containerStatuses')).some(remains);
  const cause = `${role === 'sidecar' ? 'Init container' : 'Container'} ${name} failed ${type.toLowerCase()} probe`;
  const sequel = restarts && role === 'main' ? ', will be restarted' : '';
  const message = stopsPod ? `Stopping container ${name}` : cause + sequel;
  const grace =
    at(stopsPod ? {} : spec, 'terminationGracePeriodSeconds') ?? at(pod, 'spec', 'terminationGracePeriodSeconds');
  const graceMs = keepsProbeTimes ? Math.min(Math.max(MIN_GRACE_SECONDS, int(grace)) * 1000, NEVER_MS) : 0;
  const [, time] = failed(from);
  return { event: [time, { reason: 'Killing', message, effect: 'none', container: name }], endsAt: time + graceMs };
}

/** With `isUnhealthy`, this run fails all its probes. With `neverStarts`, its startup probe cannot be sent. */
export function probeContainer(
  context: ProbeContext,
  container: Container,
  { isUnhealthy, neverStarts }: Record<'isUnhealthy' | 'neverStarts', boolean>,
): Probing {
  const { script, now } = context;
  const start = startOf(container, now);
  const changedAt = Math.max(start, context.changedAt);
  const isUnready = script.behavior === 'unready' && isChosen(script, container);
  const unhealthyAt = isUnhealthy ? Math.max(start + (script.duration ?? 0), changedAt) : Infinity;
  const unreadyAt = isUnready ? changedAt : unhealthyAt;
  // What a run has reached stays, also where another kubelet or other settings have reported it.
  const before = container.hasStarted ? (container.before ?? { started: true, ready: true }) : {};

  const startup = probeOf(context, container, 'Startup', start);
  let startedAt = neverStarts ? Infinity : start;
  if (startup !== undefined && (before.started === true || before.ready === true))
    startedAt = startup.passed(start) <= now ? startup.passed(start) : start;
  else if (startup !== undefined)
    startedAt = startup.passed(changedAt) < unhealthyAt ? startup.passed(changedAt) : Infinity;

  const [readiness, liveness] = (['Readiness', 'Liveness'] as const).map((type) =>
    startedAt < Infinity ? probeOf(context, container, type, startedAt) : undefined,
  );
  const passedAt = readiness?.passed(changedAt) ?? startedAt;
  const readyAt = before.ready === true ? start : passedAt < unreadyAt || readiness === undefined ? passedAt : Infinity;
  const lostAt = readiness?.failed(unreadyAt)[1] ?? (isUnready ? start : Infinity);

  const fatal = startedAt < Infinity ? liveness : startup;
  const kill = fatal && isUnhealthy ? killing(context, container, fatal, unhealthyAt) : undefined;
  const endsAt = kill?.endsAt ?? Infinity;
  const events = [
    ...(readiness ? [failureEvent(context, container, readiness, unreadyAt)] : []),
    ...(kill ? [failureEvent(context, container, fatal!, unhealthyAt), kill.event] : []),
  ].filter(([time]) => time <= endsAt);
  const changes = [startedAt, readyAt, readyAt < lostAt ? lostAt : Infinity, ...events.map(([time]) => time)];
  return {
    startedAt,
    ready: readyAt <= now && now < lostAt,
    endsAt,
    due: Math.min(...changes.filter((time) => time > now)),
    events: events.flatMap(([time, event]) => (time <= now ? event : [])),
  };
}
