/** Runs before the script of a Dynamic Worker. */
import { env, type WorkerEntrypoint } from 'cloudflare:workers';
import { freezeClock, tick } from './clock.ts';

freezeClock();

const bindings = env as unknown as { GATEWAY: Record<string, (...args: unknown[]) => Promise<unknown>> };
const gateway = bindings.GATEWAY;
bindings.GATEWAY = new Proxy(gateway, {
  get:
    (_, method: string) =>
    (...args: unknown[]) =>
      Promise.resolve(gateway[method]!(...args)).finally(tick),
});

/** The script's entry point, with a clock that advances when a request arrives. */
export function ticking(Entrypoint: typeof WorkerEntrypoint<unknown>): typeof WorkerEntrypoint<unknown> {
  return class extends Entrypoint {
    constructor(ctx: ExecutionContext, env: unknown) {
      tick();
      super(ctx, env);
    }
  };
}
