/** Creates a cluster's tenant and keeps its stored settings equal to the spec. */

import { deepEqual, type JsonObject } from '../../api/object.ts';
import { bootstrap } from '../../bootstrap/index.ts';
import type { ClusterObject } from '../../tenants/cluster-resource.ts';
import type { StoredSettings } from '../../tenants/settings.ts';
import type { Deployment } from '../../tenants/tenant.ts';
import { publishAuthentication } from '../authentication-config-map.ts';
import type { ManagedCluster, StepResult } from '../operations.ts';
import { cloneInto } from '../snapshots/clone.ts';
import { sourceOf } from './clone-source.ts';
import { initialRef, publishedTenant } from './objects.ts';

/** The settings of `default` belong to `gunwale deploy` or GUNWALE_CONFIG. */
function specified({ metadata, spec }: ClusterObject): Partial<StoredSettings> {
  const { settings = {}, limits, egress } = spec;
  return { limits, egress, ...(metadata.name !== 'default' && { settings }) };
}

export async function applySettings({ cluster, tenant }: ManagedCluster): Promise<void> {
  const wanted = specified(cluster);
  const stored = (await tenant.settings()) as JsonObject | undefined;
  if (Object.entries(wanted as JsonObject).some(([name, value]) => !deepEqual(value, stored?.[name])))
    await tenant.updateSettings((current) => ({ ...current, ...wanted }));
  // Provisioning and restores write the ConfigMap themselves.
  if (wanted.settings !== undefined && stored?.state === undefined) await publishAuthentication(tenant);
}

/**
 * Resumes from what is stored: a tenant that is not in the directory has never served a client, and one that is in it is
 * complete unless its state is `provisioning`.
 */
export async function provision(deployment: Deployment, cluster: ClusterObject): Promise<ManagedCluster & StepResult> {
  const published = await publishedTenant(deployment, cluster);
  const tenant = published ?? deployment.open(initialRef(cluster));
  const managed = { deployment, cluster, tenant };
  if (published === undefined) {
    await tenant.updateSettings((current) => ({ ...current, ...specified(cluster), state: 'provisioning' }));
    await deployment.publish(tenant.ref);
  } else {
    await applySettings(managed);
    if ((await tenant.settings())?.state !== 'provisioning') return managed;
  }
  const copy = cluster.spec.from === undefined ? {} : await cloneInto(managed, await sourceOf(managed));
  if (copy.pending !== undefined) return { ...managed, ...copy };
  await bootstrap(await tenant.config(), tenant.ref.uid, tenant.keyspace(), deployment.now(), {
    withLoopResults: true,
  });
  await tenant.updateSettings(({ state: _, ...rest }) => rest);
  return managed;
}
