import type { Bindings } from '../../src/protocol/bindings.ts';
import type { LoopConnection } from './connection.ts';
import type { ControlLoopsObject } from './index.ts';
import { isolateTrials } from './trial-queue.ts';

type Handlers = Pick<ControlLoopsObject, 'fetch' | 'alarm'>;

/**
 * The Durable Object class for a process, given how it reaches its API and keyspace. The loops load on first use, since
 * every isolate evaluates this module at start-up.
 */
export function controlLoopsClass(
  connect: (env: Bindings, id: DurableObjectId) => LoopConnection | Promise<LoopConnection>,
): new (
  ctx: DurableObjectState,
  env: Bindings,
) => Handlers {
  return class ControlLoops {
    readonly #loops: Promise<Handlers>;

    constructor(ctx: DurableObjectState, env: Bindings) {
      this.#loops = import('./index.ts').then(
        async (module) => new module.ControlLoopsObject(ctx, await connect(env, ctx.id), isolateTrials, true),
      );
    }

    async fetch(request: Request): Promise<Response> {
      return (await this.#loops).fetch(request);
    }

    async alarm(): Promise<void> {
      await (await this.#loops).alarm();
    }
  };
}

/**
 * Entrypoint that a leader pokes: `http://loops/TENANTUID/poke` goes to that tenant's control loops. 404 for any other
 * path, 503 in a process that has no loops.
 */
export const LoopsGateway = {
  async fetch(request: Request, env: Bindings): Promise<Response> {
    const [, tenant, action] = new URL(request.url).pathname.split('/');
    if (tenant === undefined || tenant === '' || action !== 'poke') return new Response(null, { status: 404 });
    if (env.LOOPS === undefined) return new Response(null, { status: 503 });
    return env.LOOPS.get(env.LOOPS.idFromName(tenant)).fetch(request.url, { method: 'POST' });
  },
};
