/** The `env` that the bundle sees: its variables, and Durable Object namespaces whose calls pass the rig's rules. */
import {
  type ObjectAddress,
  objectKey,
  type PassedSocket,
  type PlacedObject,
  SOCKET_HEADER,
  type TraceEvent,
} from '../model.ts';
import { loaderOf } from './dynamic-workers.ts';
import { subrequest } from './io-context.ts';
import { bindings, type Caller, callPlatform, isolate, record, totalSize } from './isolate.ts';
import { injectedError, travel } from './network.ts';
import { limitedBucket, limitedService } from './outbound.ts';
import { SocketLink } from './socket.ts';

export const DEPTH_HEADER = 'x-edge-depth';

/** The methods of the Durable Object that wraps each of the bundle's objects. */
export interface HostCalls {
  fetch(request: Request): Promise<Response>;
  /** Without a depth, the call is not counted. */
  invoke(method: string, args: unknown[], depth?: number): Promise<unknown>;
  restart(): Promise<void>;
  empty(): Promise<void>;
}

type Call = Pick<TraceEvent, 'kind' | 'operation' | 'bytes'>;
type StubOptions = { locationHint?: ObjectAddress['hint']; retry?: DurableObjectRetryOptions };

interface Stub {
  caller: Caller;
  address: ObjectAddress;
  retry: DurableObjectRetryOptions;
}

/** Cloudflare does not publish its backoff. This one uses most of the 10 s that it allows. */
const FIRST_RETRY_MS = 500;
/** Longer than any caller waits. */
const SILENCE_MS = 150_000;

const placed = new Map<string, PlacedObject>();
/** Where the sockets lead that calls to objects have returned. */
export const objectSockets = new WeakMap<WebSocket, PassedSocket>();

export function environmentOf(caller: Caller): object {
  const { VERSIONS, ASSETS, EGRESS, SNAPSHOTS } = bindings;
  const namespaces = Object.values(VERSIONS)
    .flatMap(({ durableObjects }) => Object.entries(durableObjects))
    .map(([binding, className]) => [binding, namespaceOf(caller, className)]);
  return {
    ...VERSIONS[caller.version]!.variables,
    ...Object.fromEntries(namespaces),
    ...(ASSETS && { ASSETS }),
    ...(EGRESS && { EGRESS: limitedService(EGRESS) }),
    ...(SNAPSHOTS && { SNAPSHOTS: limitedBucket(SNAPSHOTS) }),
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
      stubOf({
        caller,
        address: { className, name, jurisdiction, hint: options?.locationHint },
        retry: options?.retry ?? {},
      }),
  };
}

function stubOf(stub: Stub): object {
  return new Proxy(stub.address, {
    get(_, method) {
      if (typeof method !== 'string' || method === 'then') return undefined;
      if (method === 'fetch') return (input: RequestInfo, init?: RequestInit) => fetchObject(stub, input, init);
      return (...args: unknown[]) => callObject(stub, method, args);
    },
  });
}

function callObject(stub: Stub, method: string, args: unknown[]): Promise<unknown> {
  const operation = method === 'call' ? String(args[0]).split('?')[0]! : method;
  const copy = structuredClone(args);
  const call: Call = { kind: 'rpc', operation, bytes: totalSize(args) };
  return send(stub, call, (object, depth) => hostOf(object).invoke(method, copy, depth));
}

function fetchObject(stub: Stub, input: RequestInfo, init?: RequestInit): Promise<Response> {
  const isStream = (init?.body ?? (input instanceof Request && input.body)) instanceof ReadableStream;
  const request = new Request(input, init);
  const operation = new URL(request.url).pathname.split('/').at(-1)!;
  const call: Call = { kind: request.headers.has('upgrade') ? 'upgrade' : 'fetch', operation, bytes: 0 };
  const deliver = async (object: PlacedObject, depth: number): Promise<Response> => {
    request.headers.set(DEPTH_HEADER, String(depth));
    const response = await hostOf(object).fetch(request);
    const { webSocket, headers } = response;
    if (!webSocket) return response;
    new SocketLink(webSocket, stub.caller, object, operation).install();
    objectSockets.set(webSocket, JSON.parse(headers.get(SOCKET_HEADER)!));
    return response;
  };
  return send(isStream ? { ...stub, retry: { maxRetries: 0 } } : stub, call, deliver, request.signal);
}

type Deliver<T> = (object: PlacedObject, depth: number) => Promise<T>;

function send<T>(stub: Stub, call: Call, deliver: Deliver<T>, signal?: AbortSignal): Promise<T> {
  const connects = isolate.rules.objectCallsConnect;
  return subrequest(() => sendWithRetries(stub, call, deliver, signal), { connects, signal });
}

/** https://developers.cloudflare.com/durable-objects/best-practices/automatic-retries/ */
async function sendWithRetries<T>(
  { caller, address, retry }: Stub,
  call: Call,
  deliver: Deliver<T>,
  signal?: AbortSignal,
): Promise<T> {
  const { maxRetries = 4, timeoutMs = 10_000 } = retry;
  const [depth, deadline] = [caller.depth + 1, Date.now() + timeoutMs];
  const object = placed.get(objectKey(address)) ?? (await place(address, caller));
  for (let retries = 0; ; retries++) {
    const error = checkDepth(depth) ?? injectedError(caller, object, true);
    record({ ...call, from: caller.name, to: object.name, depth, ...(error && { error: error.message }) });
    await travel(caller, object);
    try {
      if (error === undefined) return await deliver(object, depth);
      // A real failure arrives as I/O, so a caller that retries at once does not block the isolate.
      await ('silent' in error ? scheduler.wait(SILENCE_MS, { signal }) : scheduler.wait(1));
    } finally {
      await travel(object, caller);
    }
    const delay = FIRST_RETRY_MS * 2 ** retries;
    if (!('retryable' in error) || retries >= maxRetries || Date.now() + delay > deadline) throw error;
    await scheduler.wait(delay);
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
