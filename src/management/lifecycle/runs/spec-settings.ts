/** Brings a cluster's stored settings up to its spec. */

import { stateOf } from '../../../apiserver/config/protections.ts';
import type { ClusterObject } from '../../../apiserver/tenants/cluster-resource.ts';
import { type StoredSettings, withVersion } from '../../../apiserver/tenants/settings.ts';
import { shardsOf } from '../../../apiserver/tenants/settings-source.ts';
import { releaseOf } from '../../../machinery/api/releases.ts';
import { StatusError } from '../../../machinery/status/status.ts';
import { traitsOfName } from '../../../protocol/cluster-traits.ts';
import { allSteps } from '../../../util/steps.ts';
import { publishAuthentication } from '../../authentication-config-map.ts';
import type { ClusterRun, ManagedCluster, StepResult } from '../../operations.ts';
import { withSpecSettings } from '../../settings/resolve.ts';
import { settingsStatus } from '../../settings/status.ts';
import { withoutAbandoned } from '../../shards/availability.ts';
import { beginOperation, type Job, runOperationJob } from '../../snapshots/jobs.ts';
import { differs } from '../guards/validation.ts';
import { ownerOf } from '../objects.ts';

const NO_SETTINGS = { settings: {} } as StoredSettings;

type Change = (stored: StoredSettings, cluster: ClusterObject) => StoredSettings;

const withRestrictions: Change = (stored, cluster) => ({
  ...stored,
  owner: ownerOf(cluster),
  limits: cluster.spec.limits,
  egress: cluster.spec.egress,
  nodes: cluster.spec.nodes || (stored.nodes === undefined ? undefined : 0),
  ...(cluster.spec.nodes && { nodeAgents: true }),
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

async function* apply(managed: ManagedCluster, change: Change, read?: StoredSettings): Job {
  const { cluster, tenant } = managed;
  let stored = read ?? (await tenant.settings());
  const current = stored ?? NO_SETTINGS;
  if (isChanged(current, change(current, cluster))) {
    const writer = await withoutAbandoned(managed, shardsOf(tenant.source, stored));
    stored = yield* writer.updateSettingsInSteps((each) => change(each, cluster));
  }
  // Provisioning, a restore and a resumption write the ConfigMap themselves.
  if (!traitsOfName(cluster.metadata.name).hasDeploymentSettings && stored?.state === undefined)
    await publishAuthentication(tenant);
  return { status: { version: releaseOf(stored), ...settingsStatus(tenant, stored) } };
}

/** Of all settings, only a change of version is an operation. */
async function applyChange(managed: ClusterRun, change: Change): Promise<StepResult> {
  const { cluster, tenant } = managed;
  const stored = await tenant.settings();
  if (releaseOf(change(stored ?? NO_SETTINGS, cluster)) === releaseOf(stored))
    return allSteps(apply(managed, change, stored));
  const activity = `applying the version of generation ${cluster.metadata.generation}`;
  return (await beginOperation(managed, 'version')) ?? runOperationJob(managed, activity, (job) => apply(job, change));
}

/**
 * A version that is rejected, waits or is still being checked holds back no other setting, and no setting holds back the operator's
 * limits. The status has what is in force.
 */
export async function applySettings(managed: ClusterRun): Promise<StepResult> {
  const attempt = (change: Change): Promise<StepResult> =>
    applyChange(managed, change).catch((error: unknown) =>
      error instanceof StatusError ? { error: error.message } : Promise.reject(error),
    );
  const whole = await attempt(withWholeSpec);
  if (whole.status !== undefined) return whole;
  const rest = await attempt(withSpecExceptVersion);
  return { ...whole, status: rest.status ?? (await attempt(withRestrictions)).status };
}
