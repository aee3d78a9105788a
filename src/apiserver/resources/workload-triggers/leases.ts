/** The leases by which a real kube-controller-manager or kube-scheduler takes over. */
import { at, int, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { controllerWork } from '../../../protocol/services/controller-work.ts';
import { type Change, edited, nameOf } from '../change.ts';
import type { Triggers } from './types.ts';

const LEADER_LEASES = ['kube-controller-manager', 'kube-scheduler'] as const;
export type LeaderLease = (typeof LEADER_LEASES)[number];

const renewedAt = (lease: KubeObject): number => Date.parse(text(at(lease, 'spec', 'renewTime'))) || 0;

/** In milliseconds; 0 for a lease that nobody holds. */
export function durationOf(lease: KubeObject | undefined): number {
  if (lease === undefined || text(at(lease, 'spec', 'holderIdentity')) === '') return 0;
  return Math.max(0, int(at(lease, 'spec', 'leaseDurationSeconds')) * 1000);
}

/** A running process renews its lease within seconds, whatever its duration. */
export const RENEWAL_MS = 120_000;

/** Such a write makes no work. Both times are from the holder's clock. */
export function isTimelyRenewal(change: Change): boolean {
  const { object, old } = change;
  if (old === undefined || ['holderIdentity', 'leaseDurationSeconds'].some((field) => edited(change, 'spec', field)))
    return false;
  return Math.abs(renewedAt(object) - renewedAt(old)) < Math.min(durationOf(old), RENEWAL_MS);
}

export const leaseTriggers: Triggers = {
  'coordination.k8s.io/Lease': (change) => {
    const { object } = change;
    if (object.metadata.namespace !== 'kube-system' || !LEADER_LEASES.some((name) => name === nameOf(object)))
      return [];
    return [!isTimelyRenewal(change) && controllerWork('standby', nameOf(object))];
  },
};
