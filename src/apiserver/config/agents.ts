/** How pods reach the API server of a cluster whose nodes run agents. */
import { endpointAddress, kubernetesServiceAddress } from './fields/network.ts';
import type { Config } from './index.ts';

/** Every agent serves the API on this address of its own node. Neither range is routed on the internet. */
const AGENT_ADDRESSES = { 4: '240.0.0.1', 6: 'fd67:756e:7761::1' } as const;
const AGENT_PORT = 6443;

export interface Endpoint {
  address: string;
  port: number;
}

export const advertisesLoopback = ({ advertiseAddress }: Config): boolean => /^(127\.|::1$)/.test(advertiseAddress);

export function agentEndpoint({ serviceClusterIPRange }: Pick<Config, 'serviceClusterIPRange'>): Endpoint {
  const family = kubernetesServiceAddress(serviceClusterIPRange).includes(':') ? 6 : 4;
  return { address: AGENT_ADDRESSES[family], port: AGENT_PORT };
}

/** The endpoint of the `kubernetes` Service. */
export const kubernetesEndpoint = (config: Config): Endpoint =>
  config.agents?.serveEndpoint ? agentEndpoint(config) : { address: endpointAddress(config), port: config.securePort };

/** The contents of `kube-root-ca.crt`: the server's CAs, and those of the agents' certificates. */
export function rootCA({ serverCA, agents }: Config): string {
  const missing = (agents?.authorities ?? []).filter((pem) => !serverCA.includes(pem.trim()));
  return missing.length === 0 ? serverCA : [serverCA, ...missing].map((pem) => pem && `${pem.trim()}\n`).join('');
}
