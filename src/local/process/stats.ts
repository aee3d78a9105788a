/** Measures the local processes for `/metrics`. A Worker cannot see its own memory or CPU time. */

import type { RequestListener } from 'node:http';
import type { ProcessStats } from '../../protocol/services/process-stats.ts';
import { processInfo } from '../platform/process-info.ts';

/** Sums over the launcher and its children. CPU time does not fall when a child restarts. */
export class ProcessMeter {
  children: readonly number[] = [];
  readonly #measure: (pid: number) => Promise<ProcessStats>;
  readonly #counted = new Map<number, number>();
  #cpuSeconds = 0;

  constructor(measure: (pid: number) => Promise<ProcessStats> = processInfo.stats) {
    this.#measure = measure;
  }

  async read(): Promise<ProcessStats> {
    for (const pid of this.#counted.keys())
      if (pid !== process.pid && !this.children.includes(pid)) this.#counted.delete(pid);
    // A child may exit at any time.
    const children = this.children.map((pid) => this.#sample(pid).catch(() => undefined));
    const all = await Promise.all([this.#sample(process.pid), ...children]);
    const sum = (field: keyof ProcessStats) => all.reduce((total, stats) => total + (stats?.[field] ?? 0), 0);
    return {
      cpuSeconds: this.#cpuSeconds,
      residentBytes: sum('residentBytes'),
      virtualBytes: sum('virtualBytes'),
      openFiles: sum('openFiles') || undefined,
    };
  }

  async #sample(pid: number): Promise<ProcessStats> {
    const stats = await this.#measure(pid);
    const growth = stats.cpuSeconds - (this.#counted.get(pid) ?? 0);
    if (growth > 0) {
      this.#cpuSeconds += growth;
      this.#counted.set(pid, stats.cpuSeconds);
    }
    return stats;
  }
}

/** Serves the `PROCESS_STATS` binding. */
export function processStatsService(meter: ProcessMeter): RequestListener {
  return (_, response) => {
    meter.read().then(
      (stats) => response.end(JSON.stringify(stats)),
      (error: unknown) => response.writeHead(500).end(String(error)),
    );
  };
}
