/**
 * Fair queuing of one priority level: flows are dealt hands of queues (shuffle sharding), and the queue whose head would
 * finish first in virtual time goes first (KEP-1040). Takes time as input; does no I/O.
 */
import { LRUCache } from 'lru-cache';

/** How the level queues, and how many seats its requests may take. */
export interface QueueSettings {
  queues: number;
  handSize: number;
  queueLengthLimit: number;
}

/** A request that waits or runs. */
export interface Ticket {
  /** Tells the flows of a level apart. */
  readonly flow: string;
  readonly seats: number;
  readonly arrived: number;
  /** ms when it began to run; undefined while it waits. */
  started: number | undefined;
  /** Index of its queue; -1 where the level has none. */
  queue: number;
}

interface Queue<T extends Ticket> {
  waiting: T[];
  executing: number;
  seatsInUse: number;
  /** Seats that its waiting requests will take. */
  seatsWaiting: number;
  /** Virtual time at which its next request would be dispatched, in seat-seconds. */
  nextDispatchR: number;
}

/** Guess of a request's duration in seconds until it is over (upstream's). */
export const ESTIMATED_SECONDS = 60;
/** Flows whose hands are remembered. */
const REMEMBERED = 1_000;

export class QueueSet<T extends Ticket> {
  readonly #queues: Queue<T>[];
  readonly #settings: QueueSettings;
  /** Bounded by size, because `max` preallocates. */
  readonly #hands = new LRUCache<string, readonly number[]>({ maxSize: REMEMBERED, sizeCalculation: () => 1 });
  #waiting = 0;
  /** Seats taken and waited for, and the queues that they belong to. */
  #demand = 0;
  #busy = 0;
  #virtual = 0;
  #virtualAt = 0;
  #robin = 0;

  constructor(settings: QueueSettings) {
    this.#settings = settings;
    this.#queues = Array.from({ length: settings.queues }, () => emptyQueue());
  }

  get queues(): readonly Readonly<Queue<T>>[] {
    return this.#queues;
  }

  /** How many requests wait. */
  get waiting(): number {
    return this.#waiting;
  }

  /** Puts a request into the emptiest queue of its flow's hand. False where that is full. */
  enqueue(ticket: T, now: number, seats: number): boolean {
    this.#advance(now, seats);
    const load = (i: number) => this.#queues[i]!.seatsInUse + this.#queues[i]!.seatsWaiting;
    const index = this.#hand(ticket.flow).reduce((best, i) => (load(i) < load(best) ? i : best));
    const queue = this.#queues[index]!;
    if (queue.waiting.length >= this.#settings.queueLengthLimit) return false;
    if (load(index) === 0) {
      queue.nextDispatchR = this.#virtual;
      this.#busy++;
    }
    ticket.queue = index;
    queue.waiting.push(ticket);
    queue.seatsWaiting += ticket.seats;
    this.#demand += ticket.seats;
    this.#waiting++;
    return true;
  }

  /** The next request to run, taken out of its queue, if `fits` has room for its seats. `seats`: the level's seats. */
  dispatch(now: number, seats: number, fits: (seats: number) => boolean): T | undefined {
    if (this.#waiting === 0) return undefined;
    this.#advance(now, seats);
    const index = this.#next();
    const queue = this.#queues[index]!;
    const head = queue.waiting[0]!;
    if (!fits(head.seats)) return undefined;
    queue.waiting.shift();
    this.#waiting--;
    this.#robin = index;
    queue.executing++;
    queue.seatsWaiting -= head.seats;
    queue.seatsInUse += head.seats;
    queue.nextDispatchR += ESTIMATED_SECONDS * head.seats;
    return head;
  }

  /** A request is over: its guessed duration gives way to the real one. */
  finish(ticket: T, now: number, seats: number): void {
    this.#advance(now, seats);
    const queue = this.#queues[ticket.queue];
    if (queue === undefined) return;
    queue.executing--;
    queue.seatsInUse -= ticket.seats;
    this.#left(queue, ticket);
    const took = (now - (ticket.started ?? now)) / 1000;
    queue.nextDispatchR -= (ESTIMATED_SECONDS - took) * ticket.seats;
  }

  /** Takes a waiting request out. */
  remove(ticket: T): boolean {
    const queue = this.#queues[ticket.queue];
    const at = queue?.waiting.indexOf(ticket) ?? -1;
    if (queue === undefined || at < 0) return false;
    queue.waiting.splice(at, 1);
    this.#waiting--;
    queue.seatsWaiting -= ticket.seats;
    this.#left(queue, ticket);
    return true;
  }

  #left(queue: Queue<T>, { seats }: T): void {
    this.#demand -= seats;
    if (queue.seatsInUse + queue.seatsWaiting === 0) this.#busy--;
  }

  #hand(flow: string): readonly number[] {
    const known = this.#hands.get(flow);
    if (known !== undefined) return known;
    const hand = deal(hashOf(flow), this.#queues.length, this.#settings.handSize);
    this.#hands.set(flow, hand);
    return hand;
  }

  /** The queue whose head goes first; some request waits. */
  #next(): number {
    let best = -1;
    let least = Number.POSITIVE_INFINITY;
    for (let i = 1; i <= this.#queues.length; i++) {
      const index = (this.#robin + i) % this.#queues.length;
      const { waiting, nextDispatchR } = this.#queues[index]!;
      if (waiting.length === 0) continue;
      const finish = nextDispatchR + ESTIMATED_SECONDS * waiting[0]!.seats;
      if (finish >= least) continue;
      best = index;
      least = finish;
    }
    return best;
  }

  /** Virtual time passes as fast as each busy queue is served: the seats in demand, shared by the busy queues. */
  #advance(now: number, seats: number): void {
    if (this.#busy > 0)
      this.#virtual += (((now - this.#virtualAt) / 1000) * Math.min(this.#demand, seats)) / this.#busy;
    this.#virtualAt = now;
  }
}

function emptyQueue<T extends Ticket>(): Queue<T> {
  return { waiting: [], executing: 0, seatsInUse: 0, seatsWaiting: 0, nextDispatchR: 0 };
}

/** 64 bits of a flow (FNV-1a), by which its queues are dealt. */
function hashOf(flow: string): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of new TextEncoder().encode(flow)) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash;
}

/** Deals a hand of different queues, as a card dealer would with the digits of the hash, an integer of 64 bits. */
export function deal(hash: bigint, deck: number, handSize: number): number[] {
  const hand: number[] = [];
  let rest = hash;
  for (let i = 0; i < Math.min(handSize, deck); i++) {
    const left = BigInt(deck - i);
    let card = Number(rest % left);
    rest /= left;
    for (const earlier of [...hand].sort((a, b) => a - b)) if (card >= earlier) card++;
    hand.push(card);
  }
  return hand;
}
