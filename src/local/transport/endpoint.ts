/** Connections to a listener of workerd. */

import { Agent, type AgentOptions } from 'node:http';
import { connect, type Socket } from 'node:net';
import { connect as connectTls, type SecureContext } from 'node:tls';

export type Endpoint = { path: string } | { host: string; port: number; secureContext?: SecureContext };

export function dial(endpoint: Endpoint): Socket {
  if ('path' in endpoint) return connect(endpoint);
  const { host, port, secureContext } = endpoint;
  const tcp = connect({ host, port, noDelay: true });
  if (secureContext === undefined) return tcp;
  const tls = connectTls({ socket: tcp, secureContext, servername: 'localhost' });
  const destroy = tls.destroy.bind(tls);
  // workerd takes a FIN for a half-close, and would go on serving an abandoned watch.
  tls.destroy = (error) => {
    if (tcp.readyState === 'open' && !tls.destroyed && !tls.writableEnded) tcp.resetAndDestroy();
    return destroy(error);
  };
  return tls;
}

/** An HTTP agent that sends every request to the endpoint. */
export const agentFor = (endpoint: Endpoint, options?: AgentOptions): Agent =>
  Object.assign(new Agent(options), { createConnection: () => dial(endpoint) });
