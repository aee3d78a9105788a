/** Brings a cluster's stored settings up to its spec. */
import { releaseOf } from '../../../machinery/api/releases.ts';
import { StatusError } from '../../../machinery/status/status.ts';
import { traitsOfName } from '../../../protocol/cluster-traits.ts';
import { stateOf } from '../../config/protections.ts';
import type { ClusterObject } from '../../tenants/cluster-resource.ts';
import { type StoredSettings, withVersion } from '../../tenants/settings.ts';
import { publishAuthentication } from '../authentication-config-map.ts';
import type { ManagedCluster, StepResult } from '../operations.ts';
import { withSpecSettings } from '../settings/resolve.ts';
import { settingsStatus } from '../settings/status.ts';
import { type Job, runJob } from '../snapshots/jobs.ts';
import { ownerOf } from './objects.ts';
import { fencedChange } from './supersession.ts';
import { differs } from './validation.ts';

type Change = (stored: StoredSettings, cluster: ClusterObject) => StoredSettings;

const withRestrictions: Change = (stored, cluster) => ({
  ...stored,
  owner: ownerOf(cluster),
  limits: cluster.spec.limits,
  egress: cluster.spec.egress,
});

/** The version of `default` also has other sources, so only a new value in its spec changes it. */
export function withSpec(stored: StoredSettings, cluster: ClusterObject): StoredSettings {
  const { version } = cluster.spec;
  const next = withRestrictions(stored, cluster);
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

/** Also lifts the fence of a change of version that the spec has withdrawn. */
const withWholeSpec: Change = (stored, cluster) => {
  const isObsolete = (stored.fence?.generation ?? Infinity) <= (cluster.metadata.generation ?? 0);
  return { ...withSpec(stored, cluster), ...(isObsolete && { fence: undefined }) };
};

/** The gates and APIs were chosen for the other version, so they change with it. */
export const withSpecExceptVersion: Change = (stored, cluster) => {
  const { requestedVersions, settings: { featureGates, runtimeConfig } = {} } = stored;
  const next = withSpec(stored, { ...cluster, spec: { ...cluster.spec, version: releaseOf(stored) } });
  const settings = JSON.parse(JSON.stringify({ ...next.settings, featureGates, runtimeConfig }));
  return { ...next, requestedVersions, settings };
};

async function* apply(managed: ManagedCluster, change: Change): Job {
  const { cluster, tenant } = managed;
  let stored = await tenant.settings();
  const current = stored ?? ({ settings: {} } as StoredSettings);
  if (isChanged(current, change(current, cluster)))
    stored = yield* tenant.updateSettingsInSteps(fencedChange(managed, (each) => change(each, cluster)));
  // Provisioning, a restore and a resumption write the ConfigMap themselves.
  if (!traitsOfName(cluster.metadata.name).hasDeploymentSettings && stored?.state === undefined)
    await publishAuthentication(tenant);
  return { status: { version: releaseOf(stored), ...settingsStatus(tenant, stored) } };
}

/**
 * A version that is refused or still being checked holds back no other setting, and no setting holds back the operator's
 * limits. The status has what is in force.
 */
export async function applySettings(managed: ManagedCluster): Promise<StepResult> {
  const attempt = (what: string, change: Change): Promise<StepResult> =>
    runJob(managed, `applying the ${what} of generation ${managed.cluster.metadata.generation}`, (counted) =>
      apply(counted, change),
    ).catch((error: unknown) => (error instanceof StatusError ? { error: error.message } : Promise.reject(error)));
  const whole = await attempt('version', withWholeSpec);
  if (whole.status !== undefined) return whole;
  const rest = await attempt('settings', withSpecExceptVersion);
  return { ...whole, status: rest.status ?? (await attempt('limits', withRestrictions)).status };
}
