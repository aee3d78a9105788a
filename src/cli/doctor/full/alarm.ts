/**
 * Times the expiry of an Event. Timers back up the alarms of the control loops, but an idle leader has no timer, so only
 * its alarm can expire a record. No request may reach the cluster meanwhile, since that would do the alarm's work.
 */
import type { Created } from '../session.ts';
import { eventOf, Watch } from './connections.ts';
import { EVENT_TTL_SECONDS, type FullCheck, seconds, type TemporaryCluster } from './temporary-cluster.ts';
import { unlessWatchesAreCut } from './watches.ts';

const EVENTS = '/api/v1/namespaces/default/events';
const MAX_DELAY_MS = 5_000;
/** After an overdue alarm the control loops poll for 33 s, which keeps the leader's timer running. The last two outlast that. */
const SAMPLES = 4;
const ADVICE = 'expiry, TTLs and schedules will be late. Cloudflare allows for an occasional minute, so run this again';

export const alarmDelay: FullCheck = unlessWatchesAreCut(async (cluster) => {
  const waitMs = Math.max(cluster.options.timeoutMs, MAX_DELAY_MS);
  const delays: number[] = [];
  const observe = (observed: string): void => cluster.observe('delay of an alarm', '0 s', observed);
  for (let sample = 0; sample < SAMPLES; sample++) {
    const delay = await delayOfExpiry(cluster, `alarm-${sample}`, waitMs);
    if (delay === undefined || delay > MAX_DELAY_MS)
      observe(delay === undefined ? `above ${seconds(waitMs)}` : seconds(delay));
    if (delay === undefined) throw new Error(`an alarm had not fired ${seconds(waitMs)} after its time: ${ADVICE}`);
    if (delay > MAX_DELAY_MS)
      throw new Error(`an alarm fired ${seconds(delay)} late, more than ${seconds(MAX_DELAY_MS)}: ${ADVICE}`);
    delays.push(delay);
  }
  observe(seconds(Math.max(0, ...delays)));
  return `${SAMPLES} alarms took effect at most ${Math.round(Math.max(0, ...delays))} ms late`;
});

async function delayOfExpiry(cluster: TemporaryCluster, name: string, waitMs: number): Promise<number | undefined> {
  const involvedObject = { kind: 'ConfigMap', namespace: 'default', name };
  const event = await cluster.client.json<Created>('POST', EVENTS, { metadata: { name }, involvedObject });
  const due = performance.now() + EVENT_TTL_SECONDS * 1000;
  const watch = await Watch.overHttp(cluster, EVENTS, event);
  try {
    const line = await watch.next(due + waitMs - performance.now());
    if (line === undefined) return undefined;
    eventOf(line, 'DELETED');
    return performance.now() - due;
  } finally {
    watch.close();
  }
}
