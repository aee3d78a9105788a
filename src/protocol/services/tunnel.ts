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

/** The agent sends it as text when the first WebSocket through a tunnel opens, when the last closes, and at intervals between. */
export interface SocketReport {
  isOpen: boolean;
  /** In both directions, since the previous report. */
  messages: number;
}

export const SOCKET_REPORT_MS = 30_000;

export const encodeSocketReport = ({ isOpen, messages }: SocketReport): string =>
  `${isOpen ? 'open' : 'closed'} ${messages}`;

/** Undefined for any other text. */
export function parseSocketReport(text: string): SocketReport | undefined {
  const [, state, messages] = /^(open|closed) (\d{1,16})$/.exec(text) ?? [];
  if (state === undefined) return undefined;
  return { isOpen: state === 'open', messages: Number(messages) };
}

/** The reason of a call that no agent has received, which may therefore go to another. */
export const NOT_CONNECTED = 'its agent is not connected';
/** Set on the object's response to such a call. */
export const NOT_CONNECTED_HEADER = 'x-tunnel-not-connected';
/** Set on the object's response to a call that failed in the tunnel; holds the percent-encoded reason. */
export const BROKEN_HEADER = 'x-tunnel-failure';

/** Which of its own certificates the agent presents. No private key travels through a tunnel. */
export type AgentIdentity = 'kubelet' | 'front-proxy';

/** Calls in progress on one tunnel. Each may hold a window of unread data. */
export const MAX_CALLS = 250;
/** Of an application tunnel. An Ingress gets at most half of what the others leave, so `MAX_CALLS` if it is alone. */
export const MAX_APPLICATION_CALLS: number = 2 * MAX_CALLS;
/** The reason of a call beyond these limits, which no agent has received. */
export const TOO_MANY_CALLS: string = `its tunnel has the maximum of ${MAX_CALLS} calls in progress`;

/** The agent's reason for rejecting an application's WebSocket. */
export const TOO_MANY_SOCKETS = 'its node has too many open WebSockets';
/** Begins the agent's reason if a pod has responded, but not in a way that can be passed on. */
export const INVALID_RESPONSE = 'invalid response: ';

/** A query parameter of the agent's routes: the connection belongs to its application tunnel. */
export const APPLICATIONS_PARAMETER = 'applications';

export const isIdempotent = (method: string): boolean => ['GET', 'HEAD', 'OPTIONS', 'PUT', 'DELETE'].includes(method);

/** One of the two calls that carry a request with a streamed body. */
export interface Upload {
  id: string;
  part: 'head' | 'body';
  /** With the head, if it is known. */
  length?: number | undefined;
}

export interface CallOptions {
  identity?: AgentIdentity | undefined;
  /**
   * Instead of a request: the agent connects its application tunnel, and responds with 204 or 503. The value changes when
   * the node gets other Tunnel objects.
   */
  opensApplications?: string;
  /** The request is a visitor's of an Ingress. */
  application?: true;
  /** `NAMESPACE/NAME` of that Ingress. */
  ingress?: string;
  /** The request has failed once, perhaps on an idle connection that the pod had closed. */
  isRepeat?: true;
  upload?: Upload | undefined;
  /** The object ends a response that has begun, and is still arriving this long after the call. */
  endsInMs?: number;
}

/** The holder and the group among which an application's call shares a node's limits. */
export const seatOf = ({ ingress = '' }: CallOptions): [string, string] => [ingress, ingress.split('/')[0]!];

/** Of the Tunnel object. `identity` stands apart, where the previous release reads it. */
export function callPath({ identity, ...options }: CallOptions): string {
  const others = Object.keys(options).length > 0 && { options: JSON.stringify(options) };
  return `call?${new URLSearchParams({ ...(identity && { identity }), ...others })}`;
}

export const callOptionsOf = (query: URLSearchParams): CallOptions => ({
  ...(JSON.parse(query.get('options') ?? '{}') as CallOptions),
  identity: (query.get('identity') ?? undefined) as AgentIdentity | undefined,
});

/** A request of the egress protocol, for the agent to make. */
export interface CallHead extends CallOptions {
  method: string;
  headers: [string, string][];
  hasBody: boolean;
  /** For a WebSocket: the agent opens a second connection with this secret once the peer has accepted. */
  ticket?: string;
  /** With a ticket: the object takes a {@link SocketReport}. That of an earlier release would close the tunnel. */
  takesReports?: true;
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
