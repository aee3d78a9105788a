import v8 from 'node:v8';
import { crc32 } from 'node:zlib';
import { seededRandom } from '../../support/seeded-random.ts';

/** Milliseconds since 1970 at which every simulation begins. */
const EPOCH = 1_700_000_000_000;

/** Somebody whose code runs: a client, or one life of a replica. What is scheduled for it dies with it. */
export class Actor {
  readonly name: string;
  /** Stands for the name in the digest of a run. */
  readonly mark: number;
  alive = true;
  /** Milliseconds by which its clock is ahead. */
  skew = 0;
  /** Until when (in simulated time) it stands still, as a process that gets no processor. */
  stalledUntil = 0;
  /** Events that wait for the end of that, in their order. */
  readonly held: Timer[] = [];
  /** Timers that run. */
  timers = 0;

  constructor(name: string) {
    this.name = name;
    this.mark = crc32(name);
  }
}

export interface Timer {
  actor: Actor | undefined;
  run: () => void;
  cancelled: boolean;
  time: number;
  order: number;
}

/** A broken promise of the system under test, or of its surroundings. */
export class Violation extends Error {}

/** Runs all promise jobs that are due. V8 offers it to programs under a flag only. */
const drainMicrotasks = (() => {
  v8.setFlagsFromString('--allow-natives-syntax');
  const drain = new Function('%PerformMicrotaskCheckpoint()') as () => void;
  drain();
  v8.setFlagsFromString('--no-allow-natives-syntax');
  return drain;
})();

/**
 * The one source of order, time and chance: a queue of events. Between two events all promise jobs run, so that the
 * whole run is a function of the seed.
 */
export class World {
  readonly random: () => number;
  /** Simulated milliseconds since the beginning. */
  now = 0;
  events = 0;
  /** Of the whole run so far: every event, with its time, whose it was and how much chance it took, and every message. */
  digest = 0;
  /** Whose code runs. */
  current: Actor | undefined;
  readonly #counts = new Map<string, { times: number }>();
  /** Called after each event with whose it was. */
  afterEvent: (actor: Actor | undefined) => void = () => undefined;
  /** Called with what the code under test reports as broken. */
  reported: (error: unknown) => void = (error) => this.fail(error);
  readonly story: string[] | undefined;
  #queue: Timer[] = [];
  /** Held events of actors that have gone on just now: they come before all others. */
  #late: Timer[] = [];
  #order = 0;
  #draws = 0;
  readonly #time = new Float64Array(1);
  readonly #timeBits = new Int32Array(this.#time.buffer);
  #failure: unknown;

  constructor(seed: number, tellStory: boolean) {
    const random = seededRandom(seed);
    this.random = () => {
      this.#draws++;
      return random();
    };
    for (let i = 0; i < 5; i++) this.random();
    this.story = tellStory ? [] : undefined;
  }

  /** The clock that the present actor sees. */
  clock(): number {
    return Math.floor(EPOCH + this.now + (this.current?.skew ?? 0));
  }

  /** Schedules an event; `actor` undefined: of the surroundings. */
  after(ms: number, actor: Actor | undefined, run: () => void): Timer {
    return this.at(this.now + Math.max(0, ms), actor, run);
  }

  /** As {@link after}, at a point in time: events of one point run in the order in which they were scheduled. */
  at(time: number, actor: Actor | undefined, run: () => void): Timer {
    const timer = { actor, run, cancelled: false, time, order: this.#order++ };
    push(this.#queue, timer);
    return timer;
  }

  /** Goes on as an actor's code: within the present event of the surroundings, of which this must be the last step. */
  as(actor: Actor | undefined, run: () => void): void {
    const busy = this.current !== undefined || (actor !== undefined && this.#stands(actor));
    if (busy) this.after(0, actor, run);
    else if (actor?.alive !== false) {
      this.current = actor;
      run();
    }
  }

  chance(probability: number): boolean {
    return this.random() < probability;
  }

  between(low: number, high: number): number {
    return low + this.random() * (high - low);
  }

  pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.random() * items.length)]!;
  }

  /** Takes something that happened into the digest: a number of 32 bits. */
  note(what: number): void {
    this.digest = Math.imul(this.digest ^ what, 0x01000193) ^ (this.digest >>> 15);
  }

  /** Counts something for the report. */
  count(what: string): void {
    const known = this.#counts.get(what);
    if (known === undefined) this.#counts.set(what, { times: 1 });
    else known.times++;
  }

  /** All that was counted. */
  get counts(): [what: string, times: number][] {
    return Array.from(this.#counts, ([what, { times }]) => [what, times]);
  }

  /** Adds a line to the story, if one is wanted. */
  tell(line: () => string): void {
    if (this.story === undefined) return;
    this.story.push(`${this.now.toFixed(2).padStart(10)} ${line()}`);
  }

  /** Ends the run: something that must hold does not. */
  fail(error: unknown): void {
    this.#failure ??= error;
    this.tell(() => `FAILURE ${String(error)}`);
  }

  /** Runs events until `done`, nothing is left, or the simulated time is over. Throws what failed. */
  run(done: () => boolean, until = Number.POSITIVE_INFINITY): void {
    while (this.#failure === undefined && !done()) {
      const late = this.#late.shift();
      const next = late ?? this.#queue[0];
      if (next === undefined || next.time > until) return;
      if (late === undefined) pop(this.#queue);
      this.#play(next);
    }
    if (this.#failure !== undefined) throw this.#failure;
  }

  #play(event: Timer): void {
    const { actor } = event;
    if (event.cancelled || actor?.alive === false) return;
    this.now = Math.max(this.now, event.time);
    if (actor !== undefined && this.#stands(actor)) {
      this.#hold(actor, event);
      return;
    }
    this.events++;
    this.#time[0] = this.now;
    this.note(this.#timeBits[0]! ^ this.#draws);
    this.note(this.#timeBits[1]! ^ (actor?.mark ?? 0));
    this.current = actor;
    try {
      event.run();
      drainMicrotasks();
    } catch (error) {
      this.reported(error);
    }
    const { current } = this;
    this.current = undefined;
    this.afterEvent(current);
  }

  #stands(actor: Actor): boolean {
    return actor.stalledUntil > this.now || actor.held.length > 0;
  }

  #hold(actor: Actor, event: Timer): void {
    actor.held.push(event);
    if (actor.held.length === 1) this.at(actor.stalledUntil, undefined, () => this.#goOn(actor));
  }

  /** Lets what was held happen, unless the actor stands still for longer by now. */
  #goOn(actor: Actor): void {
    if (actor.stalledUntil > this.now) this.at(actor.stalledUntil, undefined, () => this.#goOn(actor));
    else this.#late.push(...actor.held.splice(0));
  }
}

function before(a: Timer, b: Timer): boolean {
  return a.time < b.time || (a.time === b.time && a.order < b.order);
}

function push(heap: Timer[], item: Timer): void {
  let at = heap.length;
  heap.push(item);
  while (at > 0) {
    const parent = (at - 1) >> 1;
    if (!before(item, heap[parent]!)) break;
    heap[at] = heap[parent]!;
    at = parent;
  }
  heap[at] = item;
}

function pop(heap: Timer[]): void {
  const last = heap.pop()!;
  if (heap.length === 0) return;
  let at = 0;
  for (;;) {
    let child = 2 * at + 1;
    if (child >= heap.length) break;
    if (child + 1 < heap.length && before(heap[child + 1]!, heap[child]!)) child++;
    if (!before(heap[child]!, last)) break;
    heap[at] = heap[child]!;
    at = child;
  }
  heap[at] = last;
}
