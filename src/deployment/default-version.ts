/** Changes of the version of `default` that do not come from its Cluster object. */

import { ifAbsent } from '../apiserver/tenants/settings.ts';
import type { SettingsChange } from '../apiserver/tenants/tenant.ts';
import { releaseOf } from '../machinery/api/releases.ts';
import { StatusError } from '../machinery/status/status.ts';
import { betweenOperations } from '../management/run.ts';
import { logPlatformError } from '../protocol/platform-errors.ts';
import type { IsolateDeployment } from './deployment.ts';

/** Updates the Cluster object. It does not wait for `system`, which may be down or absent. */
export function reportVersion(deployment: IsolateDeployment): void {
  if (deployment.environment.rootKey === undefined) return;
  const report = async (): Promise<void> => {
    const { liveCluster, updateStatus } = await import('../management/lifecycle/status.ts');
    const tenant = deployment.open(deployment.defaultRuntime.ref);
    const cluster = await liveCluster(deployment, tenant.ref).catch(ifAbsent);
    if (cluster === undefined) return;
    await updateStatus(deployment, cluster, { version: releaseOf(await tenant.settings()) });
    await deployment.requestReconcile(tenant.ref.name);
  };
  deployment.keep(report().catch((error: unknown) => logPlatformError('reporting the version of "default"', error)));
}

/**
 * Applies the version of the settings source once, so that the start of an isolate does not undo a later change by another
 * route. If the check refuses it, the cluster keeps serving with the version that it has.
 */
export async function applyConfiguredVersion(deployment: IsolateDeployment): Promise<void> {
  const runtime = deployment.defaultRuntime;
  const config = runtime.source.requestedVersion;
  if (config === undefined) return;
  const tenant = deployment.open(runtime.ref);
  const seen = await tenant.settings('passive');
  // Without a root key there is no other route.
  if (config === (deployment.environment.rootKey === undefined ? releaseOf(seen) : seen?.requestedVersions?.config))
    return;
  try {
    const change: SettingsChange = (stored) =>
      stored.requestedVersions?.config === config
        ? stored
        : { ...stored, kubernetesVersion: config, requestedVersions: { ...stored.requestedVersions, config } };
    if (releaseOf(seen) === config) await tenant.updateSettings(change);
    else await betweenOperations(tenant, (fenced) => fenced.updateSettings(change));
    if (releaseOf(seen) !== config) reportVersion(deployment);
  } catch (error) {
    if (!(error instanceof StatusError) || ![409, 422].includes(error.status.code!)) throw error;
    console.error(`kubernetesVersion ${config} of ${runtime.source.description} is not applied: ${error.message}`);
  }
}
