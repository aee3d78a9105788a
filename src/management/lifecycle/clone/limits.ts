/** What a clone brings with it that would otherwise pass its limits. */

import { currentPolicy } from '../../../apiserver/policy/bundle.ts';
import {
  type ClusterObject,
  type ClusterSpec,
  SOURCE_ANNOTATION,
  SUSPENDED_BY_ANNOTATION,
} from '../../../apiserver/tenants/cluster-resource.ts';
import { limitsOf } from '../../../apiserver/tenants/limits.ts';
import type { Deployment, Tenant } from '../../../apiserver/tenants/tenant.ts';
import { DEFAULT_RELEASE } from '../../../machinery/api/releases.ts';
import { REGISTRY_PREFIX } from '../../../protocol/storage/keyspace.ts';
import { withInherited } from '../../settings/inherit.ts';
import { stillInherited } from '../../settings/resolve.ts';
import { costlyChange } from '../guards/privileges.ts';
import { publishedTenant, readCluster } from '../objects.ts';

export async function findSource(
  deployment: Deployment,
  { metadata, spec }: ClusterObject,
): Promise<Tenant | undefined> {
  const source = await deployment.find(spec.from!);
  return source?.ref.uid === metadata.annotations?.[SOURCE_ANNOTATION] ? source : undefined;
}

const merging =
  (inherited: ClusterSpec['settings'], merged: ClusterSpec['settings'] = inherited) =>
  (spec: ClusterSpec): ClusterSpec => ({
    ...spec,
    settings: { ...inherited, ...withInherited(merged, spec.settings ?? {}, spec.version ?? DEFAULT_RELEASE) },
  });

/** Completes a spec with the settings that the clone has copied, or else with those that it will copy. */
export async function inheritanceOf(
  deployment: Deployment,
  clone: ClusterObject,
): Promise<(spec: ClusterSpec) => ClusterSpec> {
  const stored = clone.metadata.resourceVersion
    ? await (await publishedTenant(deployment, clone))?.settings()
    : undefined;
  if (stored !== undefined && stored.state !== 'provisioning') return merging(stored.inherited, stillInherited(stored));
  const source = await findSource(deployment, clone);
  return merging(source && (await (await import('../../snapshots/clone.ts')).inheritedSettings(source)));
}

/** Describes why creating this clone needs `escalate`. Storage is checked as it is copied. */
export async function privilegedClone(deployment: Deployment, clone: ClusterObject): Promise<string | undefined> {
  const object = await readCluster(deployment.system.keyspace(), clone.spec.from!);
  if (object?.metadata.annotations?.[SUSPENDED_BY_ANNOTATION] !== undefined)
    return 'cloning a cluster that the operator has suspended';
  const source = await findSource(deployment, clone);
  const limit = Math.max(limitsOf({}, false).policySize, limitsOf(clone.spec, false).policySize);
  if (source === undefined || ((await source.config()).limits?.policySize ?? Infinity) <= limit) return undefined;
  const { compiled } = await currentPolicy(source.ref.uid, source.view());
  const size = [...compiled].reduce((sum, [key, { bytes }]) => sum + (key.startsWith(REGISTRY_PREFIX) ? bytes : 0), 0);
  return size > limit ? 'cloning more policy than the default of spec.limits.policySize' : undefined;
}

/** Describes why copying the source as it is now needs `escalate`. The clone's own spec has been admitted. */
export async function privilegedCopy(deployment: Deployment, clone: ClusterObject): Promise<string | undefined> {
  const { settings, version } = clone.spec;
  const merged = await inheritanceOf(deployment, clone);
  return (
    (await privilegedClone(deployment, clone)) ??
    costlyChange(clone.metadata.name, { settings }, merged({ settings, version }))
  );
}
