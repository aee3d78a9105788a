/** The number of replicas that one metric asks for. Amounts are thousandths. */
import { type PodSummary, requestOf, saturated } from './pod-summary.ts';
import { MetricError } from './types.ts';

const CPU_INITIALIZATION_MS = 300_000;
const INITIAL_READINESS_MS = 30_000;
const MAX_INT32 = 2 ** 31 - 1;
const NO_PODS = 'no pods returned by selector while calculating replica count';

export interface Sample {
  value: bigint;
  /** The start of the interval that was measured. */
  from: number;
}

export type Samples = ReadonlyMap<string, Sample>;

export interface Workload {
  /** `spec.replicas` of the scale. */
  replicas: number;
  /** `status.replicas` of the scale. */
  existing: number;
  pods: readonly PodSummary[];
  tolerance: { up: number; down: number };
  now: number;
}

export interface Proposal {
  replicas: number;
  value: bigint;
  utilization?: number;
}

type Values = Map<string, bigint>;

interface Measure {
  usage(values: Values): Omit<Proposal, 'replicas'> & { ratio: number };
  /** What a pod without a sample is taken to use when the others ask for fewer replicas. */
  assumed(pod: string): bigint;
}

const isTolerated = ({ tolerance }: Workload, ratio: number): boolean =>
  1 - tolerance.down <= ratio && ratio <= 1 + tolerance.up;

const count = (replicas: number): number => Math.max(0, Math.min(MAX_INT32, Math.ceil(replicas) || 0));

export const sum = (values: Iterable<bigint>): bigint => saturated([...values].reduce((a, b) => a + b, 0n));

/** Whether a pod's CPU sample may include its start. */
function isWarmingUp({ ready, startTime }: PodSummary, sample: Sample, now: number): boolean {
  if (ready === undefined || startTime === undefined) return true;
  if (now < startTime + CPU_INITIALIZATION_MS) return ready.status === 'False' || sample.from < ready.since;
  return ready.status === 'False' && ready.since < startTime + INITIAL_READINESS_MS;
}

interface Groups {
  values: Values;
  ready: number;
  unready: string[];
  missing: string[];
}

function groupPods({ pods, now }: Workload, samples: Samples, resource: string): Groups {
  if (pods.length === 0) throw new MetricError(NO_PODS);
  const values = new Map([...samples].map(([name, { value }]) => [name, value]));
  const groups: Groups = { values, ready: 0, unready: [], missing: [] };
  for (const pod of pods) {
    const sample = samples.get(pod.name);
    if (pod.deleting || pod.phase === 'Failed') values.delete(pod.name);
    else if (pod.phase === 'Pending' || (sample && resource === 'cpu' && isWarmingUp(pod, sample, now))) {
      groups.unready.push(pod.name);
      values.delete(pod.name);
    } else if (sample === undefined) groups.missing.push(pod.name);
    else groups.ready++;
  }
  if (values.size === 0) throw new MetricError('did not receive metrics for targeted pods (pods might be unready)');
  return groups;
}

/** Pods that were not measured can only weaken a change, never reverse it. */
function propose(workload: Workload, { values, ready, unready, missing }: Groups, measure: Measure): Proposal {
  const { ratio, ...usage } = measure.usage(values);
  const unchanged = { ...usage, replicas: workload.replicas };
  const unmeasured = ratio > 1 ? [...missing, ...unready] : missing;
  if (unmeasured.length === 0)
    return isTolerated(workload, ratio) ? unchanged : { ...usage, replicas: count(ratio * ready) };
  if (ratio === 1) return unchanged;
  for (const pod of unmeasured) values.set(pod, ratio < 1 ? measure.assumed(pod) : 0n);
  const cautious = measure.usage(values).ratio;
  if (isTolerated(workload, cautious) || cautious > 1 !== ratio > 1) return unchanged;
  const replicas = count(cautious * values.size);
  return { ...usage, replicas: (ratio > 1 ? Math.max : Math.min)(replicas, workload.replicas) };
}

/** For a target in per cent of the pods' requests. */
export function byUtilization(
  workload: Workload,
  samples: Samples,
  target: number,
  resource: string,
  container?: string,
): Proposal {
  const groups = groupPods(workload, samples, resource);
  const requests = new Map(workload.pods.map((pod) => [pod.name, requestOf(pod, resource, container)]));
  return propose(workload, groups, {
    assumed: (pod) => (requests.get(pod)! * BigInt(Math.max(100, target))) / 100n,
    usage(values) {
      const known = [...values].filter(([pod]) => requests.has(pod));
      const [used, requested] = [sum(known.map(([, value]) => value)), sum(known.map(([pod]) => requests.get(pod)!))];
      if (requested === 0n) throw new MetricError('no metrics returned matched known pods');
      const utilization = count(Number((used * 100n) / requested));
      return { ratio: utilization / target, utilization, value: used / BigInt(known.length) };
    },
  });
}

/** For a target that each pod reports against. */
export function byPodAverage(workload: Workload, samples: Samples, target: bigint, resource = ''): Proposal {
  return propose(workload, groupPods(workload, samples, resource), {
    assumed: () => target,
    usage(values) {
      const value = sum(values.values()) / BigInt(values.size);
      return { ratio: Number(value) / Number(target), value };
    },
  });
}

/** For one value that falls as ready pods are added. */
export function byValue(workload: Workload, value: bigint, target: bigint): Proposal {
  const ratio = Number(value) / Number(target);
  if (workload.replicas === 0) return { value, replicas: count(ratio) };
  if (isTolerated(workload, ratio)) return { value, replicas: workload.replicas };
  if (workload.pods.length === 0) throw new MetricError(`unable to calculate ready pods: ${NO_PODS}`);
  const ready = workload.pods.filter((pod) => pod.phase === 'Running' && pod.ready?.status === 'True');
  return { value, replicas: count(ratio * ready.length) };
}

/** For one value that the pods share. */
export function byShare(workload: Workload, total: bigint, target: bigint): Proposal {
  const { existing } = workload;
  const isMet = isTolerated(workload, Number(total) / (Number(target) * existing));
  return {
    replicas: isMet ? existing : count(Number(total) / Number(target)),
    value: BigInt(Math.ceil(Number(total) / Math.max(1, existing))),
  };
}
