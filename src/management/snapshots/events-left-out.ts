/** Records in a cluster's settings that a copy lacks events. The controller shows the record in the status. */
import type { StoredSettings } from '../../apiserver/tenants/settings.ts';
import { formatTime } from '../../machinery/api/time.ts';

const REASONS = { limit: 'they do not fit the storage limit', shard: 'their shard does not respond' };

export type EventLoss = keyof typeof REASONS;

export const withEventLoss = (stored: StoredSettings, loss: EventLoss | undefined, now: Date): StoredSettings =>
  loss === undefined ? stored : { ...stored, eventsLeftOut: { time: formatTime(now), reason: REASONS[loss] } };
