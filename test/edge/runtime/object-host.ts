import { DurableObject } from 'cloudflare:workers';
import { objectKey, type PlacedObject } from '../model.ts';
import { tick } from './clock.ts';
import { type Caller, exportFor, isolate, record } from './isolate.ts';
import { limitStorage } from './storage.ts';
import { DEPTH_HEADER, environmentOf, type HostCalls } from './stubs.ts';

type Methods = Record<string, (...args: unknown[]) => unknown>;
type ObjectClass = new (ctx: DurableObjectState, env: object) => Methods;

/** Outlives an object's restart, as `env` does on Cloudflare while the isolate lives. */
const identities = new Map<string, { caller: Caller; env: object }>();

function identityOf(object: PlacedObject): { caller: Caller; env: object } {
  const caller: Caller = { name: object.name, region: object.region, isObject: true, depth: 1 };
  const identity = identities.get(objectKey(object)) ?? { caller, env: environmentOf(caller) };
  identities.set(objectKey(object), identity);
  return identity;
}

/** Runs one of the bundle's Durable Objects, in the version assigned to it, on this object's storage. */
export class ObjectHost extends DurableObject<unknown> implements HostCalls {
  readonly #caller: Caller;
  readonly #inner: Methods;

  constructor(ctx: DurableObjectState, hostEnv: unknown) {
    super(ctx, hostEnv);
    tick();
    const { id } = ctx;
    const object = JSON.parse(id.name!) as PlacedObject;
    const value = { name: object.name, jurisdiction: object.jurisdiction, toString: () => id.toString() };
    Object.defineProperty(ctx, 'id', { value });
    limitStorage(ctx.storage, object.name);
    isolate.starts.set(object.name, (isolate.starts.get(object.name) ?? 0) + 1);
    const { caller, env } = identityOf(object);
    this.#caller = caller;
    this.#inner = new (exportFor(object, object.className) as ObjectClass)(ctx, env);
  }

  async invoke(method: string, args: unknown[], depth?: number): Promise<unknown> {
    tick();
    if (depth !== undefined) {
      // workerd attributes all of an object's outgoing calls to its newest incoming request.
      this.#caller.depth = depth;
      isolate.usage.objectRequests++;
    }
    if (!(method in this.#inner)) throw new TypeError(`The RPC receiver does not implement the method "${method}".`);
    return this.#inner[method]!(...args);
  }

  /** https://developers.cloudflare.com/durable-objects/concepts/durable-object-lifecycle/ */
  async restart(): Promise<void> {
    this.ctx.abort('Durable Object reset by the edge rig.');
  }

  override fetch(request: Request): Promise<Response> {
    return this.invoke('fetch', [request], Number(request.headers.get(DEPTH_HEADER))) as Promise<Response>;
  }

  override async alarm(info?: AlarmInvocationInfo): Promise<void> {
    tick();
    const { name } = this.#caller;
    record({ kind: 'alarm', from: name, to: name, operation: 'alarm', bytes: 0, depth: 1 });
    await this.invoke('alarm', [info], 1);
  }

  override webSocketMessage(...args: unknown[]): Promise<void> {
    return this.#socketEvent('webSocketMessage', args);
  }

  override webSocketClose(...args: unknown[]): Promise<void> {
    return this.#socketEvent('webSocketClose', args);
  }

  override webSocketError(...args: unknown[]): Promise<void> {
    return this.#socketEvent('webSocketError', args);
  }

  async #socketEvent(handler: string, args: unknown[]): Promise<void> {
    if (handler in this.#inner) await this.invoke(handler, args);
  }
}
