/** The steps after the upload: create or update the cluster, and wait until it is ready. */

import type { ClusterInfo } from '../../apiserver/tenants/management.ts';
import { changeBetween, changeText } from '../../local/data/version-report.ts';
import { chosenRelease } from '../../local/flags/release.ts';
import type { Settings } from '../../local/settings.ts';
import { UsageError } from '../../local/usage.ts';
import { whenIdle } from '../shared/busy.ts';
import { ApiError, BlockedError, type Client, hasCause, hasStatus, RequestError } from '../shared/client.ts';
import { getCluster, putCluster } from '../shared/cluster-api.ts';
import { confirm } from '../shared/confirm.ts';
import { say } from '../shared/output.ts';
import { retry } from '../shared/retry.ts';
import type { DeployFlags } from './flags.ts';
import { keyAdvice } from './plan.ts';
import { edgeDefaults } from './settings.ts';
import { flagsAfter, undoWarning } from './stored-settings.ts';

export type WaitFlags = Pick<DeployFlags, 'data' | 'timeoutMs'>;

/** `confirmed` is the warning from before the upload, when the deployment may not have told its settings. */
export function provision(
  operator: Client,
  flags: DeployFlags,
  settings: Settings,
  confirmed?: string,
): Promise<ClusterInfo> {
  const { resetSettings: replace, rotateAdminToken, shard: shards } = flags;
  const settingsUnchanged = (error: unknown): never => {
    if (error instanceof RequestError || !(error instanceof UsageError)) throw error;
    throw new UsageError(`The code was uploaded, but the settings are unchanged. ${error.message}`);
  };
  let shown = confirmed;
  const attempt = async (): Promise<ClusterInfo> => {
    const existing = await getCluster(operator);
    const warning = undoWarning(existing, flags, settings);
    if (warning !== shown)
      await confirm([warning], flags).catch(() =>
        settingsUnchanged(new UsageError('Deploy again with the flags to keep.')),
      );
    shown = warning;
    const recorded = 'flags' in settings && existing?.flags && { flags: flagsAfter(existing.flags, flags) };
    const defaults = existing === undefined || replace ? edgeDefaults() : {};
    // An empty --root-ca-file asks for the default.
    const roots = 'serverCA' in settings && { serverCA: settings.serverCA ?? edgeDefaults().serverCA };
    const update = { settings: { ...defaults, ...settings, ...roots, ...recorded }, replace, rotateAdminToken, shards };
    const change = changeBetween(existing?.kubernetesVersion, chosenRelease(flags.cluster));
    const cluster = await putCluster(operator, update, change).catch(settingsUnchanged);
    if (change !== undefined) say(`Cluster default is ${changeText(change)}.`);
    return cluster;
  };
  return untilLive(operator, flags, () => whenIdle(flags.timeoutMs, attempt));
}

/** By the cluster, or by something in front of it. */
export const isRejection = (error: unknown): boolean =>
  error instanceof RequestError && (error.status === 401 || error.status === 403);

/** Without credentials a rejection counts too, since anonymous access may be off. So does a suspension. */
export function awaitReady(client: Client, flags: DeployFlags): Promise<unknown> {
  return untilLive(client, flags, () =>
    client.text('GET', '/readyz').catch((error: unknown) => {
      if (hasCause(error, 'ClusterSuspended')) return;
      if (client.target.authorization || !isRejection(error)) throw error;
    }),
  );
}

/** DNS, the certificate and the new version each take a while to reach every data center. */
export async function untilLive<T>(
  client: Client,
  flags: WaitFlags,
  attempt: () => Promise<T>,
  isTemporary: (error: RequestError) => boolean = () => false,
): Promise<T> {
  let shown = '';
  try {
    return await retry(flags.timeoutMs, attempt, (error) => {
      if (!(error instanceof RequestError)) return false;
      if (hasStatus(error, 400, 401, 403, 409, 413, 422) && !isTemporary(error)) return false;
      if (hasCause(error, 'RootKeyMismatch', 'StorageLost')) return false;
      if (error.message !== shown) process.stderr.write(`Still waiting (${error.message})\n`);
      shown = error.message;
      return true;
    });
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    const { server } = client.target;
    if (error instanceof BlockedError)
      throw new UsageError(
        `The code was uploaded, but ${server} responds with ${error.message}. Then run the command again.`,
      );
    if (error instanceof ApiError && error.status === 401)
      throw new UsageError(
        `The code was uploaded, but ${server} has a different root key: ${keyAdvice(flags.data)} If the Worker's secret was changed by mistake, restore it with "wrangler secret put GUNWALE_ROOT_KEY".`,
      );
    const advice = isTemporary(error) ? 'run the command again, with a longer --timeout' : 'deploy again';
    throw new UsageError(
      `The code was uploaded, but ${server} is not ready (${error.message}). It is safe to ${advice}.`,
    );
  }
}
