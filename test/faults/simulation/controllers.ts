import { GENERATION_KEY, ReplacedError } from '../../../src/protocol/services/loops-generation.ts';
import { generationOfName } from '../../../src/protocol/services/loops-object.ts';
import { proposeFenced } from '../../../src/protocol/storage/fence.ts';
import {
  NoSpaceError,
  OutcomeUnknownError,
  OverloadedError,
  PLAIN_META,
  UnavailableError,
} from '../../../src/protocol/storage/keyspace.ts';
import type { Truth } from '../../support/history/index.ts';
import type { Isolate } from './isolate.ts';
import { isRefusal } from './refusals.ts';
import { Violation, type World } from './world.ts';

const KEY = '/gunwale/simulated-controllers';

/** Stands for the ControlLoops objects. Each writes after a notification, however late, and even while it is cut off. */
export class Controllers {
  isolates: readonly Isolate[] = [];
  readonly #world: World;
  readonly #faults = new Map<number, 'silent' | 'refusing'>();
  #notified = 0;
  #writes = 0;
  #isResting = false;

  constructor(world: World) {
    this.#world = world;
  }

  async fetch(name: string, url: string): Promise<object> {
    const generation = generationOfName(name);
    const fault = this.#faults.get(generation);
    if (fault === 'silent') return new Promise(() => undefined);
    if (fault === 'refusing') throw new Error('not reached');
    if (url.endsWith('/ready')) return { status: 204 };
    this.#notified = generation;
    this.#writeAfter(generation, this.#world.between(0, this.#world.pick([50, 50, 30_000])));
    return { status: 202, ok: true, headers: { has: () => true } };
  }

  /** The leader no longer reaches the object that it notified last. */
  cutOff(): void {
    const [world, generation] = [this.#world, this.#notified];
    this.#faults.set(generation, world.pick(['silent', 'refusing'] as const));
    world.after(world.between(1_000, 60_000), undefined, () => this.#faults.delete(generation));
    for (let n = 0; n < 5; n++) this.#writeAfter(generation, world.between(0, 30_000));
  }

  rest(): void {
    this.#isResting = true;
    this.#faults.clear();
  }

  /** Generations rise, and none writes outside its time. */
  check({ steps }: Truth): void {
    let current = 0;
    for (const { key, value, revision } of steps) {
      if (key !== KEY && key !== GENERATION_KEY) continue;
      const { number } = JSON.parse(value) as { number: number };
      if (key === KEY ? number !== current : number <= current)
        throw new Violation(`generations: ${number} writes ${key} at ${revision}, during ${current}`);
      if (number > current) this.#world.count('controllers: replaced');
      current = number;
    }
  }

  #writeAfter(number: number, ms: number): void {
    const world = this.#world;
    const isolate = world.pick(this.isolates);
    const value = new TextEncoder().encode(JSON.stringify({ number, write: this.#writes++ }));
    const batch = { conditions: [], operations: [{ type: 'put' as const, key: KEY, value, meta: PLAIN_META }] };
    world.after(ms, isolate.actor(), () => {
      if (this.#isResting) return;
      proposeFenced({ generation: number }, isolate.open().records, batch).catch((error: unknown) => {
        if (error instanceof ReplacedError) world.count('controllers: fenced');
        else if (!isRefusal(error, [OverloadedError, UnavailableError, NoSpaceError, OutcomeUnknownError]))
          world.fail(error);
      });
    });
  }
}
