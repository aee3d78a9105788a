import * as v from 'valibot';
import { gateFields } from '../../apiserver/config/fields/gates.ts';
import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { tenantSettingsError } from '../../apiserver/tenants/settings.ts';
import type { Tenant } from '../../apiserver/tenants/tenant.ts';
import { allSteps } from '../../util/steps.ts';
import { withInherited } from '../settings/inherit.ts';
import { inheritedSettings } from '../snapshots/clone.ts';
import { apiSettingsOf } from './change.ts';
import { checkObjects, requireNoBlockers } from './check.ts';
import { removedApiWarnings } from './removed-apis.ts';
import { settingsBlockers } from './settings.ts';

/** Checks a clone of another version than its source's, with the settings that it will inherit. Throws 422. */
export async function checkClone({ metadata, spec }: ClusterObject, source: Tenant, warnings: string[]): Promise<void> {
  const from = apiSettingsOf(await source.config());
  if (spec.version === from.kubernetesVersion) return;
  const inherited = await inheritedSettings(source);
  const settings = { ...inherited, ...withInherited(inherited, spec.settings ?? {}, spec.version!) };
  const change = { from, to: v.parse(v.object(gateFields), { ...settings, kubernetesVersion: spec.version }) };
  const report = await allSteps(checkObjects(source.keyspace(), change, { isCopy: true }));
  warnings.push(...(await removedApiWarnings(change)), ...report.warnings);
  const invalid = tenantSettingsError(settings, spec.version);
  requireNoBlockers(metadata.name, [...settingsBlockers(change, settings, invalid), ...report.blockers]);
}
