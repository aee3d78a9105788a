/** A cache of a collection, kept current by a watch. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { KubeObject } from '../../machinery/api/object.ts';
import { backoffMs } from '../agent/backoff.ts';
import type { Client } from '../shared/client.ts';
import { say } from '../shared/output.ts';
import { WatchError, watchEvents } from '../shared/watch.ts';

const WATCH_SECONDS = 1_800;

type Selectors = Partial<Record<'labelSelector' | 'fieldSelector', string>>;

function trimmed(object: KubeObject): KubeObject {
  delete object.metadata.managedFields;
  return object;
}

export class Follower {
  /** By uid. Undefined until the first list has arrived. */
  #objects: Map<string, KubeObject> | undefined;

  get objects(): KubeObject[] | undefined {
    return this.#objects && [...this.#objects.values()];
  }

  /** `client` is called for each request, because the node's credential renews itself. */
  async run(client: () => Client, path: string, onChange: () => void, selectors: Selectors = {}): Promise<never> {
    const query = new URLSearchParams(selectors);
    for (let failures = 0; ;) {
      try {
        const list = await client().json<KubeObject & { items: KubeObject[] }>('GET', `${path}?${query}`);
        this.#objects = new Map(list.items.map((object) => [object.metadata.uid!, trimmed(object)]));
        onChange();
        const watch = `${path}?${query}&watch=true&timeoutSeconds=${WATCH_SECONDS}`;
        await this.#watch(client(), `${watch}&resourceVersion=${list.metadata.resourceVersion}`, onChange);
        failures = 0;
      } catch (error) {
        if (!(error instanceof WatchError) && failures++ === 0)
          say(`${path} cannot be watched: ${(error as Error).message}`);
      }
      await sleep(backoffMs(failures));
    }
  }

  async #watch(client: Client, path: string, onChange: () => void): Promise<void> {
    for await (const { type, object } of watchEvents<KubeObject>(
      client.withTimeout((WATCH_SECONDS + 30) * 1000),
      path,
    )) {
      if (type === 'DELETED') this.#objects!.delete(object.metadata.uid!);
      else this.#objects!.set(object.metadata.uid!, trimmed(object));
      onChange();
    }
  }
}

/** Returns a function that asks for a run of `work`. Runs do not overlap, and a failed one is repeated with backoff. */
export function serialized(what: string, work: () => Promise<void>): () => void {
  let [isRunning, isDue] = [false, false];
  const drain = async (): Promise<void> => {
    for (let failures = 0; isDue;) {
      isDue = false;
      try {
        await work();
        failures = 0;
      } catch (error) {
        say(`${what} failed: ${(error as Error).message}`);
        isDue = true;
        await sleep(backoffMs(failures++));
      }
    }
    isRunning = false;
  };
  return () => {
    isDue = true;
    if (isRunning) return;
    isRunning = true;
    void drain();
  };
}
