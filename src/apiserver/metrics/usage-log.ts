import { emptyInterval, HISTORY_SECONDS, INTERVAL_SECONDS } from '../../protocol/services/activity.ts';
import type { UsageReport } from '../../protocol/services/usage.ts';

export type ServedUsage = Pick<UsageReport, 'requests' | 'writes' | 'intervals'>;

/** The billed work that one isolate has seen and not yet reported. */
export class UsageLog {
  #served: ServedUsage = { requests: 0, writes: 0, intervals: [] };

  /** A client's request. The server's own are not billed as requests. */
  request(): void {
    this.#served.requests++;
  }

  /** A request that keeps the replicas in memory. */
  active(writes: boolean, now: number): void {
    const { intervals } = this.#served;
    if (writes) this.#served.writes++;
    if (now < ((intervals.at(-1) ?? -Infinity) + INTERVAL_SECONDS) * 1000) return;
    intervals.push(emptyInterval(now).time);
    if (intervals.length > HISTORY_SECONDS / INTERVAL_SECONDS) intervals.shift();
  }

  /** Empties the log. Undefined if it was empty. */
  take(): ServedUsage | undefined {
    const served = this.#served;
    this.#served = { requests: 0, writes: 0, intervals: [] };
    return served.requests + served.intervals.length > 0 ? served : undefined;
  }
}
