/** Time as the controllers experience it. A tick needs a response from both, so a busy machine slows the clock. */
import { pause } from '../../e2e/api.ts';
import { pathOf, succeeded } from './mirror.ts';
import type { Side } from './site.ts';

export const TICK_MS = 500;
const STALL_MS = 180_000;
const PATH = pathOf('replicaset', 'default');

async function roundTrip({ name, api, mirror }: Side, minReadySeconds: number): Promise<void> {
  let generation: number | undefined;
  for (const deadline = Date.now() + STALL_MS; Date.now() < deadline; await pause(generation ? 20 : TICK_MS)) {
    if (mirror.failure !== undefined) throw mirror.failure;
    // It fails during an outage.
    generation ??= (await api.merge(`${PATH}/clock`, { spec: { minReadySeconds } }).catch(() => undefined))?.json
      ?.metadata?.generation;
    const clock = mirror.all('replicaset', 'default').find(({ metadata }) => metadata.name === 'clock');
    if (clock?.status.observedGeneration >= (generation ?? Infinity)) return;
  }
  throw new Error(`The controllers of ${name} have stopped.`);
}

export class Clock {
  /** When each finished tick began. */
  readonly #starts: number[] = [];
  #next: Promise<unknown> = Promise.resolve();

  async start(sides: readonly Side[]): Promise<void> {
    const labels = { app: 'clock' };
    const template = { metadata: { labels }, spec: { containers: [{ name: 'c', image: 'clock' }] } };
    const spec = { replicas: 0, selector: { matchLabels: labels }, template };
    for (const { api } of sides) await succeeded(api.post(PATH, { metadata: { name: 'clock' }, spec }));
    const tick = async (): Promise<void> => {
      const start = Date.now();
      await Promise.all([pause(TICK_MS), ...sides.map((side) => roundTrip(side, this.#starts.length + 1))]);
      this.#starts.push(start);
      this.#next = tick();
      // The failure reaches those who wait.
      this.#next.catch(() => {});
    };
    await tick();
  }

  /** Rejects if the controllers of a cluster no longer respond. */
  tick(): Promise<unknown> {
    return this.#next;
  }

  ticksSince(time: number): number {
    return this.#starts.length - 1 - this.#starts.findLastIndex((start) => start < time);
  }

  async wait(ticks: number): Promise<void> {
    for (const start = Date.now(); this.ticksSince(start) < ticks;) await this.tick();
  }

  /** Whether the condition comes true in time. */
  async within(ticks: number, condition: () => boolean): Promise<boolean> {
    for (const start = Date.now(); !condition() && this.ticksSince(start) < ticks;) await this.tick();
    return condition();
  }
}
