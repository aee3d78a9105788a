/** The conditions of a silent node, and which nodes get or lose a NoExecute taint. */

import { nameOf } from '../../../apiserver/resources/change.ts';
import { readinessOf, taintsOf } from '../../../apiserver/resources/controlled.ts';
import { NOT_READY, UNREACHABLE } from '../../../apiserver/resources/node-conditions.ts';
import { isStopped } from '../../../apiserver/resources/simulation/stopped.ts';
import { condition, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { isSimulated } from '../../../machinery/meta/simulation.ts';
import { ownValue } from '../../../util/own.ts';
import { conditionsOf, stamp, withCondition } from './objects.ts';

/** The defaults of kube-controller-manager. */
const TAINT_INTERVAL_MS = 10_000;
const SLOW_TAINT_INTERVAL_MS = 100_000;
const LARGE_ZONE = 50;
const UNHEALTHY_SHARE = 0.55;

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

export const isHealthTaint = ({ key, effect }: JsonObject): boolean =>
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
    // It is about to resume, and a taint could evict its pods first.
    readiness: isSimulated(node) && isStopped(node) ? 'True' : readinessOf(node),
    taints: taints.map(({ key }) => text(key)),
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

/** The health taint for a status of the Ready condition; empty for none. */
export const taintFor = (readiness: string): string =>
  ownValue({ False: NOT_READY, Unknown: UNREACHABLE }, readiness) ?? '';

export interface TaintPlan {
  /** By node name: the one health taint that it must get, or empty for none. */
  changes: [name: string, key: string][];
  /** When each zone was last allowed a new taint. */
  zones: [zone: string, at: number][];
}

/** A node keeps its turn from the previous plan, so one whose taint is rejected uses up no further turns. */
export function planTaints(
  all: readonly Health[],
  previous: TaintPlan | undefined,
  now: number,
): TaintPlan & { due: number } {
  const [allowed, lastTurns] = [new Map(previous?.changes), new Map(previous?.zones)];
  const plan: TaintPlan & { due: number } = { changes: [], zones: [], due: Infinity };
  // Simulated nodes are always Ready, which must not hide that all real ones are cut off.
  for (const [simulated, group] of Map.groupBy(all, (node) => node.simulated)) {
    const counted = group.filter(({ counts }) => counts);
    const isCutOff = counted.length > 0 && !counted.some(isHealthy);
    for (const [id, zone] of Map.groupBy(group, (node) => `${simulated}/${node.zone}`)) {
      const interval = taintInterval(zone);
      let last = lastTurns.get(id) ?? 0;
      for (const node of zone) {
        const key = isCutOff ? '' : taintFor(node.readiness);
        if (node.taints.join() === key) continue;
        const needsTurn = node.taints.length === 0 && !(allowed.get(node.name) && interval < Infinity);
        if (needsTurn && last + interval > now) plan.due = Math.min(plan.due, last + interval);
        else {
          plan.changes.push([node.name, key]);
          if (needsTurn) last = now;
        }
      }
      if (now - last < SLOW_TAINT_INTERVAL_MS && !isCutOff && !zone.every(isHealthy)) plan.zones.push([id, last]);
    }
  }
  return plan;
}

/** A taint that replaces the other keeps its time. */
export function withHealthTaint(node: KubeObject, key: string, now: number): JsonObject[] {
  const timeAdded = taintsOf(node).find(isHealthTaint)?.timeAdded ?? stamp(now);
  const others = taintsOf(node).filter((taint) => !isHealthTaint(taint));
  return key === '' ? others : [...others, { key, effect: 'NoExecute', timeAdded }];
}
