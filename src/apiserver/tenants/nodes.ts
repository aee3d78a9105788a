/** Nodes that run `gunwale agent`, as the Worker, the CLI and the agent see them. */
import type { TunnelStatus } from '../../protocol/services/tunnel.ts';

/** Lists a cluster's agents to its own administrators. */
export const NODES_PATH = '/gunwale/nodes';

/** Marks an agent's front proxy certificate, which is for aggregated API servers and not for this one. */
export const AGENT_PROXY_GROUP = 'gunwale:agents';

export interface JoinTokenRequest {
  /** The only node that may use the token. Needed to join again under a name that is taken. */
  node?: string;
  serviceTraffic?: boolean;
  expirationSeconds?: number;
  /** Lifetime of each credential of the node. */
  credentialSeconds?: number;
}

export interface JoinToken {
  id: string;
  token: string;
  expiresAt: string;
  /** The deployment at its advertised address, if it has one that other machines can use. */
  advertisedUrl?: string;
  /** Settings of the cluster that weaken or break nodes. */
  warnings: string[];
}

export interface NodeInfo {
  name: string;
  /** Whether calls to webhooks, aggregated APIs and Services may go through it. */
  serviceTraffic: boolean;
  joinedAt: string;
  /** Absent if its credentials are revoked or have expired. */
  expiresAt?: string;
  /** Absent if the Tunnel object could not be asked. */
  tunnel?: TunnelStatus;
}

export interface NodeList {
  items: NodeInfo[];
}

/** The response to joining and renewing. */
export interface NodeCredential {
  token: string;
  issuedAt: string;
  expiresAt: string;
}

/** What an agent needs to serve its node. The certificates are for the agent's own key. */
export interface AgentSettings {
  /** Where the agent serves the API on its node. */
  address: string;
  port: number;
  /** Absent if the Service range is too small for the usual address. */
  clusterDNS?: string;
  /** The contents of `kube-root-ca.crt`. */
  rootCA: string;
  servingCertificate: string;
  /** Only for a node that is marked for Service traffic. */
  proxyCertificate?: string;
}
