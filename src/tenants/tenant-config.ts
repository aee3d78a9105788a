/** Combines a tenant's stored settings and keys with those of the deployment. */
import { advertisesLoopback } from '../config/agents.ts';
import { type Config, parseConfig, SERVICE_ACCOUNT_ISSUER } from '../config/index.ts';
import { restrict } from './limits.ts';
import { operatorTokens, type TenantSecrets } from './root-key.ts';
import { portableSettings, type StoredSettings } from './settings.ts';
import type { TenantRef } from './tenant.ts';

export interface DeploymentConfig {
  /** `GUNWALE_CONFIG`. */
  configured: Config | undefined;
  rootKey: string | undefined;
  /** In a cluster's own isolate, in place of the root key. */
  delegated?: TenantSecrets | undefined;
}

/** The settings of `default` that describe how clients reach the deployment. Other clusters inherit only these. */
export function deploymentSettingsOf(config: Config): Partial<Config> {
  const { serverCA, advertiseAddress, securePort, explicitIdentity, edgeClientCertificates } = config;
  return { serverCA, advertiseAddress, securePort, explicitIdentity, edgeClientCertificates };
}

/** A value that is not text is left for the schema to reject. */
const append = (given: unknown, generated: string): unknown =>
  typeof given === 'string' ? `${given}\n${generated}` : (given ?? generated);

async function operatorLines({ name }: TenantRef, { rootKey, delegated }: DeploymentConfig): Promise<string> {
  if (name !== 'default' && name !== 'system') return '';
  const tokens = rootKey === undefined ? (delegated?.operatorTokens ?? []) : await operatorTokens(rootKey);
  return tokens.map((token) => `${token},gunwale:operator,,system:masters\n`).join('');
}

function storedConfig(ref: TenantRef, stored: StoredSettings, configured: Config | undefined): Config {
  const { name, uid, members } = ref;
  const { keys, adminToken } = stored;
  const settings = { ...portableSettings(stored.inherited ?? {}), ...stored.settings };
  const isDefault = name === 'default';
  return parseConfig(
    JSON.stringify({
      edgeClientCertificates: false,
      ...(configured ? deploymentSettingsOf(configured) : stored.deployment),
      serviceAccountIssuer: isDefault ? SERVICE_ACCOUNT_ISSUER : `${SERVICE_ACCOUNT_ISSUER}/${uid}`,
      serviceAccountKeys: keys.serviceAccount,
      frontProxyCA: keys.frontProxyCA.cert + (keys.nextFrontProxy?.ca.cert ?? ''),
      proxyClient: { certificate: keys.frontProxy.cert, key: keys.frontProxy.key },
      ...(!settings.proxyClient && {
        proxyClientIssuer: { certificate: keys.frontProxyCA.cert, key: keys.frontProxyCA.key },
      }),
      ...settings,
      kubelet: { identity: keys.retiringKubeletClient, ...(settings.kubelet as object) },
      clusterSigning: { certificate: keys.ca.cert, key: keys.ca.key, ...(settings.clusterSigning as object) },
      clientCA: append(settings.clientCA, keys.ca.cert + (keys.retiringCA ?? '')),
      staticTokens: append(settings.staticTokens, isDefault ? `${adminToken},kubernetes-admin,,system:masters` : ''),
      tenant: { uid, name, replicas: members, together: configured?.tenant.together },
    }),
  );
}

/** An advertised address leads to `default`, unless a cluster names one of its own. */
function agentsOf({ name }: TenantRef, config: Config, { settings, keys }: StoredSettings): Config['agents'] {
  const isAdvertised = name === 'default' || settings.advertiseAddress !== undefined;
  return {
    authorities: [config.clusterSigning?.certificate, keys.retiringCA].flatMap((pem) => pem ?? []),
    serveEndpoint: !isAdvertised || advertisesLoopback(config),
  };
}

/** Only the tenant of `GUNWALE_CONFIG` may lack `stored`. Throws an Error that names an invalid field. */
export async function configOf(
  ref: TenantRef,
  stored: StoredSettings | undefined,
  deployment: DeploymentConfig,
): Promise<Config> {
  const { configured } = deployment;
  const config = configured?.tenant.uid === ref.uid ? configured : storedConfig(ref, stored!, configured);
  const staticTokens = [config.staticTokens, await operatorLines(ref, deployment)].filter(Boolean).join('\n');
  const agents = stored?.nodeAgents && { agents: agentsOf(ref, config, stored) };
  return restrict(
    { ...config, staticTokens, ...agents },
    stored ?? {},
    ref.name === 'default' || ref.name === 'system',
  );
}
