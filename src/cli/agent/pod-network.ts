/**
 * Keeps the CNI configuration in line with the node's pod ranges. A Node's ranges never change once set, so it is
 * watched only until it has them, and again when the kubelet registers. Without a kubelet, the requests end.
 */

import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../shared/client.ts';
import { say } from '../shared/output.ts';
import { watchEvents } from '../shared/watch.ts';
import { backoffMs } from './backoff.ts';
import { CNI_CONFIG_FILE, removeCniConfig, writeCniConfig } from './cni-config.ts';

/** Longer than the five minutes between a kubelet's status reports, which prolong the wait. */
const WAIT_MS = 360_000;

/** Yields the Node's ranges at each change, and nothing while there is no Node. */
export type RangeWatch = (signal: AbortSignal) => AsyncIterable<string[]>;

export async function* watchRanges(client: Client, node: string, signal: AbortSignal): AsyncIterable<string[]> {
  const query = { watch: 'true', fieldSelector: `metadata.name=${node}`, timeoutSeconds: `${WAIT_MS / 1000}` };
  const path = `/api/v1/nodes?${new URLSearchParams(query)}`;
  const events = watchEvents<{ spec?: { podCIDRs?: string[] } }>(client.withTimeout(WAIT_MS + 30_000), path, signal);
  for await (const { type, object } of events) if (type !== 'DELETED') yield object.spec?.podCIDRs ?? [];
}

export class PodNetwork {
  readonly #node: string;
  readonly #dir: string;
  readonly #watch: RangeWatch;
  readonly #events = new EventTarget();
  #deadline = performance.now() + WAIT_MS;
  #registrations = 0;
  #hasRanges = false;
  #saidWaiting = false;

  constructor(node: string, dir: string, watch: RangeWatch) {
    this.#node = node;
    this.#dir = dir;
    this.#watch = watch;
  }

  /** Takes each request that the agent has forwarded. */
  observe(method: string, url: string): void {
    const [path] = url.split('?');
    if (method === 'POST' && path === '/api/v1/nodes') {
      this.#registrations++;
      this.#hasRanges = false;
    } else if (method !== 'PATCH' || path !== `/api/v1/nodes/${this.#node}/status`) return;
    this.#deadline = performance.now() + WAIT_MS;
    this.#events.dispatchEvent(new Event('kubelet'));
  }

  /** Rejects when the signal is aborted. */
  async keep(signal: AbortSignal): Promise<void> {
    if (!existsSync(join(this.#dir, CNI_CONFIG_FILE)))
      say(`The pod network waits for the kubelet to register node ${this.#node}, and for that node's pod range.`);
    for (let attempts = 0; ; attempts++) {
      while (this.#hasRanges || performance.now() >= this.#deadline) {
        await once(this.#events, 'kubelet', { signal });
        attempts = 0;
      }
      await this.#follow(signal).catch(({ message }: Error) => {
        signal.throwIfAborted();
        say(`The pod range of node ${this.#node} cannot be read: ${message}`);
      });
      if (!this.#hasRanges) await sleep(backoffMs(attempts), undefined, { signal });
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const registrations = this.#registrations;
    for await (const ranges of this.#watch(signal)) {
      this.#apply(ranges);
      if (ranges.length === 0) continue;
      // After a registration during the watch, these may be the ranges of the Node before it.
      this.#hasRanges = registrations === this.#registrations;
      return;
    }
  }

  /** Does not throw: the kubelet needs the agent even without a pod network. */
  #apply(ranges: string[]): void {
    if (ranges.length === 0 && !this.#saidWaiting)
      say(
        `Waiting for a pod range for node ${this.#node}. If this lasts, the cluster has no controllers (--workload-controllers), or they allocate no range (--allocate-node-cidrs, --cluster-cidr).`,
      );
    this.#saidWaiting = ranges.length === 0;
    try {
      // An earlier range may now be another node's.
      if (ranges.length === 0) removeCniConfig(this.#dir);
      else if (writeCniConfig(this.#dir, ranges))
        say(
          `Wrote ${join(this.#dir, CNI_CONFIG_FILE)} for ${ranges.join(' and ')}. It has no routes to the pods of other nodes.`,
        );
    } catch (error) {
      say(`Warning: the pod network is not written: ${(error as Error).message}. The next start tries again.`);
    }
  }
}
