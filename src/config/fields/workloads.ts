import * as v from 'valibot';
import { nonNegative } from './numbers.ts';

export const MAX_SIMULATED_NODES = 1_000;

export const workloadFields = {
  workloadControllers: v.optional(v.boolean(), false),
  /** Above 0 it implies `workloadControllers`. */
  simulatedNodes: v.optional(v.pipe(nonNegative, v.maxValue(MAX_SIMULATED_NODES)), 0),
} satisfies v.ObjectEntries;

export type WorkloadSettings = { [Name in keyof typeof workloadFields]: v.InferOutput<(typeof workloadFields)[Name]> };

export const runsWorkloads = (config: WorkloadSettings | undefined): boolean =>
  config !== undefined && (config.workloadControllers || config.simulatedNodes > 0);
