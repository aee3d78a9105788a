/** Which workload controllers a write wakes. */

import type { WorkItem } from '../../../protocol/storage/keyspace.ts';
import { runsWorkloads } from '../../config/fields/workloads.ts';
import type { Config } from '../../config/index.ts';
import { compact, groupKindOf } from '../change.ts';
import { attachmentTriggers } from './attachments.ts';
import { autoscalingTriggers, scaleTarget } from './autoscaling.ts';
import { batchTriggers } from './batch.ts';
import { deploymentTriggers } from './deployments.ts';
import { deviceTaintTriggers } from './device-taints.ts';
import { customWorkload, healthTriggers } from './health.ts';
import { ingressTrigger } from './ingresses.ts';
import { leaseTriggers } from './leases.ts';
import { loadBalancerTriggers } from './load-balancers.ts';
import { networkTriggers } from './network.ts';
import { nodeTriggers } from './nodes.ts';
import { ownerTriggers } from './owners.ts';
import { schedulerTriggers } from './scheduler.ts';
import { setTriggers } from './sets.ts';
import { referencedObject, simulationTriggers, stoppedNode } from './simulation.ts';
import type { WorkloadChange } from './types.ts';
import { claimSource, volumeTriggers } from './volumes.ts';

const byKind = Map.groupBy(
  [
    ownerTriggers,
    leaseTriggers,
    deploymentTriggers,
    autoscalingTriggers,
    setTriggers,
    batchTriggers,
    networkTriggers,
    loadBalancerTriggers,
    volumeTriggers,
    attachmentTriggers,
    schedulerTriggers,
    nodeTriggers,
    deviceTaintTriggers,
    simulationTriggers,
    healthTriggers,
  ].flatMap((triggers) => Object.entries(triggers)),
  ([groupKind]) => groupKind,
);

export const wakesWorkloads = (groupKind: string): boolean => byKind.has(groupKind);

export function workloadWork(change: Omit<WorkloadChange, 'config'>, config: Config): WorkItem[] {
  if (!runsWorkloads(config)) return [...stoppedNode(change), ...ingressTrigger(change, config)];
  const triggers = byKind.get(groupKindOf(change.object)) ?? [];
  const whole = { ...change, config };
  const items = compact(triggers.flatMap(([, trigger]) => trigger(whole)));
  items.push(...compact([...referencedObject(change), ...claimSource(whole)]), ...ingressTrigger(change, config));
  if (change.scale !== undefined) items.push(...compact([...scaleTarget(whole), ...customWorkload(whole)]));
  return [...new Map(items.map((work) => [work.item, work])).values()];
}
