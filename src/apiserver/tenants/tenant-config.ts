/** Combines a tenant's stored settings and keys with those of the deployment. */

import { traitsOfName } from '../../protocol/cluster-traits.ts';
import { advertisesLoopback } from '../config/agents.ts';
import type { Config } from '../config/index.ts';
import { protect } from '../config/protections.ts';
import { restrict } from './limits.ts';
import { operatorTokens, type TenantSecrets } from './root-key.ts';
import { nodeSettings, protectionsOf, type StoredSettings } from './settings.ts';
import type { SettingsSource } from './settings-source.ts';
import type { TenantRef } from './tenant.ts';

export interface DeploymentConfig {
  source: SettingsSource;
  rootKey: string | undefined;
  ingressDomain?: string | undefined;
  /** In a cluster's own isolate, in place of the root key. */
  delegated?: TenantSecrets | undefined;
}

async function operatorLines({ name }: TenantRef, { rootKey, delegated }: DeploymentConfig): Promise<string> {
  if (!traitsOfName(name).acceptsOperatorToken) return '';
  const tokens = rootKey === undefined ? (delegated?.operatorTokens ?? []) : await operatorTokens(rootKey);
  return tokens.map((token) => `${token},gunwale:operator,,system:masters\n`).join('');
}

/** An advertised address leads to `default`, unless a cluster names one of its own. */
function agentsOf({ name }: TenantRef, config: Config, { settings, keys }: StoredSettings): Config['agents'] {
  const isAdvertised = traitsOfName(name).servedAtRoot || settings.advertiseAddress !== undefined;
  return {
    authorities: [config.clusterSigning?.certificate, keys.retiringCA].flatMap((pem) => pem ?? []),
    serveEndpoint: !isAdvertised || advertisesLoopback(config),
  };
}

/** `start` and `deploy` give `default` values that nobody asked for, so its recorded protections override them. */
export function protectedByRecord<T extends Partial<Config>>(
  { name }: TenantRef,
  settings: T,
  stored: StoredSettings | undefined,
): T {
  const protections = protectionsOf(name, stored);
  if (protections.length === 0) return settings;
  return { ...protect(settings, traitsOfName(name).hasDeploymentSettings ? protections : [], {}), protections };
}

/** `stored` may be undefined if the source needs no record. Throws an Error that names an invalid field. */
export async function configOf(
  ref: TenantRef,
  stored: StoredSettings | undefined,
  deployment: DeploymentConfig,
): Promise<Config> {
  const config = protectedByRecord(ref, deployment.source.of(ref.uid).load(ref, stored), stored);
  const staticTokens = [config.staticTokens, await operatorLines(ref, deployment)].filter(Boolean).join('\n');
  const agents = stored?.nodeAgents && { agents: agentsOf(ref, config, stored) };
  const tenant = stored?.shards ? { ...config.tenant, shards: stored.shards } : config.tenant;
  const domain = deployment.ingressDomain && { ingressDomain: deployment.ingressDomain };
  const whole = { ...config, tenant, staticTokens, ...agents, ...domain, ...nodeSettings(stored) };
  return restrict(whole, stored ?? {}, traitsOfName(ref.name));
}
