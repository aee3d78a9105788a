/** What a node host and the server tell each other. */
import type { Release } from '../../machinery/api/releases.ts';

/** What a host's credential allows. */
export interface HostGrant {
  name: string;
  /** User names. A final `*` matches any text. */
  owners: string[];
  /** With the owner that each had, so that nobody else gets the host by taking the name. */
  clusters: { name: string; owner: string }[];
}

/** `deployment` is the uid of `system`, which stays the same at another address. */
export type HostInfo = HostGrant & { deployment: string };

/** The name of the host that a local server runs itself. No other host can have it. */
export const LOCAL_HOST = '(local)';

/** Names a user without `escalate` who asked for a cluster's nodes, which the local host therefore does not run. */
export const NODES_ASKED_BY_ANNOTATION = 'tenancy.gunwale.dev/nodes-asked-by';

export const hostUser = (name: string): string => `gunwale:node-host:${name}`;

export interface HostRequest {
  name: string;
  owners: string[];
  clusters: string[];
  expirationSeconds: number;
}

/** The host that runs a cluster's nodes and keeps their volumes. `id` tells apart two machines with one credential. */
export interface HostClaim {
  name: string;
  id: string;
}

export const NODE_STATES = ['Ready', 'Starting', 'Failed', 'HostStopped'] as const;
export type NodeState = (typeof NODE_STATES)[number];

/** The state of the nodes that a host runs for one cluster. */
export interface NodeReport {
  uid: string;
  nodes: number;
  version: string;
  /** A host of 0.4.0 sends none. */
  settingsDigest?: string | undefined;
  state: NodeState;
  message: string;
}

export interface HostSync {
  id: string;
  /** How many nodes the host runs at most. */
  capacity: number;
  reports: NodeReport[];
  /** The host takes no further cluster. */
  isStopping?: boolean | undefined;
}

/** The host keeps this cluster's volumes, and runs `nodes` nodes, which may be none. */
export interface Assignment {
  name: string;
  uid: string;
  version: Release;
  /** Of the cluster's settings that its kubelets get. Nodes restart when it changes. */
  settingsDigest?: string;
  nodes: number;
}

export interface HostPlan {
  /** Of `system`. Changes after it may need another plan. */
  revision: number;
  clusters: Assignment[];
}

export interface HostChanges {
  changed: boolean;
  revision: number;
}

export interface NodeTokenRequest {
  id: string;
  cluster: string;
  uid: string;
  /** Starts at 1. */
  node: number;
}

export interface NodeToken {
  token: string;
  /** Those that the cluster has set. A server of 0.4.0 sends none. */
  featureGates?: Record<string, boolean>;
}

/** For a change that removes a cluster's last node. */
export function nodesWarning(
  { metadata, spec }: { metadata: { name: string }; spec: { nodes?: number } },
  { nodes }: { nodes?: number },
): string | undefined {
  if (!spec.nodes || nodes !== 0) return undefined;
  return `this removes the nodes of cluster ${metadata.name}, and all data in their volumes.`;
}
