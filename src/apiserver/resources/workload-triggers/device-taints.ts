/** Wakes the eviction of pods from tainted devices. One item handles all of them. */
import { claimNameOf } from '../../../machinery/api/extended-resource-claims.ts';
import { at, objects, size } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import { SCHEDULER_USER } from '../../authn/loopback.ts';
import { became, edited, type Triggered } from '../change.ts';
import { isReserved, nodeNameOf } from '../controlled.ts';
import type { Triggers, WorkloadChange } from './types.ts';

const evictionIf = (isDue: boolean): Triggered => [isDue && controllerWork('device-taint-eviction')];

const changesSpec = (change: WorkloadChange): boolean => change.old === undefined || edited(change, 'spec');

const hasEvictingTaints = (slice: KubeObject | undefined): boolean =>
  objects(at(slice, 'spec', 'devices')).some(({ taints }) =>
    objects(taints).some(({ effect }) => effect === 'NoExecute'),
  );

export const runsWithClaims = (pod: KubeObject): boolean =>
  nodeNameOf(pod) !== '' && (size(at(pod, 'spec', 'resourceClaims')) > 0 || claimNameOf(pod) !== '');

export const deviceTaintTriggers: Triggers = {
  '/Pod': (change) =>
    evictionIf(
      became(change, runsWithClaims) ||
        (runsWithClaims(change.object) && edited(change, 'status', 'resourceClaimStatuses')),
    ),
  // The scheduler binds the pod after it has reserved the claim.
  'resource.k8s.io/ResourceClaim': (change) =>
    evictionIf(
      change.writer !== SCHEDULER_USER &&
        [change.object, change.old].some(isReserved) &&
        edited(change, 'status', 'reservedFor'),
    ),
  'resource.k8s.io/ResourceSlice': (change) =>
    evictionIf(changesSpec(change) && [change.object, change.old].some(hasEvictingTaints)),
  'resource.k8s.io/DeviceTaintRule': (change) => evictionIf(changesSpec(change)),
};
