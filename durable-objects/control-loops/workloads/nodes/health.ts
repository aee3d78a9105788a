/** Decides which nodes are silent, and which get or lose a NoExecute taint. */
import { at, condition, text } from '../../../../src/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../../src/api/object.ts';
import { isSimulated } from '../../../../src/meta/simulation.ts';
import { nameOf } from '../../../../src/resources/change.ts';
import { readinessOf, taintsOf } from '../../../../src/resources/controlled.ts';
import { NOT_READY, UNREACHABLE } from '../../../../src/resources/node-conditions.ts';
import { ownValue } from '../../../../src/util/own.ts';
import { conditionsOf, stamp, timeOf, withCondition, writtenAt } from './objects.ts';

/** The defaults of kube-controller-manager. */
const STARTUP_GRACE_MS = 60_000;
const TAINT_INTERVAL_MS = 10_000;
const SLOW_TAINT_INTERVAL_MS = 100_000;
const LARGE_ZONE = 50;
const UNHEALTHY_SHARE = 0.55;

/** The server's times go before the kubelet's, whose clock may be wrong. */
export const renewedAt = (lease: KubeObject): number =>
  writtenAt(lease, 'f:spec', 'f:renewTime') ?? timeOf(at(lease, 'spec', 'renewTime'));

/** When a node counts as silent unless it is heard from. Infinity if it cannot, or does already. */
export function silentAt(node: KubeObject, leaseRenewedAt: number, graceMs: number): number {
  const ready = condition(conditionsOf(node), 'Ready');
  if (isSimulated(node) || ready?.status === 'Unknown') return Infinity;
  const reportedAt =
    writtenAt(node, 'f:status', 'f:conditions', 'k:{"type":"Ready"}') ?? timeOf(ready?.lastHeartbeatTime);
  const heardAt = Math.max(timeOf(node.metadata.creationTimestamp), reportedAt, leaseRenewedAt);
  return heardAt + (ready === undefined ? STARTUP_GRACE_MS : graceMs);
}

export function unknownConditions(node: KubeObject, now: number): JsonObject[] {
  const never = {
    reason: 'NodeStatusNeverUpdated',
    message: 'Kubelet never posted node status.',
    lastHeartbeatTime: node.metadata.creationTimestamp,
  };
  return ['Ready', 'MemoryPressure', 'DiskPressure', 'PIDPressure'].reduce((conditions, type) => {
    const known = condition(conditions, type);
    if (known?.status === 'Unknown') return conditions;
    const why = known
      ? { ...known, reason: 'NodeStatusUnknown', message: 'Kubelet stopped posting node status.' }
      : never;
    return withCondition(conditions, { ...why, type, status: 'Unknown' }, now);
  }, conditionsOf(node));
}

const isHealthTaint = ({ key, effect }: JsonObject): boolean =>
  effect === 'NoExecute' && (key === NOT_READY || key === UNREACHABLE);

/** A node, as far as NoExecute taints depend on it. */
export interface Health {
  name: string;
  zone: string;
  simulated: boolean;
  /** Whether it counts towards the state of its zone. */
  counts: boolean;
  readiness: string;
  /** The keys of its not-ready and unreachable taints. */
  taints: string[];
  taintedAt: number;
}

export function healthOf(node: KubeObject): Health {
  const { labels = {} } = node.metadata;
  const place = (level: string): string =>
    labels[`failure-domain.beta.kubernetes.io/${level}`] ?? labels[`topology.kubernetes.io/${level}`] ?? '';
  const taints = taintsOf(node).filter(isHealthTaint);
  return {
    name: nameOf(node),
    zone: `${place('region')}/${place('zone')}`,
    simulated: isSimulated(node),
    counts: labels['node.kubernetes.io/exclude-disruption'] === undefined,
    readiness: readinessOf(node),
    taints: taints.map(({ key }) => text(key)),
    taintedAt: Math.max(0, ...taints.map(({ timeAdded }) => timeOf(timeAdded))),
  };
}

const isHealthy = ({ readiness }: Health): boolean => readiness === 'True';

/** The time between two new taints in a zone. */
function taintInterval(zone: readonly Health[]): number {
  const counted = zone.filter(({ counts }) => counts);
  const down = counted.filter((node) => !isHealthy(node)).length;
  // A zone that is down entirely has really failed, since others still report.
  if (down <= 2 || down === counted.length || down / counted.length < UNHEALTHY_SHARE) return TAINT_INTERVAL_MS;
  return counted.length > LARGE_ZONE ? SLOW_TAINT_INTERVAL_MS : Infinity;
}

export interface TaintPlan {
  /** The one health taint that each of these nodes must get; undefined for none. */
  changes: { node: Health; key: string | undefined }[];
  due: number;
}

export function planTaints(all: readonly Health[], now: number): TaintPlan {
  const plan: TaintPlan = { changes: [], due: Infinity };
  // Simulated nodes are always Ready, which must not hide that all real ones are cut off.
  for (const group of Map.groupBy(all, ({ simulated }) => simulated).values()) {
    const isCutOff = !group.some((node) => node.counts && isHealthy(node));
    for (const zone of Map.groupBy(group, (node) => node.zone).values()) {
      const interval = taintInterval(zone);
      let next = Math.max(...zone.map(({ taintedAt }) => taintedAt)) + interval;
      for (const node of zone) {
        const key = isCutOff ? undefined : ownValue({ False: NOT_READY, Unknown: UNREACHABLE }, node.readiness);
        if (node.taints.join() === (key ?? '')) continue;
        const isNew = node.taints.length === 0;
        if (isNew && next > now) plan.due = Math.min(plan.due, next);
        else plan.changes.push({ node, key });
        if (isNew && next <= now) next = now + interval;
      }
    }
  }
  return plan;
}

/** A taint that replaces the other keeps its time, so that a flapping node does not postpone evictions. */
export function withHealthTaint(node: KubeObject, key: string | undefined, now: number): JsonObject[] {
  const timeAdded = taintsOf(node).find(isHealthTaint)?.timeAdded ?? stamp(now);
  const others = taintsOf(node).filter((taint) => !isHealthTaint(taint));
  return key === undefined ? others : [...others, { key, effect: 'NoExecute', timeAdded }];
}
