/** Settings that are stored in each cluster, encrypted. */

import { traitsOfName } from '../../protocol/cluster-traits.ts';
import { type Config, parseConfig, SERVICE_ACCOUNT_ISSUER } from '../config/index.ts';
import { newEncryption } from './encryption/settings.ts';
import { DEFAULT_TENANT, generateSettings, portableSettings, type StoredSettings } from './settings.ts';
import type { SettingsSource, TenantSource } from './settings-source.ts';
import type { TenantRef } from './tenant.ts';

/** The settings of `default` that describe how clients reach the deployment. Other clusters inherit only these. */
export function deploymentSettingsOf(config: Config): Partial<Config> {
  const { serverCA, advertiseAddress, securePort, explicitIdentity, edgeClientCertificates } = config;
  return { serverCA, advertiseAddress, securePort, explicitIdentity, edgeClientCertificates };
}

/** A value that is not text is left for the schema to reject. */
const append = (given: unknown, generated: string): unknown =>
  typeof given === 'string' ? `${given}\n${generated}` : (given ?? generated);

function storedConfig(ref: TenantRef, stored: StoredSettings, deployment: Partial<Config> | undefined): Config {
  const { name, uid, members } = ref;
  const { keys, adminToken, originalUid } = stored;
  const settings = { ...portableSettings(stored.inherited ?? {}), ...stored.settings };
  const { issuerHasUid, acceptsAdminToken } = traitsOfName(name);
  return parseConfig(
    JSON.stringify({
      edgeClientCertificates: false,
      ...(deployment ?? stored.deployment),
      serviceAccountIssuer: issuerHasUid ? `${SERVICE_ACCOUNT_ISSUER}/${originalUid ?? uid}` : SERVICE_ACCOUNT_ISSUER,
      serviceAccountKeys: keys.serviceAccount,
      frontProxyCA: keys.frontProxyCA.cert + (keys.nextFrontProxy?.ca.cert ?? ''),
      proxyClient: { certificate: keys.frontProxy.cert, key: keys.frontProxy.key },
      ...(!settings.proxyClient && {
        proxyClientIssuer: { certificate: keys.frontProxyCA.cert, key: keys.frontProxyCA.key },
      }),
      ...settings,
      kubernetesVersion: stored.kubernetesVersion,
      kubelet: { identity: keys.retiringKubeletClient, ...(settings.kubelet as object) },
      clusterSigning: { certificate: keys.ca.cert, key: keys.ca.key, ...(settings.clusterSigning as object) },
      clientCA: append(settings.clientCA, keys.ca.cert + (keys.retiringCA ?? '')),
      staticTokens: append(
        settings.staticTokens,
        acceptsAdminToken ? `${adminToken},kubernetes-admin,,system:masters` : '',
      ),
      tenant: { uid, originalUid, name, replicas: members },
    }),
  );
}

/** `deployment` replaces what a cluster inherited from `default` when it was created. */
export const storedTenantSource = (deployment?: Partial<Config>): TenantSource => ({
  description: 'its settings',
  needsRecord: true,
  restartsWithIsolate: false,
  shards: [],
  load: (ref, stored) => storedConfig(ref, stored!, deployment),
  given: (stored) => ({ ...stored?.inherited, ...stored?.settings }),
  async firstRecord({ name, placement }, defaultConfig) {
    const { signingAlgorithm, hasDeploymentSettings } = traitsOfName(name);
    const record = { ...(await generateSettings(placement, signingAlgorithm)), encryption: newEncryption() };
    const config = hasDeploymentSettings || deployment ? undefined : await defaultConfig();
    return { ...record, deployment: config ? deploymentSettingsOf(config) : deployment };
  },
  suppliesKey(kind, stored) {
    const { clusterSigning, serviceAccountKeys, serviceAccountSigningKey }: Partial<Config> = stored?.settings ?? {};
    return (kind === 'ca' ? clusterSigning?.key : (serviceAccountSigningKey ?? serviceAccountKeys)) !== undefined;
  },
});

const everyTenant = storedTenantSource();

export const storedSource: SettingsSource = {
  defaultTenant: { uid: DEFAULT_TENANT, name: 'default', together: false },
  changesWithoutWrite: false,
  of: () => everyTenant,
  textFor: () => undefined,
};
