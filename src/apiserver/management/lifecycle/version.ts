/** Admission of `spec.version`. */

import { at } from '../../../machinery/api/fields.ts';
import { isObject, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import type { Attributes } from '../../context/context.ts';
import type { ClusterObject } from '../../tenants/cluster-resource.ts';
import type { Deployment } from '../../tenants/tenant.ts';
import { metered } from '../usage/transfers.ts';
import { findSource } from './clone-limits.ts';
import { publishedTenant } from './objects.ts';
import { withSpec } from './provision.ts';

/** Moves the setting `kubernetesVersion` to `spec.version`, unless that asks for another change. */
export function takeVersionSetting(spec: JsonObject, old: KubeObject | undefined): void {
  if (!isObject(spec.settings)) return;
  const { kubernetesVersion, ...settings } = spec.settings;
  const agrees = [undefined, kubernetesVersion, at(old, 'spec', 'version')].includes(spec.version);
  if (typeof kubernetesVersion === 'string' && agrees) Object.assign(spec, { version: kubernetesVersion, settings });
}

/** Throws 422. The controller checks again when it applies the version, because objects can change until then. */
export async function checkVersion({ ctx, object, old: before }: Attributes, deployment: Deployment): Promise<void> {
  const [cluster, old] = [object, before] as unknown as [ClusterObject, ClusterObject | undefined];
  const { version, from } = cluster.spec;
  if (version === undefined || version === old?.spec.version) return;
  if (old !== undefined) {
    const tenant = await publishedTenant(deployment, old);
    if (tenant === undefined) return;
    await metered({ deployment, tenant }, (counted) =>
      counted.updateSettings((stored) => withSpec(stored, cluster), [], { dryRun: true, warnings: ctx.warnings }),
    );
    return;
  }
  const source = from === undefined ? undefined : await findSource(deployment, cluster);
  if (source === undefined) return;
  const { checkClone } = await import('../versions/clone.ts');
  // The clone may never exist, so its source pays, as for a download.
  await metered({ deployment, tenant: source }, (counted) => checkClone(cluster, counted, ctx.warnings));
}
