/** An autoscaler's recent recommendations and changes, in a form that stays the same while its recommendation does. */
import { longestPeriod, type Past, type Timed, windowsOf } from './behavior.ts';
import { type Spec, SYNC_PERIOD_MS } from './types.ts';

const HEARTBEAT_MS = 60_000;
const OUTAGE_MS = 2 * HEARTBEAT_MS;
/** More than the polls of the longest window, an hour. */
const MAX_RECOMMENDATIONS = 256;

export interface History extends Past {
  /** The recommendation of the last run. It joins the others, with a time, once a run has another or none. */
  latest?: number | undefined;
  /** About when the last poll was. Only kept while earlier entries still count. */
  polled?: number | undefined;
}

/** Like a controller that has just started, it takes the current size for a recommendation. */
export const started = (current: number, now: number, changes: readonly Timed[] = []): History => ({
  recommendations: [[current, now]],
  changes,
});

export const missedPolls = ({ polled }: History, now: number): boolean =>
  polled !== undefined && now - polled > OUTAGE_MS;

/** Keeps the last time of each number. Too many are reduced to their extremes, which hold back at least as much. */
function compacted(entries: Timed[], now: number): Timed[] {
  const times = new Map<number, number>();
  for (const [replicas, at] of entries) times.set(replicas, Math.max(at, times.get(replicas) ?? at));
  if (times.size <= MAX_RECOMMENDATIONS) return [...times];
  return [Math.min(...times.keys()), Math.max(...times.keys())].map((replicas) => [replicas, now]);
}

/** Adds the result of a run. */
export function advanced(
  history: History,
  spec: Spec,
  latest: number | undefined,
  polls: boolean,
  now: number,
): History {
  const { up, down } = windowsOf(spec);
  const ended: Timed[] = history.latest === undefined ? [] : [[history.latest, now - SYNC_PERIOD_MS]];
  const recommendations = compacted(
    [...history.recommendations, ...ended].filter(([count, at]) => count !== latest && at > now - Math.max(up, down)),
    now,
  );
  const period = longestPeriod(spec);
  const changes = history.changes.filter(([, at]) => at > now - period);
  const isPending = polls && recommendations.length + changes.length > 0;
  const polled = history.polled !== undefined && now - history.polled < HEARTBEAT_MS ? history.polled : now;
  return { recommendations, changes, latest, polled: isPending ? polled : undefined };
}
