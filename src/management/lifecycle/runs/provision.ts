/** Creates a cluster's tenant. */

import { installDefinitions } from '../../../apiserver/bootstrap/gateway-install.ts';
import { bootstrap, firstObjects } from '../../../apiserver/bootstrap/index.ts';
import type { ClusterObject } from '../../../apiserver/tenants/cluster-resource.ts';
import { type StoredSettings, withState } from '../../../apiserver/tenants/settings.ts';
import type { Deployment } from '../../../apiserver/tenants/tenant.ts';
import { withFounders } from '../../../keyspace/admin/founders.ts';
import { putLayout } from '../../../keyspace/admin/layout-store.ts';
import { enqueue, WAKE_LOOPS } from '../../../protocol/services/controller-work.ts';
import { putJson } from '../../../protocol/storage/json-record.ts';
import type { Revision } from '../../../protocol/storage/keyspace.ts';
import { firstLayout } from '../../../protocol/storage/layout.ts';
import { OPERATION_KEY, SupersededError } from '../../../protocol/storage/operation-record.ts';
import type { OperationRecord } from '../../operation-state.ts';
import type { ClusterRun, ManagedCluster, StepResult } from '../../operations.ts';
import { settingsStatus } from '../../settings/status.ts';
import { applyShards } from '../../shards/step.ts';
import { cloneInto } from '../../snapshots/clone.ts';
import { beginOperation } from '../../snapshots/jobs.ts';
import { sourceOf } from '../clone/source.ts';
import { initialRef, publishedTenant } from '../objects.ts';
import { applySettings, withSpec } from './spec-settings.ts';
import { publishUnlessSuperseded, startRun } from './supersession.ts';
import { applySuspension } from './suspension.ts';

const firstRecord = ({ metadata }: ClusterObject): OperationRecord => ({
  operation: 'provisioning',
  generation: metadata.generation,
});

/** The first attempt stores all that it can in one batch, and takes its number there. Undefined if `Tenant.create` declines. */
async function create({
  deployment,
  cluster,
  tenant,
}: ManagedCluster): Promise<{ stored: StoredSettings; number: Revision } | undefined> {
  let record: StoredSettings | undefined;
  const number = await tenant.create(async (first, configOf) => {
    const stored = withSpec(first, cluster);
    const config = await configOf(stored);
    // Simulated nodes are work for the control loops, which the end of `provisioning` wakes.
    const isComplete = cluster.spec.from === undefined && config.simulatedNodes === 0 && !cluster.spec.shards?.length;
    const objects = cluster.spec.from === undefined ? await firstObjects(config, tenant.ref.uid, deployment.now()) : [];
    record = isComplete ? stored : withState(stored, 'provisioning');
    return {
      stored: record,
      alongside: [
        putLayout(firstLayout(tenant.ref.placement)),
        ...objects,
        putJson(OPERATION_KEY, firstRecord(cluster)),
      ],
    };
  });
  return record === undefined || number === undefined ? undefined : { stored: record, number };
}

/**
 * Resumes from what is stored: a tenant that has settings is complete unless its state is `provisioning`. It never returns
 * to that state, because `cluster` and the directory may have been read long ago.
 */
export async function provision(
  deployment: Deployment,
  cluster: ClusterObject,
): Promise<StepResult & { managed: ClusterRun }> {
  const published = await publishedTenant(deployment, cluster, 'asLastRead');
  const isFirstAttempt = published === undefined && cluster.status === undefined && !cluster.spec.suspended;
  let tenant = published ?? deployment.open(initialRef(cluster));
  let inRound = tenant.sharingRound();
  const created = isFirstAttempt ? await create({ deployment, cluster, tenant: inRound }) : undefined;
  if ((published ?? created) === undefined) {
    tenant = deployment.open(await withFounders(deployment.env, tenant.ref));
    inRound = tenant.sharingRound();
  }
  const managed = { ...startRun({ deployment, cluster, tenant }), isNew: created !== undefined };
  if (created !== undefined) managed.run.adopt(firstRecord(cluster), created.number);
  const sharing = { ...managed, tenant: inRound.withFence(managed.run) };
  if (published === undefined) {
    if (created === undefined)
      await sharing.tenant.updateSettings((current, isFirst) =>
        isFirst ? withState(withSpec(current, cluster), 'provisioning') : current,
      );
    await publishUnlessSuperseded(managed, tenant.ref);
  }
  if (created === undefined && !cluster.spec.suspended) {
    const { error, pending } = await applySettings(sharing);
    if (error !== undefined) throw new Error(error);
    if (pending !== undefined) return { managed, pending };
  }
  const conditions = await applySuspension(sharing);
  if (cluster.spec.suspended)
    return { managed, conditions, pending: 'provisioning continues when the cluster is resumed', dueAt: Infinity };
  const stored = created?.stored ?? (await sharing.tenant.settings());
  if (stored?.state === 'provisioning') return { managed, conditions, ...(await complete(sharing)) };
  // The run that created it may have ended before it woke the control loops.
  if (created === undefined) await tenant.keyspace().propose({ conditions: [], operations: [enqueue(WAKE_LOOPS)] });
  return { managed, conditions, status: settingsStatus(tenant, stored) };
}

/** Creates the shards, copies the source, and lets the cluster serve. */
async function complete(managed: ClusterRun): Promise<StepResult> {
  const { deployment, cluster, tenant } = managed;
  if (!managed.isNew) {
    const blocked = await beginOperation(managed, 'provisioning');
    if (blocked !== undefined) return blocked;
    if ((await tenant.settings())?.state !== 'provisioning') throw new SupersededError();
  }
  const shards = cluster.spec.shards?.length ? await applyShards(managed) : {};
  if (shards.pending !== undefined) return shards;
  const copy = cluster.spec.from === undefined ? {} : await cloneInto(managed, await sourceOf(managed));
  if (copy.pending !== undefined) return copy;
  const config = await tenant.config();
  await bootstrap(config, tenant.ref.uid, tenant.keyspace(), deployment.now(), { withLoopResults: true });
  // A clone counts as bootstrapped, and so does a cluster whose spec has changed since its first batch.
  await installDefinitions(config, tenant.keyspace(), deployment.now());
  const serving = await tenant.updateSettings((current) => withState(current, undefined));
  return { status: settingsStatus(tenant, serving) };
}
