/** The Worker's client of Tunnel objects. */

import { serviceUnavailable } from '../../machinery/status/status.ts';
import type { Bindings } from '../../protocol/bindings.ts';
import { tenantObject } from '../../protocol/groups/placement.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import {
  BROKEN_HEADER,
  callPath,
  NOT_CONNECTED,
  NOT_CONNECTED_HEADER,
  type TunnelStatus,
} from '../../protocol/services/tunnel.ts';
import { within } from '../../protocol/within.ts';
import type { NodeAgent } from '../policy/node-agents.ts';

const TIMEOUT_MS = 5_000;

export const AGENT_TOO_OLD = 'its agent is too old to serve Ingresses';

/** The runtime queues calls beyond six, and a queued one must not run out of time. */
const BATCH = 12;

export async function inBatches<T>(agents: readonly NodeAgent[], call: (agent: NodeAgent) => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  for (let at = 0; at < agents.length; at += BATCH)
    results.push(...(await Promise.all(agents.slice(at, at + BATCH).map(call))));
  return results;
}

/** Why a call did not reach the agent, or broke off. */
export function tunnelFailure({ headers }: Response): string | undefined {
  if (headers.has(NOT_CONNECTED_HEADER)) return NOT_CONNECTED;
  const failure = headers.get(BROKEN_HEADER);
  return failure === null ? undefined : decodeURIComponent(failure);
}

/** Ingress traffic has an object and a connection of its own, so that it cannot hold up logs, exec or webhooks. */
export const applicationTunnelOf = (agent: NodeAgent): NodeAgent => ({
  ...agent,
  tunnel: `${agent.tunnel}-applications`,
});

/** One tenant's tunnels. */
export class Tunnels {
  readonly #env: Bindings;
  readonly #tenant: string;

  constructor(env: Bindings, tenant: string) {
    this.#env = env;
    this.#tenant = tenant;
  }

  /** Throws 503 without the binding. */
  fetch({ tunnel }: NodeAgent, path: string, init?: RequestInit): Promise<Response> {
    const { TUNNEL } = this.#env;
    if (TUNNEL === undefined)
      throw serviceUnavailable('This Worker has no TUNNEL binding: deploy it with the current wrangler.toml.');
    // Without a location, the object is created beside its first caller, the agent.
    const stub = tenantObject(this.#env, TUNNEL, this.#tenant, `${this.#tenant}/tunnel/${tunnel}`, null);
    return stub.fetch(`http://tunnel/${path}`, init);
  }

  /** Has the agent connect its application tunnel. Returns why it has not. */
  async openForApplications(agent: NodeAgent, signal?: AbortSignal): Promise<string | undefined> {
    const response = await this.fetch(agent, callPath({ opensApplications: agent.tunnel }), { signal });
    await response.body?.cancel();
    if (response.status === 204) return undefined;
    // An older agent takes it for a call without a target.
    const refusal = response.status === 502 ? AGENT_TOO_OLD : NOT_CONNECTED;
    return tunnelFailure(response) ?? refusal;
  }

  /** Undefined if the object cannot be reached. */
  status(agent: NodeAgent): Promise<TunnelStatus | undefined> {
    return this.#attempt('reading the status of a tunnel', async () => (await this.fetch(agent, 'status')).json());
  }

  /**
   * Ends the streams in progress, and returns the nodes whose tunnel could not be reached. New calls do not depend on it,
   * because the Worker checks the credential for each. `reason` is shown by the agent.
   */
  async disconnect(agents: readonly NodeAgent[], reason?: string): Promise<string[]> {
    const path = `disconnect?${new URLSearchParams(reason && { reason })}`;
    const close = (one: NodeAgent): Promise<Response | undefined> =>
      this.#attempt('closing a tunnel', async () => this.fetch(one, path, { method: 'POST' }));
    const closeBoth = async (one: NodeAgent): Promise<boolean> =>
      (await Promise.all([close(one), close(applicationTunnelOf(one))])).every(Boolean);
    const closed = await inBatches(
      agents,
      async (one) => (await Promise.all([closeBoth(one), one.replaced && closeBoth({ ...one, ...one.replaced })]))[0],
    );
    return agents.filter((_, i) => !closed[i]).map(({ name }) => name);
  }

  #attempt<T>(what: string, call: () => Promise<T>): Promise<T | undefined> {
    return within(TIMEOUT_MS, call()).catch((error: unknown) => void logPlatformError(what, error));
  }
}
