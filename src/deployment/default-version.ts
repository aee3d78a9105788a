/** Changes of the version of `default` that do not come from its Cluster object. */
import { ifAbsent } from '../apiserver/tenants/settings.ts';
import { passiveOf } from '../keyspace/view.ts';
import { releaseOf } from '../machinery/api/releases.ts';
import { StatusError } from '../machinery/status/status.ts';
import { SETTINGS_KEY } from '../protocol/keyspace.ts';
import { logPlatformError } from '../protocol/platform-errors.ts';
import type { IsolateDeployment } from './deployment.ts';

/** Has the controller update the Cluster object. It does not wait for `system`, which may be down or absent. */
export function reportVersion(deployment: IsolateDeployment): void {
  if (deployment.environment.rootKey === undefined) return;
  const request = deployment.requestReconcile('default').catch(ifAbsent);
  deployment.keep(request.catch((error: unknown) => logPlatformError('reporting the version of "default"', error)));
}

/**
 * Applies the version in `GUNWALE_CONFIG` once, so that the start of an isolate does not undo a later change by another
 * route. If the check refuses it, the cluster keeps serving with the version that it has.
 */
export async function applyConfiguredVersion(deployment: IsolateDeployment): Promise<void> {
  const runtime = deployment.defaultRuntime;
  const config = runtime.source.requestedVersion;
  if (config === undefined) return;
  const [record] = (await passiveOf(runtime.keyspace()).get([SETTINGS_KEY], { type: 'linearizable' })).records;
  const seen = record && (await runtime.decrypt(record));
  // Without a root key there is no other route.
  if (config === (deployment.environment.rootKey === undefined ? releaseOf(seen) : seen?.requestedVersions?.config))
    return;
  try {
    await deployment
      .open(runtime.ref)
      .updateSettings((stored) =>
        stored.requestedVersions?.config === config
          ? stored
          : { ...stored, kubernetesVersion: config, requestedVersions: { ...stored.requestedVersions, config } },
      );
    if (releaseOf(seen) !== config) reportVersion(deployment);
  } catch (error) {
    if (!(error instanceof StatusError) || ![409, 422].includes(error.status.code!)) throw error;
    console.error(`kubernetesVersion ${config} of GUNWALE_CONFIG is not applied: ${error.message}`);
  }
}
