import type { LoopMetrics } from '../../src/apiserver/metrics/loop-metrics.ts';
import type { Result } from '../../src/controllers/runtime/outcome.ts';
import type { QueueStats } from '../../src/protocol/services/stats.ts';

interface Item {
  loop: string;
  due: number;
}

/** Measures the work queue for the `workqueue_*` metrics. */
export class QueueMeter {
  readonly #now: () => number;
  readonly #startedAt = new WeakMap<Item, number>();

  constructor(now: () => number) {
    this.#now = now;
  }

  async run(item: Item, metrics: LoopMetrics | undefined, work: () => Promise<Result>): Promise<Result> {
    const started = this.#now();
    this.#startedAt.set(item, started);
    metrics?.started(item.loop, Math.max(0, started - item.due) / 1000);
    const result = await work().finally(() => this.#startedAt.delete(item));
    metrics?.finished(item.loop, (this.#now() - started) / 1000, result.failed || result.waits);
    return result;
  }

  /** `due` includes the items that are running. */
  stats(names: Iterable<string>, due: readonly Item[]): QueueStats[] {
    return Array.from(names, (name) => {
      const items = due.filter(({ loop }) => loop === name);
      const ages = items.flatMap((item) => this.#startedAt.get(item) ?? []).map((at) => (this.#now() - at) / 1000);
      const unfinishedSeconds = ages.reduce((sum, age) => sum + age, 0);
      return { name, depth: items.length - ages.length, unfinishedSeconds, longestSeconds: Math.max(0, ...ages) };
    });
  }
}
