/** The agent's connections to the cluster. */
import type { ClientRequest, OutgoingHttpHeaders } from 'node:http';
import { Agent, request } from 'node:https';
import type { Duplex } from 'node:stream';
import { WebSocket } from 'ws';
import { AGENT_PATH, TUNNEL_PROTOCOL } from '../../protocol/services/tunnel.ts';
import { proxyOptions, trustOptions } from '../shared/client.ts';
import type { AgentState } from './state.ts';

/** Below the idle timeouts of Cloudflare and of a local server, and above the kubelet's lease interval. */
const IDLE_MS = 30_000;
const KEEP_ALIVE_MS = 15_000;
export const HANDSHAKE_MS = 15_000;

export const credentialHeaders = (token: string): Record<string, string> => ({
  authorization: `Bearer ${token}`,
  'user-agent': 'gunwale-agent',
});

export class Upstream {
  /** The cluster's path on its host: empty, or `/clusters/NAME`. */
  readonly prefix: string;
  readonly #url: URL;
  readonly #agent: Agent;
  /** These leave the pool. */
  readonly #upgraded = new Set<Duplex>();

  constructor({ server, authority, serverName }: AgentState) {
    this.#url = new URL(server);
    this.prefix = this.#url.pathname.replace(/\/$/, '');
    this.#agent = new Agent({
      keepAlive: true,
      keepAliveMsecs: KEEP_ALIVE_MS,
      ...trustOptions({ server, authority, serverName }),
      ...proxyOptions(server),
    });
    this.#agent.on('free', (socket) => socket.setTimeout(IDLE_MS));
  }

  /** `path` includes the prefix. Adds no credential. */
  request(method: string, path: string, headers: OutgoingHttpHeaders): ClientRequest {
    const outgoing = request(this.#url.origin, { method, path, headers, agent: this.#agent });
    if ('upgrade' in headers)
      outgoing.on('upgrade', (_, socket) =>
        this.#upgraded.add(socket.on('close', () => this.#upgraded.delete(socket))),
      );
    return outgoing.on('socket', (socket) => {
      // A watch may be silent for long, and must still notice a server that is gone.
      socket.setTimeout(0).setKeepAlive(true, KEEP_ALIVE_MS);
      if (!socket.connecting) return;
      const timer = setTimeout(() => socket.destroy(new Error('connecting timed out')), HANDSHAKE_MS);
      for (const event of ['secureConnect', 'close']) socket.once(event, () => clearTimeout(timer));
    });
  }

  dialTunnel(token: string, query = ''): WebSocket {
    return new WebSocket(`wss://${this.#url.host}${this.prefix}${AGENT_PATH}/tunnel${query}`, TUNNEL_PROTOCOL, {
      agent: this.#agent,
      headers: credentialHeaders(token),
      handshakeTimeout: HANDSHAKE_MS,
      perMessageDeflate: false,
      // Masking guards plain-text proxies against browsers' scripts; here it would take a third of the agent's time.
      generateMask: (mask) => mask.fill(0),
    });
  }

  /** Ends all requests and streams. After a partition their connections would hang, and clients would not watch again. */
  reset(): void {
    this.#agent.destroy();
    for (const socket of this.#upgraded) socket.destroy();
  }
}
