/** Compares a deploy with the settings that the cluster stores, of which another machine's data folder knows nothing. */
import { stateOf } from '../../apiserver/config/protections.ts';
import type { ClusterInfo } from '../../apiserver/tenants/management.ts';
import { type Settings, sameGroup } from '../../local/settings.ts';
import { UsageError } from '../../local/usage.ts';
import { droppedPaths, droppedSettingsWarning } from '../shared/dropped-settings.ts';
import type { AddressInputs } from './addresses.ts';
import type { DeployFlags } from './flags.ts';
import { lookUpWorker } from './look-up.ts';
import { edgeDefaults, recordedFlags } from './settings.ts';
import { openTarget, type WorkerChoice } from './target.ts';

type Flags = Pick<DeployFlags, 'cluster' | 'resetSettings'>;

export const changesSettings = ({ cluster, resetSettings }: Flags): boolean =>
  resetSettings === true || Object.keys(recordedFlags(cluster)).length > 0;

/** The cluster's flags after the deploy. A flag replaces its whole group. */
export function flagsAfter(stored: ClusterInfo['flags'], { cluster, resetSettings }: Flags): Record<string, string> {
  const given = recordedFlags(cluster);
  const isKept = (old: string): boolean =>
    Object.hasOwn(given, old) || !(resetSettings || Object.keys(given).some((name) => sameGroup(name, old)));
  return { ...Object.fromEntries(Object.entries(stored ?? {}).filter(([name]) => isKept(name))), ...given };
}

/** Goes by the settings as well, because a deploy of release 0.3.0 forgot the flags of other machines. */
export function undoWarning(cluster: ClusterInfo | undefined, flags: Flags, settings: Settings): string | undefined {
  const { settings: before, flags: stored = {} } = cluster ?? {};
  if (before === undefined) return undefined;
  const after = { ...(flags.resetSettings ? edgeDefaults() : before), ...settings };
  const kept = flagsAfter(stored, flags);
  const undone = Object.keys(stored).filter((name) => !Object.hasOwn(kept, name));
  const opens = stateOf(before, 'noAnonymous') && !stateOf(after, 'noAnonymous');
  if (opens && !['anonymous-auth', 'authentication-config'].some((name) => name in flags.cluster.given))
    undone.push('anonymous-auth');
  const names = [...new Set(undone)].map((name) => `--${name}`);
  return droppedSettingsWarning('default', [...names, ...droppedPaths(before, after)], stored);
}

/** An address that leads to the Worker before the upload. */
export function currentAddress({ dashboard }: Pick<AddressInputs, 'dashboard'>): string | undefined {
  const { workersDev, workersDevUrl, domains } = dashboard?.worker ?? {};
  const domain = domains?.find(({ enabled }) => enabled !== false);
  return domain ? `https://${domain.pattern}` : workersDev ? workersDevUrl : undefined;
}

/** A dry run needs no login, but uses one if the data folder does not know the address. */
export async function lookUpAddress(choice: WorkerChoice): Promise<string | undefined> {
  try {
    const { account, config } = await openTarget(choice);
    return currentAddress(await lookUpWorker(account, config.name));
  } catch (error) {
    if (error instanceof UsageError) return undefined;
    throw error;
  }
}
