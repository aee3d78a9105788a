/** Admission of `spec.version`. */

import type { Attributes, RequestContext } from '../../../apiserver/context/context.ts';
import type { ClusterObject } from '../../../apiserver/tenants/cluster-resource.ts';
import type { VersionFence } from '../../../apiserver/tenants/settings.ts';
import type { Deployment } from '../../../apiserver/tenants/tenant.ts';
import { at } from '../../../machinery/api/fields.ts';
import { isObject, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import { logPlatformError } from '../../../protocol/platform-errors.ts';
import { metered } from '../../usage/transfers.ts';
import { findSource } from '../clone/limits.ts';
import { publishedTenant, readCluster } from '../objects.ts';
import { withSpec } from '../runs/spec-settings.ts';

/** Moves the setting `kubernetesVersion` to `spec.version`, unless that asks for another change. */
export function takeVersionSetting(spec: JsonObject, old: KubeObject | undefined): void {
  if (!isObject(spec.settings)) return;
  const { kubernetesVersion, ...settings } = spec.settings;
  const agrees = [undefined, kubernetesVersion, at(old, 'spec', 'version')].includes(spec.version);
  if (typeof kubernetesVersion === 'string' && agrees) Object.assign(spec, { version: kubernetesVersion, settings });
}

/** The requests that may have put up a fence, with its generation. */
const fences = new WeakMap<RequestContext['info'], number>();

/** Throws 422. From here on a fence rejects the objects that would prevent the change. */
export async function checkVersion(
  { ctx, object, old: before, dryRun }: Attributes,
  deployment: Deployment,
): Promise<void> {
  const [cluster, old] = [object, before] as unknown as [ClusterObject, ClusterObject | undefined];
  const { version, from } = cluster.spec;
  if (version === undefined || version === old?.spec.version) return;
  if (old !== undefined) {
    const tenant = await publishedTenant(deployment, old);
    if (tenant === undefined) return;
    const fenceFor = dryRun ? undefined : (old.metadata.generation ?? 0) + 1;
    if (fenceFor !== undefined) fences.set(ctx.info, fenceFor);
    const options = { dryRun: true, fenceFor, warnings: ctx.warnings };
    await metered({ deployment, tenant }, (counted) =>
      counted.updateSettings((stored) => withSpec(stored, cluster), [], options),
    );
    return;
  }
  const source = from === undefined ? undefined : await findSource(deployment, cluster);
  if (source === undefined) return;
  const { checkClone } = await import('../../versions/clone.ts');
  // The clone may never exist, so its source pays, as for a download.
  await metered({ deployment, tenant: source }, (counted) => checkClone(cluster, counted, ctx.warnings));
}

/** For a request that has failed, possibly after {@link checkVersion}. Never rejects: a fence also expires. */
export async function liftUnusedFence({ info }: RequestContext, deployment: Deployment): Promise<void> {
  const generation = fences.get(info);
  if (generation === undefined) return;
  try {
    const cluster = await readCluster(deployment.system.keyspace(), info.name);
    const tenant = cluster && (await publishedTenant(deployment, cluster, 'asLastRead'));
    const isUnused = (fence: VersionFence | undefined): boolean =>
      fence?.generation === generation && fence.to.kubernetesVersion !== cluster?.spec.version;
    if (isUnused((await tenant?.settings())?.fence))
      await tenant?.updateSettings((stored) => (isUnused(stored.fence) ? { ...stored, fence: undefined } : stored));
  } catch (error) {
    logPlatformError('lifting the fence of a change of version', error);
  }
}
