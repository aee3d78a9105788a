import { emptyInterval, type Interval, LATENCY_SECONDS, mergeIntervals } from '../../protocol/services/activity.ts';
import { isLasting } from '../request/info.ts';
import { LOG_EVENT_BYTES } from './cost.ts';
import type { RequestOutcome } from './request-metrics.ts';

const WRITE_VERBS: ReadonlySet<string> = new Set(['create', 'update', 'patch', 'delete', 'deletecollection']);
/** Their resources are reviews, which are not stored. */
const REVIEW_GROUPS: ReadonlySet<string> = new Set(['authentication.k8s.io', 'authorization.k8s.io']);

export const isWrite = ({ info, code, dryRun = [] }: RequestOutcome): boolean =>
  info.isResourceRequest &&
  code < 300 &&
  WRITE_VERBS.has(info.verb) &&
  dryRun.length === 0 &&
  !REVIEW_GROUPS.has(info.group) &&
  !isLasting(info);

/** The activity that one isolate has seen and not yet reported. */
export class ActivityLog {
  #intervals: Interval[] = [];

  /** `internal`: the request is the server's own. */
  record(outcome: RequestOutcome, internal: boolean, now: number): void {
    const writes = isWrite(outcome);
    if (internal && !writes) return;
    const interval = this.#current(now);
    if (writes) interval.writes++;
    if (internal) {
      interval.controllerWrites = (interval.controllerWrites ?? 0) + 1;
      return;
    }
    const { info, code, seconds } = outcome;
    interval.requests++;
    if (code >= 500) interval.serverErrors++;
    else if (code >= 400) interval.clientErrors++;
    if (isLasting(info)) return;
    const found = LATENCY_SECONDS.findIndex((bound) => seconds <= bound);
    const bucket = found < 0 ? LATENCY_SECONDS.length - 1 : found;
    while (interval.latency.length <= bucket) interval.latency.push(0);
    interval.latency[bucket]!++;
  }

  recordLog(textBytes: number, now: number): void {
    const interval = this.#current(now);
    interval.logBytes = (interval.logBytes ?? 0) + textBytes + LOG_EVENT_BYTES;
  }

  read(now: number): Interval[] {
    return mergeIntervals(this.#intervals, now);
  }

  /** Empties the log. */
  take(): Interval[] {
    return this.#intervals.splice(0);
  }

  #current(now: number): Interval {
    const [last, next] = [this.#intervals.at(-1), emptyInterval(now)];
    if (last?.time === next.time) return last;
    this.#intervals = [...this.read(now), next];
    return next;
  }
}
