/** The settings that keep a copy apart from its source. */
import type { ClusterSpec } from '../../apiserver/tenants/cluster-resource.ts';

type Settings = NonNullable<ClusterSpec['settings']>;

/**
 * A copy has its source's role bindings, and one of those may let anybody in. With the flag on record, a later
 * authentication flag is refused instead of silently turning anonymous requests on.
 */
const NO_ANONYMOUS = { authentication: { anonymous: { enabled: false } }, flags: { 'anonymous-auth': 'false' } };

export const COPY_SETTINGS: Readonly<Settings> = { offline: true, skipSimulatedWebhooks: true, ...NO_ANONYMOUS };

/** For a cluster that is created from a snapshot with these settings. */
export function settingsFromSnapshot({ skipSimulatedWebhooks, simulatedNodes, ...settings }: Settings): Settings {
  return settings.offline === true ? { ...settings, skipSimulatedWebhooks, simulatedNodes, ...NO_ANONYMOUS } : settings;
}

/** An offline cluster loses these only through their own flags, not through `--reset-settings`. */
export function withCopySettingsKept(before: Settings, after: Settings = {}): Settings {
  const { offline, skipSimulatedWebhooks } = before;
  const kept = { offline, skipSimulatedWebhooks, ...after };
  const { anonymous } = (before.authentication ?? {}) as { anonymous?: { enabled?: boolean } };
  const flags = { ...(after.flags as object | undefined) };
  if (anonymous?.enabled !== false || 'anonymous-auth' in flags || 'authentication-config' in flags) return kept;
  return {
    ...kept,
    authentication: { ...(after.authentication as object | undefined), anonymous },
    flags: { ...flags, ...NO_ANONYMOUS.flags },
  };
}
