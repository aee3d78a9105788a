/** Turns flags into fields of the Worker's configuration (src/apiserver/config/index.ts). */

import { frontProxyError } from '../apiserver/config/authn/front-proxy.ts';
import { expressionLimitError } from '../apiserver/config/expression-limits.ts';
import { parseConfig } from '../apiserver/config/index.ts';
import { capacityError } from '../apiserver/tenants/settings.ts';
import type { FlagGroup, ParsedFlags, Settings } from './flags/group.ts';
import { chosenRelease, releaseFlags } from './flags/release.ts';
import { readForRelease } from './flags/release-check.ts';
import { groupOf, groups } from './flags/table.ts';
import { UsageError } from './usage.ts';

export type { Settings } from './flags/group.ts';
export { wantsAuditLog } from './flags/readers/audit.ts';

export const sameGroup = (a: string, b: string): boolean => groupOf(a) === groupOf(b);

function read(isChosen: (group: FlagGroup) => boolean, parsed: ParsedFlags): Settings {
  const chosen = groups.filter(isChosen);
  return readForRelease(parsed, (checked) => Object.assign({}, ...chosen.map((group) => group.settings?.(checked))));
}

/** The fields that the given flags set, with the files they name read and validated. Throws UsageError. */
export function settingsOf(parsed: ParsedFlags): Settings {
  const given = new Set(Object.keys(parsed.given).map(groupOf));
  if (chosenRelease(parsed) === undefined) given.delete(releaseFlags);
  return read((group) => given.has(group), parsed);
}

/** As {@link settingsOf}, with defaults for the flags that were not given. */
export function settingsWithDefaults(parsed: ParsedFlags): Settings {
  const settings = read(() => true, parsed);
  validateSettings(settings);
  return settings;
}

/** `settings` with the groups of these flags read again. Throws UsageError. */
export function rereadSettings(settings: Settings, parsed: ParsedFlags, flags: readonly string[]): Settings {
  const chosen = new Set(flags.map(groupOf));
  const next = { ...settings, ...read((group) => chosen.has(group), parsed) };
  readForRelease(parsed, ({ existing }) => validateSettings({ ...next, kubernetesVersion: existing }));
  return next;
}

/** For settings that a local server takes, but that cannot be stored. */
export function deployWarnings(settings: Settings): string[] {
  const error = capacityError(settings)?.message ?? expressionLimitError(settings);
  return error === undefined ? [] : [`Note: gunwale deploy would refuse these flags: ${error}.`];
}

/** Applies the Worker's checks, which also compare the flags of different groups. Throws UsageError. */
export function validateSettings(settings: Settings): void {
  const tenant = { uid: 'default', name: 'default', replicas: [1] };
  try {
    // `clusterSigning` is completed later with the cluster's CA.
    const unsafe = frontProxyError(parseConfig(JSON.stringify({ ...settings, clusterSigning: undefined, tenant })));
    if (unsafe !== undefined) throw new Error(`configuration: ${unsafe}`);
  } catch (error) {
    throw new UsageError(`Invalid ${(error as Error).message}`);
  }
}
