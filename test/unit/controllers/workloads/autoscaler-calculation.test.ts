/** The numbers are those of upstream's unit tests, where it has the case. */
import { expect, test } from 'vitest';
import { normalize, type Timed } from '../../../../src/controllers/workloads/autoscaling/behavior.ts';
import { advanced, started } from '../../../../src/controllers/workloads/autoscaling/history.ts';
import { milli, type PodSummary } from '../../../../src/controllers/workloads/autoscaling/pod-summary.ts';
import {
  byPodAverage,
  byShare,
  byUtilization,
  byValue,
  type Samples,
  type Workload,
} from '../../../../src/controllers/workloads/autoscaling/replicas.ts';
import type { Rules, Spec } from '../../../../src/controllers/workloads/autoscaling/types.ts';

const now = 10_000_000;
const STATES: Record<string, Partial<PodSummary>> = {
  r: {},
  u: { ready: { status: 'False', since: 0 } },
  h: { startTime: now - 1000, ready: { status: 'True', since: now - 1000 } },
  p: { phase: 'Pending' },
  f: { phase: 'Failed' },
  d: { deleting: true },
};

/** A letter for each pod: ready, unready, hot from its start, pending, failed or deleting. Each requests one core. */
const workload = (replicas: number, states: string): Workload => ({
  replicas,
  existing: replicas,
  now,
  tolerance: { up: 0.1, down: 0.1 },
  pods: [...states].map((state, index) => ({
    name: `${index}`,
    phase: 'Running',
    deleting: false,
    startTime: 0,
    ready: { status: 'True', since: 0 },
    containers: [{ name: 'c', requests: { cpu: '1' } }],
    ...STATES[state],
  })),
});

const samples = (levels: number[]): Samples =>
  new Map(levels.map((level, index) => [`${index}`, { value: BigInt(level), from: now - 60_000 }]));

test.each<[number, string, number[], number, number, number]>([
  [3, 'rrr', [300, 500, 700], 30, 5, 50],
  [3, 'urr', [300, 500, 700], 30, 4, 60],
  [3, 'hrr', [300, 500, 700], 30, 4, 60],
  [3, 'ruu', [400, 500, 700], 30, 3, 40],
  [2, 'rrff', [500, 700], 30, 4, 60],
  [2, 'rrdd', [500, 700], 30, 4, 60],
  [5, 'rrrrr', [100, 300, 500, 250, 250], 50, 3, 28],
  [5, 'rrruu', [100, 300, 500, 250, 250], 50, 2, 30],
  [5, 'rpppp', [100], 50, 1, 10],
  [3, 'rrr', [1010, 1030, 1020], 100, 3, 102],
  [4, 'rrrr', [400, 95], 100, 3, 24],
  [2, 'rr', [1900], 100, 2, 190],
])('%i replicas %s that use %j of a target of %i', (current, states, levels, target, replicas, utilization) => {
  expect(byUtilization(workload(current, states), samples(levels), target, 'cpu')).toMatchObject({
    replicas,
    utilization,
  });
});

test('readiness matters only for CPU and for a single value, and huge values saturate', () => {
  expect(byPodAverage(workload(3, 'uru'), samples([50_000, 15_000, 30_000]), 15_000n)).toEqual({
    replicas: 7,
    value: 31_666n,
  });
  expect(byValue(workload(3, 'uru'), 50_000n, 10_000n).replicas).toBe(5);
  expect(byShare(workload(3, 'rrr'), 8_600n, 2_150n)).toEqual({ replicas: 4, value: 2_867n });
  expect(byValue(workload(3, 'rrr'), milli('1e999'), 1n)).toEqual({ replicas: 2 ** 31 - 1, value: 2n ** 63n - 1n });
});

const base: Spec = { scaleTargetRef: { kind: 'Deployment', name: 'web' }, maxReplicas: 1000 };
const rules = (pods: number, percent: number, selectPolicy = 'Max'): Rules => ({
  selectPolicy,
  policies: [
    { type: 'Pods', value: pods, periodSeconds: 120 },
    { type: 'Percent', value: percent, periodSeconds: 120 },
  ].filter(({ value }) => value > 0),
});

test.each<[number, number, Rules, number[], number, string]>([
  [10, 50, rules(30, 0), [], 40, 'ScaleUpLimit'],
  [100, 500, rules(5, 0), [1, 5, 9], 100, 'ScaleUpLimit'],
  [100, 500, rules(0, 200), [1, 5, 9], 255, 'ScaleUpLimit'],
  [6, 24, rules(0, 300), [4, -2], 16, 'ScaleUpLimit'],
  [100, 2, rules(20, 1), [], 80, 'ScaleDownLimit'],
  [100, 2, rules(20, 1, 'Min'), [], 99, 'ScaleDownLimit'],
  [100, 2, rules(20, 1, 'Disabled'), [], 100, 'ScaleDownLimit'],
  [100, 0, rules(0, 50), [-2, -4, -6], 56, 'ScaleDownLimit'],
  [10, 0, rules(100, 0), [], 1, 'TooFewReplicas'],
  [10, 5, rules(0, 1000), [-10, -10, -10], 5, 'DesiredWithinRange'],
])('from %i towards %i with %j after the changes %j', (current, wanted, both, earlier, replicas, reason) => {
  const changes = earlier.map((change): Timed => [change, now - 60_000]);
  const spec = { ...base, behavior: { scaleUp: both, scaleDown: both } };
  expect(normalize(spec, current, wanted, { recommendations: [], changes }, now)).toMatchObject({
    replicas,
    conditions: [{ reason: 'ReadyForNewScale' }, { reason }],
  });
});

test('the history is bounded without forgetting its peak, and stops changing once the recommendation does', () => {
  let history = started(900, now);
  for (let run = 1; run <= 600; run++) history = advanced(history, base, run, true, now + run);
  expect(history.recommendations.length).toBeLessThanOrEqual(256);
  expect(normalize(base, 900, 1, history, now + 601).replicas).toBe(900);
  for (const at of [now + 1_000, now + 400_000]) history = advanced(history, base, 5, true, at);
  expect(advanced(history, base, 5, true, now + 900_000)).toEqual(history);
});
