import { crc32 } from 'node:zlib';
import type { Actor, World } from './world.ts';

/** Chances of what may befall one message, set by the adversary. */
export interface Weather {
  loss: number;
  duplication: number;
  /** Chance of a long delay. */
  delay: number;
  /** Chance that one of the two ends dies while a chunk of state is asked for. */
  interruption: number;
  /** Milliseconds that a message takes at least, and on average on top. */
  base: number;
  spread: number;
}

/** An end of the network: a client, or a replica's object through all its lives. */
export interface Place {
  readonly name: string;
  /** Position of its newest request in a chain of invocations; 1 if absent. */
  depth?(): number;
  /** Whose code runs there now. */
  actor(): Actor | undefined;
  /** Runs once what the present code there wrote is durable. */
  gate(run: () => void): void;
}

/** A place that answers. */
export interface Server extends Place {
  /** Serves a call; `reply` may be called later, or never if the code there dies. */
  serve(operation: string, body: Uint8Array, reply: Reply, chain: Chain): void;
}

/** The header that the caller sent, and the callee's true position in the chain of invocations. */
export interface Chain {
  header: string | undefined;
  depth: number;
}

export interface Reply {
  answer(body: Uint8Array): void;
  refuse(error: Error): void;
}

/** The network between all: calls are not ordered, each way may be lost by itself. */
export class Network {
  readonly weather: Weather = { loss: 0, duplication: 0, delay: 0, interruption: 0, base: 0.2, spread: 0.5 };
  /** Directed links that carry nothing, `from>to`. */
  readonly cut = new Set<string>();
  /** Extra milliseconds that every message to a place takes. */
  readonly lag = new Map<string, number>();
  /** Half the round trip between two regions, and the region of each place. */
  regions: { oneWayMs: number; of(place: string): number } | undefined;
  readonly #world: World;
  #sent = 0;
  /** Number of the newest message that has arrived on each link. */
  readonly #newest = new Map<Place, Map<Place, number>>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Milliseconds that a message takes on a link now; undefined: it is lost. */
  transit(from: Place, to: Place): number | undefined {
    const world = this.#world;
    if (this.cut.size > 0 && this.cut.has(`${from.name}>${to.name}`)) {
      world.count('fault: message lost in a partition');
      return undefined;
    }
    const { loss, delay, base, spread } = this.weather;
    if (world.chance(loss)) {
      world.count('fault: message lost');
      return undefined;
    }
    const usual =
      base - spread * Math.log(1 - world.random()) + (this.lag.get(to.name) ?? 0) + this.#distance(from, to);
    if (!world.chance(delay)) return usual;
    world.count('fault: message delayed');
    return usual + world.between(50, 3_000);
  }

  #distance(from: Place, to: Place): number {
    const { regions } = this;
    return regions === undefined || regions.of(from.name) === regions.of(to.name) ? 0 : regions.oneWayMs;
  }

  /** Calls an operation of a server; rejects when the connection breaks. An answer may never come. */
  call(from: Place, to: Server, operation: string, body: Uint8Array, header?: string): Promise<Uint8Array> {
    const chain = chainFrom(from, header);
    const caller = from.actor();
    return new Promise((resolve, reject) => {
      let settled = false;
      const settle = (run: () => void) => {
        this.#world.as(caller, () => {
          if (!settled) run();
          settled = true;
        });
      };
      const reply: Reply = {
        answer: (answer) => {
          this.#world.note(crc32(answer));
          this.#back(
            from,
            to,
            () => settle(() => resolve(answer)),
            () => settle(() => reject(LOST())),
          );
        },
        refuse: (error) =>
          this.#back(
            from,
            to,
            () => settle(() => reject(error)),
            () => undefined,
          ),
      };
      const lost = () => settle(() => reject(LOST()));
      from.gate(() => {
        const copies = this.#world.chance(this.weather.duplication) ? 2 : 1;
        // The platform runs a call at most once, so a write arrives twice only where its sender has seen it fail. Otherwise
        // no refusal could be final: one copy's would say nothing about the other.
        const isBroken = copies === 2 && operation.startsWith('propose');
        if (isBroken) this.#maybeNotice(lost);
        this.#there(from, to, body, copies, () => to.serve(operation, body, isBroken ? UNHEARD : reply, chain), lost);
      });
    });
  }

  #there(from: Place, to: Server, body: Uint8Array, copies: number, serve: () => void, lost: () => void): void {
    const world = this.#world;
    world.note(crc32(body));
    if (copies === 2) world.count('fault: message duplicated');
    for (let copy = 0; copy < copies; copy++) {
      const ms = this.transit(from, to);
      const number = ++this.#sent;
      if (ms !== undefined) {
        world.after(ms, undefined, () => {
          this.#noteOrder(from, to, number);
          serve();
        });
      } else if (copies === 1) this.#maybeNotice(lost);
    }
  }

  #back(from: Place, to: Place, arrive: () => void, lost: () => void): void {
    const ms = this.transit(to, from);
    if (ms === undefined) this.#maybeNotice(lost);
    else this.#world.after(ms, undefined, arrive);
  }

  /** A lost message is sometimes noticed by a broken connection, and sometimes only by its timeout. */
  #maybeNotice(lost: () => void): void {
    if (this.#world.chance(0.5)) this.#world.after(this.#world.between(1, 500), undefined, lost);
  }

  #noteOrder(from: Place, to: Place, number: number): void {
    const newest = this.#newest.get(from) ?? new Map<Place, number>();
    if (number < (newest.get(to) ?? 0)) this.#world.count('fault: message overtaken');
    else newest.set(to, number);
    this.#newest.set(from, newest);
  }
}

export const chainFrom = (from: Place, header: string | undefined): Chain => ({
  header,
  depth: (from.depth?.() ?? 1) + 1,
});

const UNHEARD: Reply = { answer: () => undefined, refuse: () => undefined };
const LOST = () => new Error('connection lost');
