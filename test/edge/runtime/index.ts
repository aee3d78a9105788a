/** The wrapper that runs around the unmodified bundle in each of the rig's isolates. */

import { type Commands, noUsage } from '../model.ts';
import { freezeClock, tick } from './clock.ts';
import { gatewayClass } from './dynamic-workers.ts';
import { bindings, callPlatform, exportFor, isolate, type Version } from './isolate.ts';
import { liveMemory } from './memory.ts';
import { environmentOf, hostOf } from './stubs.ts';

export { ObjectHost } from './object-host.ts';

export const ClusterGateway = gatewayClass(environmentOf);

freezeClock();

export function addVersion(name: string, version: Version): void {
  isolate.versions.set(name, version);
}

let env: object | undefined;

export const worker: ExportedHandler = {
  async fetch(request, _, ctx) {
    tick();
    isolate.usage.workerRequests++;
    env ??= environmentOf({ ...bindings.SELF, isObject: false, depth: 1 });
    const handler = exportFor(bindings.SELF, 'default') as Required<ExportedHandler<object>>;
    try {
      return await handler.fetch(request, env, ctx);
    } finally {
      void endWaitUntil(request.cf?.edgeRequest as number, ctx);
    }
  },
};

/** A timer does not keep a request alive, so this gets past its loop only if the request still has work running. */
async function endWaitUntil(request: number, ctx: ExecutionContext): Promise<void> {
  for (let ms = isolate.rules.waitUntilMs; ms > 0; ms = await callPlatform('remainingMs', request))
    await scheduler.wait(ms);
  isolate.usage.cancelledRequests++;
  ctx.abort(new Error('The edge rig cancelled work that outlasted waitUntil.'));
}

const commands: Commands = {
  configure: (settings) => void Object.assign(isolate, settings),
  resetCounts: () => void Object.assign(isolate, { usage: noUsage(), trace: [] }),
  liveMemory,
  usage: () => isolate.usage,
  trace() {
    if (isolate.trace === undefined) throw new Error('The trace overflowed: call resetCounts() before measuring.');
    return isolate.trace;
  },
  startsOf: (name) => isolate.starts.get(name) ?? 0,
  // The call fails because the object aborts.
  restart: (object) => hostOf(object).restart().catch(tick),
  async call({ object, operation, body }) {
    return [...((await hostOf(object).invoke('call', [operation, Uint8Array.from(body)])) as Uint8Array)];
  },
};

/** Serves {@link Commands} on a socket of its own. */
export const control: ExportedHandler = {
  async fetch(request) {
    const command = commands[new URL(request.url).pathname.slice(1) as keyof Commands];
    try {
      return Response.json((await command(await request.json<never>())) ?? null);
    } catch (error) {
      return new Response(String(error), { status: 500 });
    }
  },
};
