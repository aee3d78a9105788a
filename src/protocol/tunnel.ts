/** What a node's agent, its Tunnel object and the Worker agree on. */

/** Routes of the agent, below a cluster's URL. */
export const AGENT_PATH = '/gunwale/v1/agent';
export const isAgentPath = (path: string): boolean => path.startsWith(`${AGENT_PATH}/`);

/** The subprotocol of the agent's WebSocket. */
export const TUNNEL_PROTOCOL = 'v1.tunnel.gunwale.dev';

/** Text messages. The runtime replies for a hibernating object, without waking it. */
export const PING = 'ping';
export const PONG = 'pong';
export const PING_INTERVAL_MS = 10_000;
/** Either end gives up a connection that was silent for this long. */
export const SILENCE_MS = 20_000;

/** The reason of a call that no agent has received, which may therefore go to another. */
export const NOT_CONNECTED = 'its agent is not connected';
/** Set on the object's response to such a call. */
export const NOT_CONNECTED_HEADER = 'x-tunnel-not-connected';
/** Set on the object's response to a call that failed in the tunnel; holds the percent-encoded reason. */
export const BROKEN_HEADER = 'x-tunnel-failure';

/** Which of its own certificates the agent presents. No private key travels through a tunnel. */
export type AgentIdentity = 'kubelet' | 'front-proxy';

/** A request of the egress protocol, for the agent to make. */
export interface CallHead {
  method: string;
  headers: [string, string][];
  hasBody: boolean;
  identity?: AgentIdentity;
  /** For a WebSocket: the agent opens a second connection with this secret once the peer has accepted. */
  ticket?: string;
}

export interface ResponseHead {
  status: number;
  headers: [string, string][];
}

export interface TunnelStatus {
  connected: boolean;
  connectedAt?: string;
  /** HTTP calls in progress. */
  calls: number;
}
