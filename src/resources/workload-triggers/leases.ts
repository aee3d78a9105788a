/** The leases by which a real kube-controller-manager or kube-scheduler takes over. */
import { at, int, text } from '../../api/fields.ts';
import type { KubeObject } from '../../api/object.ts';
import { controllerWork } from '../../protocol/controller-work.ts';
import { edited, nameOf } from '../change.ts';
import type { Triggers } from './types.ts';

export const LEADER_LEASES = ['kube-controller-manager', 'kube-scheduler'] as const;
export type LeaderLease = (typeof LEADER_LEASES)[number];

const renewedAt = (lease: KubeObject): number => Date.parse(text(at(lease, 'spec', 'renewTime'))) || 0;

/** 0 for a lease that nobody holds. */
export function heldUntil(lease: KubeObject | undefined): number {
  if (lease === undefined || text(at(lease, 'spec', 'holderIdentity')) === '') return 0;
  return renewedAt(lease) + int(at(lease, 'spec', 'leaseDurationSeconds')) * 1000;
}

/** A running process renews its lease within seconds, whatever its duration. */
const RENEWAL_MS = 120_000;

export const isRenewed = (lease: KubeObject | undefined, now: number): boolean =>
  lease !== undefined && heldUntil(lease) > now && Math.abs(now - renewedAt(lease)) < RENEWAL_MS;

export const leaseTriggers: Triggers = {
  'coordination.k8s.io/Lease': (change) => {
    const { object, old } = change;
    if (object.metadata.namespace !== 'kube-system' || !LEADER_LEASES.some((name) => name === nameOf(object)))
      return [];
    const isRenewal = !edited(change, 'spec', 'holderIdentity') && renewedAt(object) < heldUntil(old);
    return [!isRenewal && controllerWork('standby', nameOf(object))];
  },
};
