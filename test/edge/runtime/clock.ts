/**
 * A clock that advances only at I/O. Local workerd lets it run during computation.
 * https://developers.cloudflare.com/workers/runtime-apis/performance/
 */
type AnyFunction = (...args: unknown[]) => unknown;

const realNow = Date.now;
let now = 0;

/** Called whenever I/O completes. */
export function tick(): void {
  now = Math.max(now, realNow());
}

export function freezeClock(): void {
  Date.now = () => now;
  performance.now = () => now;
  globalThis.Date = new Proxy(Date, {
    construct: (target, args, subclass) => Reflect.construct(target, args.length === 0 ? [now] : args, subclass),
  });
  tickBeforeCallback('setTimeout');
  tickBeforeCallback('setInterval');
  tickWhenSettled(globalThis, 'fetch');
  tickWhenSettled(scheduler, 'wait');
  tickWhenSettled(ReadableStreamDefaultReader.prototype, 'read');
  tickWhenSettled(ReadableStream.prototype, 'pipeTo');
  tickWhenSettled(WritableStreamDefaultWriter.prototype, 'write');
  for (const { prototype } of [Request, Response])
    for (const method of ['arrayBuffer', 'bytes', 'json', 'text']) tickWhenSettled(prototype, method);
  // Adding `tick` again has no effect, so it stays the first listener.
  intercept(WebSocket.prototype, 'addEventListener', (add, args) => {
    add(args[0], tick);
    add(...args);
  });
}

export function tickWhenSettled(owner: object, method: string): void {
  intercept(owner, method, (original, args) => (original(...args) as Promise<unknown>).finally(tick));
}

function tickBeforeCallback(timer: string): void {
  intercept(globalThis, timer, (original, [callback, ...rest]) => {
    const ticking: AnyFunction = (...args) => {
      tick();
      return (callback as AnyFunction)(...args);
    };
    return original(ticking, ...rest);
  });
}

function intercept(owner: object, method: string, around: (original: AnyFunction, args: unknown[]) => unknown): void {
  const original: AnyFunction = Reflect.get(owner, method);
  Reflect.set(owner, method, function (this: unknown, ...args: unknown[]) {
    return around(original.bind(this), args);
  });
}
