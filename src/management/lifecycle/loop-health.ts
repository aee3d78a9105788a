/** The conditions in which a cluster's control loops say what holds them back, and the step that lets them try again. */

import {
  CONTROLLERS_THROTTLED,
  conditionOf,
  type LoopHealth,
  WORK_SET_ASIDE,
  WORKLOADS_FAILING,
} from '../../apiserver/tenants/conditions.ts';
import { ifAbsent } from '../../apiserver/tenants/settings.ts';
import type { Deployment, TenantRef } from '../../apiserver/tenants/tenant.ts';
import { enqueue, WAKE_LOOPS } from '../../protocol/services/controller-work.ts';
import { readGeneration } from '../../protocol/services/loops-generation.ts';
import { loopsObject } from '../../protocol/services/loops-object.ts';
import { within } from '../../protocol/within.ts';
import { someNames } from '../../util/some-names.ts';
import type { ReconcileStep } from '../operations.ts';
import { type Condition, liveCluster, updateStatus } from './status.ts';

const TIMEOUT_MS = 3_000;
const MAX_NAMES = 5;
const STOPPED = {
  loading: 'loading the policy and settings was started several times and never finished',
  items: 'their work was interrupted too many times',
};

function setAsideCondition({ setAside = [], stopped }: LoopHealth): Condition {
  const type = WORK_SET_ASIDE;
  const names = someNames(setAside, MAX_NAMES);
  const items = names && `Started several times and never finished: ${names}. `;
  if (stopped !== undefined) {
    const message = `All controllers are stopped: ${STOPPED[stopped]}. ${items}Remove the cause, then suspend and resume the cluster.`;
    return { type, status: 'True', reason: 'ControllersStopped', message };
  }
  if (items === '') return { type, status: 'False', reason: 'NothingSetAside', message: '' };
  const message = `${items}To try again, change or delete the object, or suspend and resume the cluster.`;
  return { type, status: 'True', reason: 'NeverFinished', message };
}

function throttledCondition({ throttledAt }: LoopHealth): Condition {
  const type = CONTROLLERS_THROTTLED;
  if (throttledAt === undefined) return { type, status: 'False', reason: 'WithinLimit', message: '' };
  const message =
    `The controllers have used up spec.limits.controllerWritesPerHour (${throttledAt}) and the busiest work in batches. ` +
    'A Warning event in the cluster names the top consumer. Reduce that work, or ask the operator to raise the limit.';
  return { type, status: 'True', reason: 'ClusterLimitExceeded', message };
}

/** False if the tenant has no Cluster object. */
export async function reportLoopHealth(deployment: Deployment, ref: TenantRef, health: LoopHealth): Promise<boolean> {
  const cluster = await liveCluster(deployment, ref).catch(ifAbsent);
  if (cluster === undefined) return false;
  const conditions = [setAsideCondition(health), throttledCondition(health)].filter(
    ({ type, status }) => status === 'True' || conditionOf(cluster, type) !== undefined,
  );
  await updateStatus(deployment, cluster, {}, conditions);
  return true;
}

/** The message names no object, because the Cluster's readers may have no access to the cluster. */
export async function reportFailingWorkloads(deployment: Deployment, ref: TenantRef, message: string): Promise<void> {
  const cluster = await liveCluster(deployment, ref).catch(ifAbsent);
  if (cluster === undefined || message === (conditionOf(cluster, WORKLOADS_FAILING)?.message ?? '')) return;
  const [status, reason] = message === '' ? (['False', 'NoneFailing'] as const) : (['True', 'NotReady'] as const);
  await updateStatus(deployment, cluster, {}, [{ type: WORKLOADS_FAILING, status, reason, message }]);
}

/** A change of the spec, such as resuming or a higher limit, lets the loops try again. */
export const retryLoops: ReconcileStep = async ({ deployment: { env }, cluster, tenant, isNew }) => {
  const { generation } = cluster.metadata;
  const held = [WORK_SET_ASIDE, CONTROLLERS_THROTTLED]
    .map((type) => conditionOf(cluster, type))
    .filter((condition) => condition?.status === 'True');
  const isChanged = [cluster.status, ...held].some((seen) => seen?.observedGeneration !== generation);
  if (isNew || !isChanged || cluster.spec.suspended) return {};
  const loops = env.LOOPS && loopsObject(env, tenant.ref.uid, await readGeneration(tenant.view().passive.records));
  if (loops === undefined) return {};
  try {
    const { ok, status } = await within(
      TIMEOUT_MS,
      loops.fetch(`http://loops/retry?generation=${generation}`, { method: 'POST' }),
    );
    if (!ok) throw new Error(`the ControlLoops object responded with ${status}`);
  } catch (error) {
    // The leader replaces the object if it cannot notify it of this work.
    await tenant.keyspace().propose({ conditions: [], operations: [enqueue(WAKE_LOOPS)] });
    if (held.length > 0) throw error;
  }
  return {};
};
