import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import type { Rig } from '../rig.ts';

export const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';

/** Creates ten ConfigMaps a second through all isolates, without waiting for responses. */
export class WriteLoad implements AsyncDisposable {
  /** Names whose creation was acknowledged. */
  readonly written: string[] = [];
  /** Status codes of the others; 0 where there was no response. */
  readonly failures: number[] = [];
  readonly #running: Promise<unknown>;
  #stopped = false;

  constructor(rig: Pick<Rig, 'fetch'>, prefix: string) {
    this.#running = this.#run(rig, prefix);
  }

  /** Waits for that many more acknowledgements. */
  async progress(count: number): Promise<void> {
    const target = this.written.length + count;
    await expect.poll(() => this.written.length).toBeGreaterThanOrEqual(target);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped = true;
    await this.#running;
  }

  async #run(rig: Pick<Rig, 'fetch'>, prefix: string): Promise<unknown> {
    const writes: Promise<unknown>[] = [];
    for (; !this.#stopped; await sleep(100))
      writes.push(this.#create(rig, `${prefix}-${writes.length}`).catch(() => this.failures.push(0)));
    return Promise.all(writes);
  }

  async #create(rig: Pick<Rig, 'fetch'>, name: string): Promise<void> {
    const response = await rig.fetch(CONFIG_MAPS, {
      method: 'POST',
      body: { metadata: { name, labels: { load: 'yes' } } },
    });
    await response.arrayBuffer();
    if (response.ok) this.written.push(name);
    else this.failures.push(response.status);
  }
}
