/** Runs before the script of a Dynamic Worker. */
import { env, type WorkerEntrypoint } from 'cloudflare:workers';
import type { InvocationLimits } from '../model.ts';
import { freezeClock, tick } from './clock.ts';
import { intercept } from './intercept.ts';
import { IoContext, subrequest } from './io-context.ts';

freezeClock();

const bindings = env as unknown as { GATEWAY: Record<string, (...args: unknown[]) => Promise<unknown>> };
const gateway = bindings.GATEWAY;
bindings.GATEWAY = new Proxy(gateway, {
  get:
    (_, method: string) =>
    (...args: unknown[]) =>
      subrequest(async () => gateway[method]!(...args), { connects: false }).finally(tick),
});

type Entrypoint = WorkerEntrypoint<unknown, { edgeRig: { name: string; limits: InvocationLimits } }>;

/** The script's entry point, with limits and a clock that advances when a request arrives. */
export function ticking<T extends { prototype: Entrypoint }>(entrypoint: T): T {
  for (const method of Object.getOwnPropertyNames(entrypoint.prototype).filter((name) => name !== 'constructor'))
    intercept(entrypoint.prototype, method, (original, args, self) => {
      const { ctx } = self as unknown as { ctx: Entrypoint['ctx'] };
      const { name, limits } = ctx.props.edgeRig;
      tick();
      const context = new IoContext({ name, limits: () => limits, abort: (message) => ctx.abort(new Error(message)) });
      return context.run(() => original(...args));
    });
  return entrypoint;
}
