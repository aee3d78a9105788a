/** Finds the timers, sockets and streams that keep an object from hibernating, and the messages that it is billed for. */
import { type AnyFunction, intercept } from './intercept.ts';
import { currentContext, type IoContext } from './io-context.ts';

const timers = new Map<unknown, () => void>();
const peers = new WeakMap<WebSocket, WebSocket>();
const accepted = new WeakSet<WebSocket>();
const releases = new WeakMap<WebSocket, () => void>();
const streamEnds = new WeakMap<ReadableStream, Promise<void>>();

function currentObject(): IoContext | undefined {
  const context = currentContext();
  return context?.host.chargeDuration && context;
}

export function trackHolds(): void {
  trackTimers();
  trackSockets();
  trackStreams();
}

function trackTimers(): void {
  const release = (id: unknown): void => {
    timers.get(id)?.();
    timers.delete(id);
  };
  for (const name of ['setTimeout', 'setInterval'])
    intercept(globalThis, name, (set, [callback, ...rest]) => {
      const context = currentObject();
      if (context === undefined) return set(callback, ...rest);
      const once: AnyFunction = (...args) => {
        release(id);
        return (callback as AnyFunction)(...args);
      };
      const id = set(name === 'setTimeout' ? once : callback, ...rest);
      timers.set(id, context.hold());
      return id;
    });
  for (const name of ['clearTimeout', 'clearInterval'])
    intercept(globalThis, name, (clear, [id]) => {
      release(id);
      clear(id);
    });
  intercept(scheduler, 'wait', (wait, args) => {
    const waiting = wait(...args) as Promise<void>;
    return currentObject()?.holdUntil(waiting) ?? waiting;
  });
  intercept(AbortSignal, 'timeout', (timeout, args) => {
    const [signal, context] = [timeout(...args) as AbortSignal, currentObject()];
    if (context !== undefined) signal.addEventListener('abort', context.hold());
    return signal;
  });
}

function trackSockets(): void {
  const pair = new Proxy(WebSocketPair, {
    construct(Pair) {
      const ends = new Pair();
      peers.set(ends[0], ends[1]).set(ends[1], ends[0]);
      return ends;
    },
  });
  Reflect.set(globalThis, 'WebSocketPair', pair);
  const listen = WebSocket.prototype.addEventListener;
  intercept(WebSocket.prototype, 'accept', (accept, args, socket) => {
    accept(...args);
    accepted.add(socket);
    const context = currentObject();
    if (context === undefined) return;
    const release = context.hold();
    releases.set(socket, release);
    listen.call(socket, 'message', () => context.host.onMessage?.());
    for (const type of ['close', 'error'] as const) listen.call(socket, type, release);
  });
  // A peer that never confirms the close must not be billed for ever.
  intercept(WebSocket.prototype, 'close', (close, args, socket) => {
    releases.get(socket)?.();
    close(...args);
  });
}

export function trackHibernatingSockets(ctx: DurableObjectState): void {
  intercept(ctx, 'acceptWebSocket', (accept, args) => {
    accept(...args);
    accepted.add(args[0] as WebSocket);
  });
}

/** Whether no script handles the other end, so that the runtime copies its messages to another connection. */
export const isCoupled = (socket: WebSocket): boolean => peers.has(socket) && !accepted.has(peers.get(socket)!);

/** Only observes: piping a body would change its length, its encoding and when its cancellation arrives. */
function trackStreams(): void {
  const tracked = new Proxy(ReadableStream, {
    construct(Stream, [source, strategy]: [UnderlyingSource | undefined, QueuingStrategy | undefined], subclass) {
      if (source === undefined || currentObject() === undefined)
        return Reflect.construct(Stream, [source, strategy], subclass);
      const { promise, resolve } = Promise.withResolvers<void>();
      const observed: UnderlyingSource = {
        type: source.type,
        expectedLength: source.expectedLength,
        pull: source.pull?.bind(source),
        start(controller) {
          for (const method of ['close', 'error'])
            intercept(controller, method, (end, args) => {
              resolve();
              end(...args);
            });
          return source.start?.(controller);
        },
        cancel(reason) {
          resolve();
          return source.cancel?.(reason);
        },
      };
      const stream = Reflect.construct(Stream, [observed, strategy], subclass) as ReadableStream;
      streamEnds.set(stream, promise);
      return stream;
    },
  });
  intercept(ReadableStream.prototype, 'pipeThrough', (pipe, args, stream) => {
    const piped = pipe(...args) as ReadableStream;
    if (streamEnds.has(stream)) streamEnds.set(piped, streamEnds.get(stream)!);
    return piped;
  });
  Reflect.set(globalThis, 'ReadableStream', tracked);
}

/** A response that is still being produced keeps its object in memory. */
export function holdWhileStreaming({ body }: Response, context: IoContext): void {
  const end = body && streamEnds.get(body);
  if (end) void context.holdUntil(end);
}
