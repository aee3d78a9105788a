import type { Writable } from 'node:stream';

type Close = () => void;

/** The egress service's calls in progress, by cluster. */
export class OpenCalls {
  readonly #byTenant = new Map<string, Set<Close>>();

  /** The call lasts as long as its stream to the Worker. */
  add(tenant: string | undefined, toWorker: Writable, close: Close): void {
    if (tenant === undefined) return;
    const calls = this.#byTenant.get(tenant) ?? new Set();
    this.#byTenant.set(tenant, calls.add(close));
    toWorker.once('close', () => {
      calls.delete(close);
      if (calls.size === 0) this.#byTenant.delete(tenant);
    });
  }

  close(tenant: string): void {
    for (const close of this.#byTenant.get(tenant) ?? []) close();
  }
}
