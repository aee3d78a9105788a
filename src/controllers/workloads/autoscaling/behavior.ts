/** Turns a recommendation into a number of replicas: stabilization, rate limits and bounds. */
import { type Condition, conditionOf, type Policy, type Rules, type Spec } from './types.ts';

/** A number of replicas, or a change of it, and its time. */
export type Timed = [replicas: number, at: number];

export interface Past {
  recommendations: readonly Timed[];
  changes: readonly Timed[];
}

const DOWN_WINDOW_SECONDS = 300;
const ALL_PODS: Policy = { type: 'Percent', value: 100, periodSeconds: 15 };
const UP_POLICIES: Policy[] = [{ type: 'Pods', value: 4, periodSeconds: 15 }, ALL_PODS];

const MESSAGES = {
  ReadyForNewScale: 'recommended size matches current size',
  ScaleUpStabilized: 'recent recommendations were lower than current one, applying the lowest recent recommendation',
  ScaleDownStabilized:
    'recent recommendations were higher than current one, applying the highest recent recommendation',
  DesiredWithinRange: 'the desired count is within the acceptable range',
  ScaleUpLimit: 'the desired replica count is increasing faster than the maximum scale rate',
  ScaleDownLimit: 'the desired replica count is decreasing faster than the maximum scale rate',
  TooManyReplicas: 'the desired replica count is more than the maximum replica count',
  TooFewReplicas: 'the desired replica count is less than the minimum replica count',
} as const;

type Reason = keyof typeof MESSAGES;

export const limitedBy = (reason: Reason): Condition =>
  conditionOf('ScalingLimited', reason !== 'DesiredWithinRange', reason, MESSAGES[reason]);

/** In milliseconds. */
export const windowsOf = ({ behavior }: Spec): { up: number; down: number } => ({
  up: (behavior?.scaleUp?.stabilizationWindowSeconds ?? 0) * 1000,
  down: (behavior?.scaleDown?.stabilizationWindowSeconds ?? DOWN_WINDOW_SECONDS) * 1000,
});

/** How long a change counts against a policy. */
export function longestPeriod({ behavior }: Spec): number {
  const policies = [...(behavior?.scaleUp?.policies ?? UP_POLICIES), ...(behavior?.scaleDown?.policies ?? [ALL_PODS])];
  return behavior ? policies.reduce((most, { periodSeconds }) => Math.max(most, periodSeconds), 0) * 1000 : 0;
}

const since = (entries: readonly Timed[], start: number): number[] =>
  entries.filter(([, at]) => at > start).map(([replicas]) => replicas);

function stabilize(spec: Spec, current: number, wanted: number, past: Past, now: number): number {
  const { up, down } = windowsOf(spec);
  const highest = Math.max(wanted, ...since(past.recommendations, now - down));
  if (spec.behavior === undefined) return highest;
  const lowest = Math.min(wanted, ...since(past.recommendations, now - up));
  return Math.min(Math.max(current, lowest), highest);
}

/** The furthest that the policies allow to go from `current`, upwards for the sign 1 and downwards for -1. */
function reach(rules: Rules | undefined, sign: 1 | -1, current: number, past: Past, now: number): number {
  if (rules?.selectPolicy === 'Disabled') return current;
  const steps = (rules?.policies ?? (sign > 0 ? UP_POLICIES : [ALL_PODS])).map(({ type, value, periodSeconds }) => {
    const start = since(past.changes, now - periodSeconds * 1000).reduce((count, change) => count - change, current);
    const round = sign > 0 ? Math.ceil : Math.trunc;
    const limit = type === 'Pods' ? start + sign * value : round(start * (1 + (sign * value) / 100));
    return Math.max(0, sign * (limit - current));
  });
  const select = rules?.selectPolicy === 'Min' ? Math.min : Math.max;
  return current + sign * steps.reduce((a, b) => select(a, b));
}

function limit(spec: Spec, current: number, wanted: number, past: Past, now: number): [number, Reason] {
  const { behavior, minReplicas = 1, maxReplicas } = spec;
  const ceiling = behavior ? reach(behavior.scaleUp, 1, current, past, now) : Math.max(2 * current, 4);
  const floor = behavior ? reach(behavior.scaleDown, -1, current, past, now) : 0;
  if (wanted < Math.max(floor, minReplicas))
    return floor > minReplicas ? [floor, 'ScaleDownLimit'] : [minReplicas, 'TooFewReplicas'];
  if (wanted > Math.min(ceiling, maxReplicas))
    return ceiling < maxReplicas ? [ceiling, 'ScaleUpLimit'] : [maxReplicas, 'TooManyReplicas'];
  return [wanted, 'DesiredWithinRange'];
}

export function normalize(
  spec: Spec,
  current: number,
  wanted: number,
  past: Past,
  now: number,
): { replicas: number; conditions: Condition[] } {
  const stable = stabilize(spec, current, wanted, past, now);
  const held = spec.behavior && wanted >= current ? 'ScaleUpStabilized' : 'ScaleDownStabilized';
  const able = stable === wanted ? 'ReadyForNewScale' : held;
  const [replicas, reason] = limit(spec, current, stable, past, now);
  return {
    replicas: Math.max(replicas, spec.minReplicas ?? 1),
    conditions: [conditionOf('AbleToScale', true, able, MESSAGES[able]), limitedBy(reason)],
  };
}
