/** Connections to a listener of workerd. */

import { Agent, type AgentOptions } from 'node:http';
import { connect, type Socket } from 'node:net';
import { connect as connectTls, type SecureContext } from 'node:tls';

export type Endpoint = { path: string } | { host: string; port: number; secureContext?: SecureContext };

export function dial(endpoint: Endpoint): Socket {
  if ('path' in endpoint) return connect(endpoint);
  return (
    endpoint.secureContext ? connectTls({ ...endpoint, servername: 'localhost' }) : connect(endpoint)
  ).setNoDelay();
}

/** An HTTP agent that sends every request to the endpoint. */
export const agentFor = (endpoint: Endpoint, options?: AgentOptions): Agent =>
  Object.assign(new Agent(options), { createConnection: () => dial(endpoint) });
