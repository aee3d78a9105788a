/**
 * A clock that advances only at I/O. Local workerd lets it run during computation.
 * https://developers.cloudflare.com/workers/runtime-apis/performance/
 */
type AnyFunction = (...args: unknown[]) => unknown;

const realNow = Date.now;
let now = 0;

/** Called whenever I/O completes. */
export function tick(): void {
  advanceTo(realNow());
}

function advanceTo(time: number): void {
  if (time > now) now = Math.floor(time);
}

export function freezeClock(): void {
  Date.now = () => now;
  performance.now = () => now;
  globalThis.Date = new Proxy(Date, {
    construct: (target, args, subclass) => Reflect.construct(target, args.length === 0 ? [now] : args, subclass),
  });
  hideLateness('setTimeout');
  hideLateness('setInterval');
  intercept(scheduler, 'wait', (wait, args) => {
    const due = now + Number(args[0]);
    return (wait(...args) as Promise<void>).then(() => advanceTo(due));
  });
  tickWhenSettled(globalThis, 'fetch');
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

/** A timer advances the clock to the time it was scheduled for, however late it fires. */
function hideLateness(timer: string): void {
  intercept(globalThis, timer, (original, [callback, ms = 0, ...rest]) => {
    let due = now + Number(ms);
    const ticking: AnyFunction = (...args) => {
      advanceTo(due);
      due = now + Number(ms);
      return (callback as AnyFunction)(...args);
    };
    return original(ticking, ms, ...rest);
  });
}

function intercept(owner: object, method: string, around: (original: AnyFunction, args: unknown[]) => unknown): void {
  const original: AnyFunction = Reflect.get(owner, method);
  Reflect.set(owner, method, function (this: unknown, ...args: unknown[]) {
    return around(original.bind(this), args);
  });
}
