/** Simulated time and randomness for code that also awaits WebCrypto and imports. One event runs at a time. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { setImmediate as drain } from 'node:timers/promises';
import { lowerBound } from '../../../src/util/lower-bound.ts';
import { seededRandom } from '../../support/seeded-random.ts';

interface Event {
  time: number;
  task: Task;
  /** Undefined once it is cancelled. */
  run: (() => void) | undefined;
}

const context = new AsyncLocalStorage<Task>();
/** The latest first. */
let events: Event[] = [];
/** Work outside the simulation. It takes no simulated time, and ends in the order in which it began. */
const external: (() => Promise<void>)[] = [];
let time = 0;
let random = seededRandom(0);

export const now = (): number => time;
export const currentTask = (): Task => context.getStore() ?? HARNESS;

/** A request, a controller run or a Durable Object, with all the timers and calls that it starts. */
export class Task {
  readonly name: string;
  #stalls = 0;
  #stalledAt = 0;
  #isKilled = false;
  readonly #held: Event[] = [];

  constructor(name: string) {
    this.name = name;
  }

  run<T>(work: () => T): T {
    return context.run(this, work);
  }

  after(ms: number, run: () => void): Event {
    return enqueue({ time: time + Math.max(0, ms), task: this, run });
  }

  /** Holds its events back until the returned function is called. Its timeouts do not expire meanwhile. */
  stall(): () => void {
    if (this.#stalls++ === 0) this.#stalledAt = time;
    return () => {
      if (--this.#stalls > 0) return;
      for (const event of this.#held.splice(0))
        enqueue(Object.assign(event, { time: event.time + time - this.#stalledAt }));
    };
  }

  kill(): void {
    this.#isKilled = true;
  }

  /** Returns whether the event has run. */
  deliver(event: Event): boolean {
    if (event.run === undefined || this.#isKilled) return false;
    if (this.#stalls > 0) this.#held.push(event);
    else this.run(event.run);
    return this.#stalls === 0;
  }
}

export const HARNESS: Task = new Task('harness');

function enqueue(event: Event): Event {
  const index = lowerBound(events, (other) => other.time > event.time);
  events.splice(index, 0, event);
  return event;
}

export function cancel(event: Pick<Event, 'run'> | undefined): void {
  if (event) event.run = undefined;
}

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => currentTask().after(ms, resolve));

function inOrder<T>(work: Promise<T>): Promise<T> {
  const settled = Promise.allSettled([work]);
  return new Promise((resolve) => external.push(() => settled.then(() => resolve(work))));
}

/** Runs events until `work` ends, and drops those that are left. */
export async function simulate<T>(startAt: number, seed: number, work: () => Promise<T>): Promise<T> {
  [events, time, random] = [[], startAt, seededRandom(seed)];
  let isOver = false;
  const result = HARNESS.run(work);
  void Promise.allSettled([result]).then(() => (isOver = true));
  for (await drain(); !isOver || external.length > 0; await drain()) {
    if (external.length > 0) await external.shift()!();
    else runNextEvent();
  }
  return result;
}

function runNextEvent(): void {
  for (let event = events.pop(); event !== undefined; event = events.pop()) {
    time = event.time;
    const { task, run } = event;
    if (run !== undefined && task.deliver(event)) return;
  }
  throw new Error('everything waits, and no timer is set');
}

function startInterval(run: () => void, ms: number): Pick<Event, 'run'> {
  const interval: Pick<Event, 'run'> = { run };
  const tick = (): void => {
    if (interval.run === undefined) return;
    currentTask().after(ms, tick);
    run();
  };
  currentTask().after(ms, tick);
  return interval;
}

function randomValues<T extends ArrayBufferView>(view: T): T {
  const bytes = new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
  for (let i = 0; i < bytes.length; i++) bytes[i] = random() * 256;
  return view;
}

function randomUUID(): string {
  const hex = (count: number): string => Buffer.from(randomValues(new Uint8Array(count))).toString('hex');
  return [hex(4), hex(2), `4${hex(2).slice(1)}`, `8${hex(2).slice(1)}`, hex(6)].join('-');
}

/** Call it before the server's code is loaded. code.ts passes each dynamic import to the global `inOrder`. */
export function replaceGlobals(): void {
  Object.assign(globalThis, {
    setTimeout: (run: () => void, ms = 0) => currentTask().after(Math.ceil(ms), run),
    setInterval: startInterval,
    clearTimeout: cancel,
    clearInterval: cancel,
    scheduler: { wait: sleep },
    inOrder,
    Date: new Proxy(Date, {
      construct: (target, args, newTarget) => Reflect.construct(target, args.length > 0 ? args : [time], newTarget),
    }),
  });
  Date.now = now;
  Math.random = () => random();
  Object.assign(performance, { now });
  Object.assign(crypto, { getRandomValues: randomValues, randomUUID });
  const { subtle } = crypto;
  for (const name of Object.keys(Object.getPrototypeOf(subtle))) {
    const method = Reflect.get(subtle, name) as (...args: unknown[]) => Promise<unknown>;
    Reflect.set(subtle, name, (...args: unknown[]) => inOrder(method.apply(subtle, args)));
  }
}
