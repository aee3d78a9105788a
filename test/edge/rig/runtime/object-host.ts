import { DurableObject } from 'cloudflare:workers';
import { objectKey, type PassedSocket, type PlacedObject, SOCKET_HEADER } from '../model.ts';
import { tick } from './clock.ts';
import { holdWhileStreaming, isCoupled, trackHibernatingSockets } from './holds.ts';
import { intercept } from './intercept.ts';
import { IoContext, realNow } from './io-context.ts';
import { type Caller, charge, charging, exportFor, isolate, limitsOf, record, versionOf } from './isolate.ts';
import { countInvocationLog } from './logs.ts';
import { limitStorage } from './storage.ts';
import { DEPTH_HEADER, environmentOf, type HostCalls } from './stubs.ts';

type Methods = Record<string, (...args: unknown[]) => unknown>;
type ObjectClass = new (ctx: DurableObjectState, env: object) => Methods;

/** An object that holds nothing leaves memory after this long. */
const HIBERNATION_MS = 10_000;

/** Outlives an object's restart, as `env` does on Cloudflare while the isolate lives. */
const identities = new Map<string, { caller: Caller; env: object }>();
/** The latest instance of each object. */
const instances = new Map<string, { context: IoContext; version: string }>();
/** Objects whose next instance is started without a name. */
export const startsById = new Set<string>();

function identityOf(object: PlacedObject): { caller: Caller; env: object } {
  const key = objectKey(object);
  const version = (instances.has(key) ? undefined : isolate.deferred[key]) ?? versionOf(object);
  const caller: Caller = { name: object.name, region: object.region, isObject: true, depth: 1, version };
  const known = identities.get(key);
  const identity = known?.caller.version === version ? known : { caller, env: environmentOf(caller) };
  identities.set(key, identity);
  return identity;
}

export function chargeDurations(): void {
  for (const { context } of instances.values()) context.chargeDuration();
}

export function awakeObjects(): Record<string, string> {
  const awake = [...instances].filter(([, { context }]) => realNow() < context.idleSince + HIBERNATION_MS);
  return Object.fromEntries(awake.map(([key, { version }]) => [key, version]));
}

function contextOf(ctx: DurableObjectState, caller: Caller): IoContext {
  const context = new IoContext({
    name: caller.name,
    limits: () => limitsOf(caller),
    abort: (message) => ctx.abort(message),
    chargeCpu: charging('objectCpuMs', caller.name),
    chargeDuration: charging('activeMs', caller.name),
    onMessage() {
      charge('objectMessages', caller.name);
      context.topUp();
    },
  });
  intercept(ctx, 'abort', (abort, args) => {
    context.end();
    abort(...args);
  });
  return context;
}

/** Runs one of the bundle's Durable Objects, in the version assigned to it, on this object's storage. */
export class ObjectHost extends DurableObject<unknown> implements HostCalls {
  readonly #caller: Caller;
  readonly #context: IoContext;
  readonly #inner: Methods;

  constructor(ctx: DurableObjectState, hostEnv: unknown) {
    super(ctx, hostEnv);
    tick();
    const { id } = ctx;
    const object = JSON.parse(id.name!) as PlacedObject;
    const key = objectKey(object);
    // https://developers.cloudflare.com/durable-objects/api/id/#name
    const name = startsById.delete(key) ? undefined : object.name;
    const value = { name, jurisdiction: object.jurisdiction, toString: () => id.toString() };
    Object.defineProperty(ctx, 'id', { value });
    limitStorage(ctx.storage, object.name);
    trackHibernatingSockets(ctx);
    isolate.starts.set(object.name, (isolate.starts.get(object.name) ?? 0) + 1);
    const { caller, env } = identityOf(object);
    this.#caller = caller;
    this.#context = contextOf(ctx, caller);
    instances.get(key)?.context.end();
    instances.set(key, { context: this.#context, version: caller.version });
    if (isolate.rules.wakeMs > 0) void ctx.blockConcurrencyWhile(() => scheduler.wait(isolate.rules.wakeMs));
    this.#inner = this.#context.run(() => new (exportFor(caller, object.className) as ObjectClass)(ctx, env));
  }

  async invoke(method: string, args: unknown[], depth?: number): Promise<unknown> {
    tick();
    if (depth !== undefined) {
      // workerd attributes all of an object's outgoing calls to its newest incoming request.
      this.#caller.depth = depth;
      charge('objectRequests', this.#caller.name);
      countInvocationLog();
    }
    if (!(method in this.#inner)) throw new TypeError(`The RPC receiver does not implement the method "${method}".`);
    const context = this.#context;
    context.topUp();
    const release = context.hold();
    try {
      return await context.run(() => this.#inner[method]!(...args));
    } finally {
      release();
    }
  }

  /** https://developers.cloudflare.com/durable-objects/concepts/durable-object-lifecycle/ */
  async restart(): Promise<void> {
    this.ctx.abort('Durable Object reset by the edge rig.');
  }

  empty(): Promise<void> {
    return this.ctx.blockConcurrencyWhile(async () => {
      await Promise.all([this.ctx.storage.deleteAlarm(), this.ctx.storage.deleteAll()]);
      await this.ctx.storage.sync();
      await this.restart();
    });
  }

  override async fetch(request: Request): Promise<Response> {
    const response = (await this.invoke('fetch', [request], Number(request.headers.get(DEPTH_HEADER)))) as Response;
    const { webSocket } = response;
    holdWhileStreaming(response, this.#context);
    if (!webSocket) return response;
    const { name, region } = this.#caller;
    const headers = new Headers(response.headers);
    headers.set(
      SOCKET_HEADER,
      JSON.stringify({ name, region, isCoupled: isCoupled(webSocket) } satisfies PassedSocket),
    );
    return new Response(null, { status: 101, webSocket, headers });
  }

  override async alarm(info?: AlarmInvocationInfo): Promise<void> {
    tick();
    const { name } = this.#caller;
    record({ kind: 'alarm', from: name, to: name, operation: 'alarm', bytes: 0, depth: 1 });
    await this.invoke('alarm', [info], 1);
  }

  override webSocketMessage(...args: unknown[]): Promise<void> {
    charge('objectMessages', this.#caller.name);
    return this.#socketEvent('webSocketMessage', args);
  }

  override webSocketClose(...args: unknown[]): Promise<void> {
    return this.#socketEvent('webSocketClose', args);
  }

  override webSocketError(...args: unknown[]): Promise<void> {
    return this.#socketEvent('webSocketError', args);
  }

  async #socketEvent(handler: string, args: unknown[]): Promise<void> {
    countInvocationLog();
    if (handler in this.#inner) await this.invoke(handler, args);
  }
}
