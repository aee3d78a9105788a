/** Hands a run of the Cluster controller to the cluster's own ControlLoops object, which is in its jurisdiction. */
import type { Bindings } from '../../../protocol/bindings.ts';
import { tenantObject } from '../../../protocol/placement.ts';
import { repeatIfRetryable } from '../../../protocol/platform-errors.ts';
import type { ClusterObject } from '../../tenants/cluster-resource.ts';
import type { RunResult } from '../operations.ts';
import { initialRef } from './objects.ts';

/** JSON has no Infinity. */
type SentResult = { dueAt: number | null; failed?: boolean };

export async function runRemotely(env: Bindings, cluster: ClusterObject): Promise<RunResult> {
  const { name, uid, placement } = initialRef(cluster);
  const url = `http://loops/reconcile?${new URLSearchParams({ name })}`;
  const response = await repeatIfRetryable(() =>
    tenantObject(env, env.LOOPS!, uid, uid, placement.locations[0]).fetch(url, { method: 'POST' }),
  );
  // An earlier release takes the request for a notification, and responds with 202.
  if (response.status === 202) return { dueAt: Infinity, failed: true };
  if (!response.ok) throw new Error(`the ControlLoops object responded with ${response.status}`);
  const { dueAt, ...result } = await response.json<SentResult>();
  return { ...result, dueAt: dueAt ?? Infinity };
}
