/** The Worker's client of Tunnel objects. */

import { serviceUnavailable } from '../../machinery/status/status.ts';
import type { Bindings } from '../../protocol/bindings.ts';
import { tenantObject } from '../../protocol/placement.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import type { TunnelStatus } from '../../protocol/tunnel.ts';
import { within } from '../../protocol/within.ts';
import type { NodeAgent } from '../policy/node-agents.ts';

const TIMEOUT_MS = 5_000;

/** The runtime queues calls beyond six, and a queued one must not run out of time. */
const BATCH = 24;

export async function inBatches<T>(agents: readonly NodeAgent[], call: (agent: NodeAgent) => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  for (let at = 0; at < agents.length; at += BATCH)
    results.push(...(await Promise.all(agents.slice(at, at + BATCH).map(call))));
  return results;
}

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
    const responses = await inBatches(
      agents,
      async (agent) => (await Promise.all([close(agent), agent.replaced && close({ ...agent, ...agent.replaced })]))[0],
    );
    return agents.filter((_, i) => responses[i] === undefined).map(({ name }) => name);
  }

  #attempt<T>(what: string, call: () => Promise<T>): Promise<T | undefined> {
    return within(TIMEOUT_MS, call()).catch((error: unknown) => void logPlatformError(what, error));
  }
}
