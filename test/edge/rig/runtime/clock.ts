/**
 * A clock that advances only at I/O. Local workerd lets it run during computation.
 * https://developers.cloudflare.com/workers/runtime-apis/performance/
 */
import { type AnyFunction, intercept } from './intercept.ts';
import { currentContext, realNow } from './io-context.ts';

let now = 0;

/** Called whenever I/O completes. */
export function tick(): void {
  advanceTo(realNow());
}

function advanceTo(time: number): void {
  if (time > now) now = Math.floor(time);
  currentContext()?.noteActivity();
}

function readClock(): number {
  currentContext()?.noteActivity();
  return now;
}

export function freezeClock(): void {
  Date.now = readClock;
  performance.now = readClock;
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
  intercept(WebSocket.prototype, 'addEventListener', (add, [type, listener, options]) =>
    add(type, asEvent(listener as AnyFunction), options),
  );
}

/** workerd calls a socket's listeners outside the asynchronous context that added them. */
function asEvent(listener: AnyFunction): AnyFunction {
  const context = currentContext();
  const ticking: AnyFunction = (event) => {
    tick();
    return listener(event);
  };
  return (event) => (context ? context.run(() => ticking(event)) : ticking(event));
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
