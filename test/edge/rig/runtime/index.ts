/** The wrapper that runs around the unmodified bundle in each of the rig's isolates. */

import { type Commands, noUsage, objectKey, SOCKET_HEADER } from '../model.ts';
import { freezeClock, tick } from './clock.ts';
import { gatewayClass } from './dynamic-workers.ts';
import { trackHolds } from './holds.ts';
import { IoContext } from './io-context.ts';
import { bindings, type Caller, callPlatform, charging, exportFor, isolate, limitsOf, versionOf } from './isolate.ts';
import { countConsoleLogs, countInvocationLog } from './logs.ts';
import { liveMemory } from './memory.ts';
import { awakeObjects, chargeDurations, startsById } from './object-host.ts';
import { limitFetch } from './outbound.ts';
import { environmentOf, hostOf, objectSockets } from './stubs.ts';

export { ObjectHost } from './object-host.ts';

export const ClusterGateway = gatewayClass(environmentOf);

freezeClock();
trackHolds();
limitFetch();
countConsoleLogs();

export function addVersion(name: string, exports: Record<string, unknown>): void {
  isolate.versions.set(name, exports);
}

let running: { caller: Caller; env: object } | undefined;

export const worker: ExportedHandler = {
  async fetch(request, _, ctx) {
    tick();
    isolate.usage.workerRequests++;
    countInvocationLog();
    const version = versionOf(bindings.SELF);
    if (running?.caller.version !== version) {
      const caller: Caller = { ...bindings.SELF, isObject: false, depth: 1, version };
      running = { caller, env: environmentOf(caller) };
    }
    const { caller, env } = running;
    const handler = exportFor(caller, 'default') as Required<ExportedHandler<object>>;
    const context = new IoContext({
      name: caller.name,
      limits: () => limitsOf(caller),
      abort: (message) => ctx.abort(new Error(message)),
      chargeCpu: charging('workerCpuMs'),
    });
    try {
      return markPassedSocket(await context.run(() => handler.fetch(request, env, ctx)));
    } finally {
      endWaitUntil(request.cf?.edgeRequest as number, ctx, isolate.rules.waitUntilMs);
    }
  },
};

/** The proxy applies the rules to it: a script in between could not pass backpressure on. */
function markPassedSocket(response: Response): Response {
  const { webSocket } = response;
  if (!webSocket || !objectSockets.has(webSocket)) return response;
  const headers = new Headers(response.headers);
  headers.set(SOCKET_HEADER, JSON.stringify(objectSockets.get(webSocket)));
  return new Response(null, { status: 101, webSocket, headers });
}

/**
 * A timer does not keep a request alive, so it fires only if the request still has work running. An async loop over
 * `scheduler.wait` would hold far more memory for each open watch, which counts against the script.
 */
function endWaitUntil(request: number, ctx: ExecutionContext, ms: number): void {
  if (ms > 0) {
    setTimeout(async () => endWaitUntil(request, ctx, await callPlatform('remainingMs', request)), ms);
    return;
  }
  isolate.usage.cancelledRequests++;
  ctx.abort(new Error('The edge rig cancelled work that outlasted waitUntil.'));
}

const commands: Commands = {
  configure: (settings) => void Object.assign(isolate, settings),
  resetCounts() {
    chargeDurations();
    Object.assign(isolate, { usage: noUsage(), objectUsage: new Map(), trace: [] });
  },
  liveMemory,
  usage() {
    chargeDurations();
    return isolate.usage;
  },
  objectUsage() {
    chargeDurations();
    return Object.fromEntries(isolate.objectUsage);
  },
  trace() {
    if (isolate.trace === undefined) throw new Error('The trace overflowed: call resetCounts() before measuring.');
    return isolate.trace;
  },
  startsOf: (name) => isolate.starts.get(name) ?? 0,
  awake: awakeObjects,
  // The call fails because the object aborts.
  restart: (object) => hostOf(object).restart().catch(tick),
  empty: (object) => hostOf(object).empty().catch(tick),
  async startById(object) {
    await commands.restart(object);
    startsById.add(objectKey(object));
    const start = (isolate.starts.get(object.name) ?? 0) + 1;
    await hostOf(object).invoke('valueOf', []).catch(tick);
    return start;
  },
  async call({ object, operation, body }) {
    return [...((await hostOf(object).invoke('call', [operation, Uint8Array.from(body)])) as Uint8Array)];
  },
};

/** Serves {@link Commands} on a socket of its own. */
export const control: ExportedHandler = {
  async fetch(request) {
    tick();
    const command = commands[new URL(request.url).pathname.slice(1) as keyof Commands];
    try {
      return Response.json((await command(await request.json<never>())) ?? null);
    } catch (error) {
      return new Response(String(error), { status: 500 });
    }
  },
};
