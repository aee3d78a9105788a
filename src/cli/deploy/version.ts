/** The Kubernetes version of a deployment's default cluster, before the upload. */

import type { ClusterInfo } from '../../apiserver/tenants/management.ts';
import { operatorToken } from '../../apiserver/tenants/root-key.ts';
import { changeBetween, changeText } from '../../local/data/version-report.ts';
import { chosenRelease } from '../../local/flags/release.ts';
import type { Settings } from '../../local/settings.ts';
import { DEFAULT_RELEASE, type Release } from '../../machinery/api/releases.ts';
import { whenIdle } from '../shared/busy.ts';
import { Client, RequestError } from '../shared/client.ts';
import { getCluster, putCluster } from '../shared/cluster-api.ts';
import type { DeployFlags } from './flags.ts';

const TIMEOUT_MS = 15_000;

export interface DeployedVersion {
  /** Absent for a new cluster. */
  existing?: Release | 'unknown';
  /** Present if the deployed code can run the check. */
  operator?: Client;
  /** Present if the deployment responded. */
  cluster?: ClusterInfo;
}

/** A deploy may be what repairs a deployment, so one that does not respond is no error. */
export async function deployedVersion(url: string | undefined, rootKey: string | undefined): Promise<DeployedVersion> {
  if (url === undefined || rootKey === undefined) return { existing: 'unknown' };
  const target = { server: url, authorization: `Bearer ${await operatorToken(rootKey)}` };
  try {
    const cluster = await getCluster(new Client(target, TIMEOUT_MS));
    if (cluster === undefined) return {};
    // Code that reports no version serves only the default.
    const { kubernetesVersion: existing } = cluster;
    return existing ? { existing, operator: new Client(target), cluster } : { existing: DEFAULT_RELEASE };
  } catch (error) {
    if (error instanceof RequestError) return { existing: 'unknown' };
    throw error;
  }
}

/** Runs the check if it can, and describes the outcome. Throws UsageError if the change is refused. */
export async function checkVersion(
  { cluster, resetSettings: replace, timeoutMs }: DeployFlags,
  { existing, operator }: DeployedVersion,
  settings: Settings,
): Promise<string> {
  const chosen = chosenRelease(cluster);
  if (existing === undefined) return chosen ?? DEFAULT_RELEASE;
  if (existing === 'unknown')
    return chosen
      ? `${chosen}; for an existing cluster, the change is checked after the upload`
      : `unchanged, or ${DEFAULT_RELEASE} for a new cluster`;
  const change = changeBetween(existing, chosen);
  if (change === undefined) return `${existing}, unchanged`;
  if (operator === undefined) return `to be ${changeText(change)}, which is checked after the upload`;
  await whenIdle(timeoutMs, () => putCluster(operator, { settings, replace, dryRun: true }, change));
  return `can be ${changeText(change)}`;
}
