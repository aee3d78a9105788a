import type { Deployment } from '../../src/apiserver/tenants/tenant.ts';
import type { LoopConnection } from '../../src/controllers/runtime/connection.ts';
import type { Bindings } from '../../src/protocol/bindings.ts';
import { isStandIn } from '../../src/protocol/services/loops-object.ts';
import type { ControlLoopsObject } from './index.ts';
import type { OwnCluster } from './own-cluster.ts';
import { isolateTrials } from './trial-queue.ts';

type Handlers = Pick<ControlLoopsObject, 'fetch' | 'alarm'>;

/**
 * The Durable Object class for a process, given how it reaches its API and keyspace. The loops load on first use, since
 * every isolate evaluates this module at start-up.
 */
export function controlLoopsClass(
  connect: (env: Bindings, id: DurableObjectId) => LoopConnection | Promise<LoopConnection>,
  deploymentOf: (env: Bindings) => Promise<Deployment>,
): new (
  ctx: DurableObjectState,
  env: Bindings,
) => Handlers {
  return class ControlLoops {
    readonly #ctx: DurableObjectState;
    readonly #env: Bindings;
    #loops: Promise<Handlers> | undefined;
    #own: OwnCluster | undefined;

    constructor(ctx: DurableObjectState, env: Bindings) {
      this.#ctx = ctx;
      this.#env = env;
    }

    async fetch(request: Request): Promise<Response> {
      const { pathname, searchParams } = new URL(request.url);
      if (pathname === '/ready') return new Response(null, { status: 204 });
      if (pathname === '/standby') return this.#setStandby(Number(searchParams.get('delay')));
      if (pathname.endsWith('/reconcile'))
        return (await this.#ownCluster()).serve(await deploymentOf(this.#env), searchParams);
      return pathname === '/purge' ? this.#purge(request) : (await this.#started()).fetch(request);
    }

    /** Does not start the loops: their state may be unreadable, and the replicas are gone. */
    async #purge(request: Request): Promise<Response> {
      (await this.#ownCluster()).purge();
      const started = await this.#loops?.catch(() => undefined);
      if (started !== undefined) return started.fetch(request);
      await Promise.all([this.#ctx.storage.deleteAlarm(), this.#ctx.storage.deleteAll()]);
      return new Response(null, { status: 204 });
    }

    async #ownCluster(): Promise<OwnCluster> {
      const module = await import('./own-cluster.ts');
      this.#own ??= new module.OwnCluster(this.#ctx, isolateTrials);
      return this.#own;
    }

    async #setStandby(delayMs: number): Promise<Response> {
      const { storage } = this.#ctx;
      await (delayMs < Infinity ? storage.setAlarm(Date.now() + delayMs) : storage.deleteAlarm());
      return new Response(null, { status: 204 });
    }

    /** The platform repeats a standby's alarm that fails. */
    async alarm(): Promise<void> {
      const { id } = this.#ctx;
      if (isStandIn(id.name!)) await (await connect(this.#env, id)).succession.remindLeader();
      else await (await this.#started()).alarm();
    }

    /** After a failure, the next event starts them again. */
    #started(): Promise<Handlers> {
      this.#loops ??= this.#start().catch((error: unknown) => {
        this.#loops = undefined;
        throw error;
      });
      return this.#loops;
    }

    async #start(): Promise<Handlers> {
      const module = await import('./index.ts');
      const loops = new module.ControlLoopsObject(
        this.#ctx,
        await connect(this.#env, this.#ctx.id),
        isolateTrials,
        true,
      );
      // After a rebuild or a recovery, its generation can be in force again.
      loops.onReplaced = () => {
        this.#loops = undefined;
      };
      await loops.loaded();
      return loops;
    }
  };
}

/**
 * Entrypoint that a leader pokes: `http://loops/NAME/poke` and `/NAME/ready` go to the object of that name. 404 for any
 * other path, 503 in a process that has no loops.
 */
export const LoopsGateway = {
  async fetch(request: Request, env: Bindings): Promise<Response> {
    const { pathname, search } = new URL(request.url);
    const [, name, action] = pathname.split('/');
    if (!name || (action !== 'poke' && action !== 'ready')) return new Response(null, { status: 404 });
    if (env.LOOPS === undefined) return new Response(null, { status: 503 });
    return env.LOOPS.get(env.LOOPS.idFromName(name)).fetch(`http://loops/${action}${search}`, { method: 'POST' });
  },
};
