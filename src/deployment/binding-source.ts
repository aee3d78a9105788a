/** The settings and keys of `default` come from the binding `GUNWALE_CONFIG`. The other clusters store theirs. */

import { type Config, ConfigError, parseConfig } from '../apiserver/config/index.ts';
import { generateSettings } from '../apiserver/tenants/settings.ts';
import type { SettingsSource, TenantSource } from '../apiserver/tenants/settings-source.ts';
import { deploymentSettingsOf, storedTenantSource } from '../apiserver/tenants/stored-source.ts';
import { perRelease, RELEASES, type Release, releaseOf } from '../machinery/api/releases.ts';
import { serviceUnavailable } from '../machinery/status/status.ts';

/** Anyone can read the error, and parsers quote their input, so it names only the field. */
function readConfig(text: string, kubernetesVersion?: Release): Config {
  try {
    return parseConfig(kubernetesVersion ? JSON.stringify({ ...JSON.parse(text), kubernetesVersion }) : text);
  } catch (error) {
    const field = error instanceof ConfigError ? error.field : undefined;
    const cause = field === undefined ? 'is not a JSON object' : `has a missing or invalid field "${field}"`;
    const scope = kubernetesVersion === undefined ? '' : ` for a cluster of Kubernetes ${kubernetesVersion}`;
    throw serviceUnavailable(`GUNWALE_CONFIG ${cause}${scope}: correct it with "wrangler secret put GUNWALE_CONFIG".`);
  }
}

/** Without a version of its own, the text may be meant for any release. */
function readForAnyRelease(text: string): Config {
  try {
    return readConfig(text);
  } catch (error) {
    if (text.includes('"kubernetesVersion"')) throw error;
    for (const release of RELEASES) {
      try {
        return readConfig(text, release);
      } catch {}
    }
    throw error;
  }
}

/** Throws 503 if the text is invalid. */
export function bindingSource(text: string): SettingsSource {
  const config = readForAnyRelease(text);
  const configOf = perRelease((release) => (release === config.kubernetesVersion ? config : readConfig(text, release)));
  const given = (): Partial<Config> => JSON.parse(text);
  const { tenant } = config;
  const inherited = deploymentSettingsOf(config);
  const others = storedTenantSource(inherited);
  const own: TenantSource = {
    description: 'GUNWALE_CONFIG',
    changeError: 'its settings come from GUNWALE_CONFIG; change them there',
    needsRecord: false,
    restartsWithIsolate: tenant.local === true,
    shards: tenant.shards,
    backup: text,
    requestedVersion: given().kubernetesVersion,
    load: (_ref, stored) => configOf(releaseOf(stored)),
    given,
    // The generated keys stay unused. The cluster may have data already, so it is encrypted only on request.
    firstRecord: ({ placement }) => generateSettings(placement, 'ES256'),
    suppliesKey: () => true,
    keysHint: '"gunwale start" takes them from the files in DATA/pki: see docs/security.md.',
  };
  return {
    defaultTenant: tenant,
    changesWithoutWrite: true,
    of: (uid) => (uid === tenant.uid ? own : others),
    textFor: (uid) => (uid === tenant.uid ? text : JSON.stringify({ ...inherited, tenant })),
  };
}
