import * as v from 'valibot';
import { normalizedBy } from './network.ts';
import { nonNegative, positive } from './numbers.ts';
import { normalizeClusterCidr } from './pod-ranges.ts';

export const MAX_SIMULATED_NODES = 1_000;

export const workloadFields = {
  workloadControllers: v.optional(v.boolean(), false),
  /** Above 0 it implies `workloadControllers`. */
  simulatedNodes: v.optional(v.pipe(nonNegative, v.maxValue(MAX_SIMULATED_NODES)), 0),
  skipSimulatedWebhooks: v.optional(v.boolean(), false),
  strictSimulation: v.optional(v.boolean(), false),
  simulatedMetrics: v.optional(v.boolean(), false),
  nodeMonitorGracePeriodSeconds: v.optional(positive, 50),
  /** 0 keeps all finished pods. */
  terminatedPodGCThreshold: v.optional(nonNegative, 12_500),
  allocateNodeCIDRs: v.optional(v.boolean(), true),
  /** Empty: a default range for each IP family of Services. */
  clusterCIDR: v.optional(normalizedBy(normalizeClusterCidr), ''),
  nodeCIDRMaskSizeIPv4: v.optional(v.pipe(positive, v.maxValue(32)), 24),
  nodeCIDRMaskSizeIPv6: v.optional(v.pipe(positive, v.maxValue(128)), 64),
} satisfies v.ObjectEntries;

export type WorkloadSettings = { [Name in keyof typeof workloadFields]: v.InferOutput<(typeof workloadFields)[Name]> };

export const runsWorkloads = (config: WorkloadSettings): boolean =>
  config.workloadControllers || config.simulatedNodes > 0;
