/** Creates a cluster's tenant and keeps its stored settings equal to the spec. */

import { putLayout } from '../../../keyspace/layout-store.ts';
import { traitsOfName } from '../../../protocol/cluster-traits.ts';
import { firstLayout } from '../../../protocol/layout.ts';
import { bootstrap, firstObjects } from '../../bootstrap/index.ts';
import { stateOf } from '../../config/protections.ts';
import { type ClusterObject, isBuiltIn, OWNER_ANNOTATION, OWNER_LABEL } from '../../tenants/cluster-resource.ts';
import { type StoredSettings, withState, withVersion } from '../../tenants/settings.ts';
import type { Deployment } from '../../tenants/tenant.ts';
import { publishAuthentication } from '../authentication-config-map.ts';
import type { ManagedCluster, StepResult } from '../operations.ts';
import { withSpecSettings } from '../settings/resolve.ts';
import { settingsStatus } from '../settings/status.ts';
import { cloneInto } from '../snapshots/clone.ts';
import { sourceOf } from './clone-source.ts';
import { initialRef, publishedTenant } from './objects.ts';
import { applySuspension } from './suspension.ts';
import { differs } from './validation.ts';

function restrictionsOf({ metadata, spec }: ClusterObject): Partial<StoredSettings> {
  const { limits, egress } = spec;
  const hasOwner = !isBuiltIn(metadata.name) && metadata.annotations?.[OWNER_ANNOTATION] !== 'gunwale:operator';
  const owner = hasOwner ? metadata.labels?.[OWNER_LABEL] : undefined;
  return { owner, limits, egress };
}

/** The version of `default` also has other sources, so only a new value in its spec changes it. */
export function withSpec(stored: StoredSettings, cluster: ClusterObject): StoredSettings {
  const { version } = cluster.spec;
  const next = { ...stored, ...restrictionsOf(cluster) };
  if (!traitsOfName(cluster.metadata.name).hasDeploymentSettings)
    return withVersion(withSpecSettings(next, cluster), version);
  // Its spec has no settings, except to release protections.
  next.protections &&= next.protections.filter((each) => stateOf(cluster.spec.settings, each) !== false);
  if (version === stored.requestedVersions?.spec) return next;
  const requestedVersions = { ...stored.requestedVersions, spec: version };
  return { ...withVersion(next, version), requestedVersions };
}

const isChanged = (before: StoredSettings, after: StoredSettings): boolean =>
  (Object.keys(after) as (keyof StoredSettings)[]).some((name) => differs(after[name], before[name]));

/** Returns the settings that are stored afterwards. */
export async function applySettings({ cluster, tenant }: ManagedCluster): Promise<StoredSettings | undefined> {
  let stored = await tenant.settings();
  const current = stored ?? ({} as StoredSettings);
  if (isChanged(current, withSpec(current, cluster)))
    stored = await tenant
      .updateSettings((each) => withSpec(each, cluster))
      .catch(async (error: unknown) => {
        // A refused version must not hold back the operator's limits.
        const restrictions = restrictionsOf(cluster);
        if (isChanged(current, { ...current, ...restrictions }))
          await tenant.updateSettings((each) => ({ ...each, ...restrictions }));
        throw error;
      });
  // Provisioning, a restore and a resumption write the ConfigMap themselves.
  if (!traitsOfName(cluster.metadata.name).hasDeploymentSettings && stored?.state === undefined)
    await publishAuthentication(tenant);
  return stored;
}

/** The first attempt stores all that it can in one batch. Undefined if an earlier one has stored settings. */
async function create({ deployment, cluster, tenant }: ManagedCluster): Promise<StoredSettings | undefined> {
  let record: StoredSettings | undefined;
  const created = await tenant.create(async (first, configOf) => {
    const stored = withSpec(first, cluster);
    const config = await configOf(stored);
    // Simulated nodes are work for the control loops, which the end of `provisioning` wakes.
    const isComplete = cluster.spec.from === undefined && config.simulatedNodes === 0;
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
  const opened = published ?? deployment.open(initialRef(cluster));
  const tenant = opened.sharingRound();
  const managed = { deployment, cluster, tenant };
  const isFirstAttempt = published === undefined && cluster.status === undefined && !cluster.spec.suspended;
  const created = isFirstAttempt ? await create(managed) : undefined;
  if (published === undefined) {
    if (created === undefined)
      await tenant.updateSettings((current) => withState(withSpec(current, cluster), 'provisioning'));
    await deployment.publish(tenant.ref);
  } else if (!cluster.spec.suspended) await applySettings(managed);
  const conditions = await applySuspension(managed);
  const result = { deployment, cluster, tenant: opened, isNew: created !== undefined, conditions };
  if (cluster.spec.suspended)
    return { ...result, pending: 'provisioning continues when the cluster is resumed', dueAt: Infinity };
  const stored = created !== undefined && created.state === undefined ? created : await tenant.settings();
  if (stored?.state !== 'provisioning') return { ...result, status: settingsStatus(tenant, stored) };
  const copy = cluster.spec.from === undefined ? {} : await cloneInto(managed, await sourceOf(managed));
  if (copy.pending !== undefined) return { ...result, pending: copy.pending };
  await bootstrap(await tenant.config(), tenant.ref.uid, tenant.keyspace(), deployment.now(), {
    withLoopResults: true,
  });
  const serving = await tenant.updateSettings((current) => withState(current, undefined));
  return { ...result, status: settingsStatus(tenant, serving) };
}
