/** The `env` that the bundle sees: its variables, and Durable Object namespaces whose calls pass the rig's rules. */
import { type ObjectAddress, objectKey, type PlacedObject, type TraceEvent } from '../model.ts';
import { tick } from './clock.ts';
import { loaderOf } from './dynamic-workers.ts';
import { bindings, type Caller, callPlatform, isolate, record, totalSize } from './isolate.ts';
import { injectedError, travel } from './network.ts';
import { SocketLink } from './socket.ts';

export const DEPTH_HEADER = 'x-edge-depth';

/** The methods of the Durable Object that wraps each of the bundle's objects. */
export interface HostCalls {
  fetch(request: Request): Promise<Response>;
  /** Without a depth, the call is not counted. */
  invoke(method: string, args: unknown[], depth?: number): Promise<unknown>;
  restart(): Promise<void>;
}

type Call = Pick<TraceEvent, 'kind' | 'operation' | 'bytes'>;
type StubOptions = { locationHint?: ObjectAddress['hint'] };

const placed = new Map<string, PlacedObject>();

export function environmentOf(caller: Caller): object {
  const { VARIABLES, EGRESS, SNAPSHOTS } = bindings;
  const namespaces = [...isolate.versions.values()]
    .flatMap(({ durableObjects }) => Object.entries(durableObjects))
    .map(([binding, className]) => [binding, namespaceOf(caller, className)]);
  const fetch: Fetcher['fetch'] = (input, init) => EGRESS!.fetch(input, init).finally(tick);
  return {
    ...VARIABLES,
    ...Object.fromEntries(namespaces),
    ...(EGRESS && { EGRESS: { fetch } }),
    ...(SNAPSHOTS && { SNAPSHOTS }),
    ...(bindings.LOADER !== undefined && { CLUSTER_LOADER: loaderOf(caller) }),
  };
}

/** The host's name carries the whole placement, so that an object woken by an alarm knows it too. */
export function hostOf(object: PlacedObject): HostCalls {
  const namespace = bindings[object.isolate] as DurableObjectNamespace;
  return namespace.getByName(JSON.stringify(object)) as unknown as HostCalls;
}

function namespaceOf(caller: Caller, className: string, jurisdiction?: string): object {
  return {
    jurisdiction: (name: string) => namespaceOf(caller, className, name),
    getByName: (name: string, options?: StubOptions) =>
      stubOf(caller, { className, name, jurisdiction, hint: options?.locationHint }),
  };
}

function stubOf(caller: Caller, address: ObjectAddress): object {
  return new Proxy(address, {
    get(_, method) {
      if (typeof method !== 'string' || method === 'then') return undefined;
      if (method === 'fetch')
        return (input: RequestInfo, init?: RequestInit) => fetchObject(caller, address, new Request(input, init));
      return (...args: unknown[]) => callObject(caller, address, method, args);
    },
  });
}

function callObject(caller: Caller, address: ObjectAddress, method: string, args: unknown[]): Promise<unknown> {
  const operation = method === 'call' ? String(args[0]).split('?')[0]! : method;
  const copy = structuredClone(args);
  const call: Call = { kind: 'rpc', operation, bytes: totalSize(args) };
  return send(caller, address, call, (object, depth) => hostOf(object).invoke(method, copy, depth));
}

function fetchObject(caller: Caller, address: ObjectAddress, request: Request): Promise<Response> {
  const operation = new URL(request.url).pathname.split('/').at(-1)!;
  const call: Call = { kind: request.headers.has('upgrade') ? 'upgrade' : 'fetch', operation, bytes: 0 };
  return send(caller, address, call, async (object, depth) => {
    request.headers.set(DEPTH_HEADER, String(depth));
    const response = await hostOf(object).fetch(request);
    if (response.webSocket) new SocketLink(response.webSocket, caller, object, operation).install();
    return response;
  });
}

async function send<T>(
  caller: Caller,
  address: ObjectAddress,
  call: Call,
  deliver: (object: PlacedObject, depth: number) => Promise<T>,
): Promise<T> {
  const depth = caller.depth + 1;
  const object = placed.get(objectKey(address)) ?? (await place(address, caller));
  const error = checkDepth(depth) ?? injectedError(caller, object);
  record({ ...call, from: caller.name, to: object.name, depth, ...(error && { error: error.message }) });
  await travel(caller, object);
  try {
    if (error === undefined) return await deliver(object, depth);
    // A real failure arrives as I/O, so a caller that retries at once does not block the isolate.
    await scheduler.wait(1);
    throw error;
  } finally {
    await travel(object, caller);
  }
}

async function place(address: ObjectAddress, caller: Caller): Promise<PlacedObject> {
  const object = await callPlatform('place', { address, caller });
  placed.set(objectKey(address), object);
  return object;
}

function checkDepth(depth: number): Error | undefined {
  const { usage, rules } = isolate;
  usage.maxDepth = Math.max(usage.maxDepth, depth);
  if (depth <= rules.maxDepth) return undefined;
  usage.refusedCalls++;
  return new Error('Subrequest depth limit exceeded.');
}
