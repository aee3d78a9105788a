import { ALLOCATION_FENCE_KEY } from '../../protocol/storage/allocation-fence.ts';
import { touch } from '../../protocol/storage/json-record.ts';
import { runsWorkloads } from '../config/fields/workloads.ts';
import { isAllocated } from '../resources/controlled.ts';
import type { Allocate, Companions, Scope } from '../resources/scope.ts';
import { isTimelyRenewal } from '../resources/workload-triggers/leases.ts';

const fenceIf = (isDue: boolean): Companions | undefined =>
  isDue ? { conditions: [], operations: [touch(ALLOCATION_FENCE_KEY)], refused: () => undefined } : undefined;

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
