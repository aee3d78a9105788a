/**
 * Turns `spec.settings` into the settings that are stored. Inherited values and protections are filled in here, and not
 * when the record is read, so that every release reads the same configuration from it.
 */

import { type Protection, protect, unionOf } from '../../apiserver/config/protections.ts';
import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { protectionsOf, type StoredSettings } from '../../apiserver/tenants/settings.ts';
import { type Release, releaseOf } from '../../machinery/api/releases.ts';
import { traitsOfName } from '../../protocol/cluster-traits.ts';
import { differs } from '../lifecycle/guards/validation.ts';
import { withInherited } from './inherit.ts';

type Settings = StoredSettings['settings'];

/** Up to release 0.2.0, a field replaced the inherited one whole. What it dropped stays out until the field is removed. */
export function stillInherited(stored: StoredSettings): Settings {
  const { inherited = {}, settings = {} } = stored;
  const merged = withInherited(inherited, settings, releaseOf(stored));
  return Object.fromEntries(Object.entries(inherited).filter(([field]) => !differs(merged[field], settings[field])));
}

/** Records the protections, and turns on those that the spec has no value for. */
export function withProtections(
  stored: StoredSettings,
  added: readonly Protection[],
  { metadata: { name }, spec }: Pick<ClusterObject, 'metadata' | 'spec'>,
): StoredSettings {
  const protections = protectionsOf(name, { ...stored, protections: unionOf(stored.protections, added) });
  if (protections.length === 0) return stored;
  if (traitsOfName(name).hasDeploymentSettings) return { ...stored, protections };
  const effective = { ...stored.inherited, ...stored.settings };
  const changed = Object.entries(protect(effective, protections, spec.settings ?? {})).filter(
    ([field, value]) => value !== effective[field],
  );
  return { ...stored, protections, settings: { ...stored.settings, ...Object.fromEntries(changed) } };
}

/** Not for `default`, whose settings are not in its spec. */
export function withSpecSettings(stored: StoredSettings, cluster: ClusterObject): StoredSettings {
  const release: Release = cluster.spec.version ?? releaseOf(stored);
  const settings = withInherited(stillInherited(stored), cluster.spec.settings ?? {}, release);
  return withProtections({ ...stored, settings }, protectionsOf(cluster.metadata.name, stored), cluster);
}
