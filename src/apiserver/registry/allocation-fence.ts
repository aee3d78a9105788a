/** Cancels the built-in scheduler's allocations in progress when another scheduler allocates, or takes over. */
import { at } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { ALLOCATION_FENCE_KEY } from '../../protocol/allocation-fence.ts';
import { touch } from '../../protocol/json-record.ts';
import { runsWorkloads } from '../config/fields/workloads.ts';
import type { Allocate, Companions, Scope } from '../resources/scope.ts';
import { isTimelyRenewal } from '../resources/workload-triggers/leases.ts';

const fenceIf = (isDue: boolean): Companions | undefined =>
  isDue ? { conditions: [], operations: [touch(ALLOCATION_FENCE_KEY)], refused: () => undefined } : undefined;

const isAllocated = (claim: KubeObject | undefined): boolean => at(claim, 'status', 'allocation') !== undefined;

/** For the status of a ResourceClaim. */
export function fenceOnAllocation({ ctx }: Scope): Allocate | undefined {
  if (!runsWorkloads(ctx.config) || ctx.policy.dependsOn(ALLOCATION_FENCE_KEY)) return undefined;
  return async (claim, old) => fenceIf(isAllocated(claim) && !isAllocated(old));
}

/** For a Lease. */
export function fenceOnTakeover({ ctx, namespace }: Scope): Allocate | undefined {
  if (namespace !== 'kube-system' || !runsWorkloads(ctx.config)) return undefined;
  return async (object, old) => fenceIf(object.metadata.name === 'kube-scheduler' && !isTimelyRenewal({ object, old }));
}
