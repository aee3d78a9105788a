/** Creates a cluster's tenant. */

import { withFounders } from '../../../keyspace/founders.ts';
import { putLayout } from '../../../keyspace/layout-store.ts';
import { firstLayout } from '../../../protocol/layout.ts';
import { bootstrap, firstObjects } from '../../bootstrap/index.ts';
import type { ClusterObject } from '../../tenants/cluster-resource.ts';
import { type StoredSettings, withState } from '../../tenants/settings.ts';
import type { Deployment } from '../../tenants/tenant.ts';
import type { ManagedCluster, StepResult } from '../operations.ts';
import { settingsStatus } from '../settings/status.ts';
import { applyShards } from '../shards/step.ts';
import { cloneInto } from '../snapshots/clone.ts';
import { sourceOf } from './clone-source.ts';
import { initialRef, publishedTenant } from './objects.ts';
import { applySettings, withSpec } from './spec-settings.ts';
import { fencedChange, publishUnlessDeleted, requireCurrent } from './supersession.ts';
import { applySuspension } from './suspension.ts';

/** The first attempt stores all that it can in one batch. Undefined if `Tenant.create` declines. */
async function create({ deployment, cluster, tenant }: ManagedCluster): Promise<StoredSettings | undefined> {
  let record: StoredSettings | undefined;
  const created = await tenant.create(async (first, configOf) => {
    const stored = withSpec(first, cluster);
    const config = await configOf(stored);
    // Simulated nodes are work for the control loops, which the end of `provisioning` wakes.
    const isComplete = cluster.spec.from === undefined && config.simulatedNodes === 0 && !cluster.spec.shards?.length;
    const objects = cluster.spec.from === undefined ? await firstObjects(config, tenant.ref.uid, deployment.now()) : [];
    record = isComplete ? stored : withState(stored, 'provisioning');
    return {
      stored: record,
      alongside: [putLayout(firstLayout(tenant.ref.placement)), ...objects],
    };
  });
  return created ? record : undefined;
}

/**
 * Resumes from what is stored: a tenant that is not in the directory has never served a client, and one that is in it is
 * complete unless its state is `provisioning`. The caller has just read `cluster` with a quorum.
 */
export async function provision(deployment: Deployment, cluster: ClusterObject): Promise<ManagedCluster & StepResult> {
  const published = await publishedTenant(deployment, cluster, 'asLastRead');
  const isFirstAttempt = published === undefined && cluster.status === undefined && !cluster.spec.suspended;
  let opened = published ?? deployment.open(initialRef(cluster));
  let tenant = opened.sharingRound();
  const created = isFirstAttempt ? await create({ deployment, cluster, tenant }) : undefined;
  if ((published ?? created) === undefined) {
    opened = deployment.open(await withFounders(deployment.env, opened.ref));
    tenant = opened.sharingRound();
  }
  const managed = { deployment, cluster, tenant };
  if (published === undefined) {
    if (created === undefined)
      await tenant.updateSettings(
        fencedChange(managed, (current) => withState(withSpec(current, cluster), 'provisioning')),
      );
    await publishUnlessDeleted(managed, tenant.ref);
  } else if (!cluster.spec.suspended) {
    const { error, pending } = await applySettings(managed);
    if (error !== undefined) throw new Error(error);
    if (pending !== undefined) return { ...managed, pending };
  }
  const conditions = await applySuspension(managed);
  const result = { deployment, cluster, tenant: opened, isNew: created !== undefined, conditions };
  if (cluster.spec.suspended)
    return { ...result, pending: 'provisioning continues when the cluster is resumed', dueAt: Infinity };
  const stored = created !== undefined && created.state === undefined ? created : await tenant.settings();
  await requireCurrent(managed, stored);
  if (stored?.state !== 'provisioning') return { ...result, status: settingsStatus(tenant, stored) };
  const shards = cluster.spec.shards?.length ? await applyShards(managed) : {};
  if (shards.pending !== undefined) return { ...result, pending: shards.pending };
  const copy = cluster.spec.from === undefined ? {} : await cloneInto(managed, await sourceOf(managed));
  if (copy.pending !== undefined) return { ...result, pending: copy.pending };
  await bootstrap(await tenant.config(), tenant.ref.uid, tenant.keyspace(), deployment.now(), {
    withLoopResults: true,
  });
  const serving = await tenant.updateSettings(fencedChange(managed, (current) => withState(current, undefined)));
  return { ...result, status: settingsStatus(tenant, serving) };
}
