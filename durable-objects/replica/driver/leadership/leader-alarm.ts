/** When a hibernating leader has to wake. */
import { SUSPENDED_KEY } from '../../../../src/protocol/storage/suspension.ts';
import type { StateMachine } from '../../../keyspace/state.ts';
import type { Host } from '../host.ts';
import type { Housekeeping } from '../housekeeping.ts';

const FIRST_REMINDER_MS = 120_000;

/** Backs up the alarm of the control loops. The interval grows with the time since the last write, so it costs little. */
const reminderAt = (now: number, lastWrite: number): number => now + Math.max(FIRST_REMINDER_MS, now - lastWrite);

export const isSuspended = (state: StateMachine): boolean => state.get(SUSPENDED_KEY)?.record !== undefined;

/** A suspended cluster catches up when it is resumed. */
export function leaderAlarm(host: Host, state: StateMachine, housekeeping: Housekeeping): number | undefined {
  const upkeep = earliest(housekeeping.expiresAt, host.defersCompaction() ? undefined : housekeeping.compactsAt);
  const at = earliest(upkeep, state.hasWork() ? reminderAt(host.now(), state.scalars.time) : undefined);
  return at === undefined || isSuspended(state) ? undefined : at;
}

export function earliest(a: number | undefined, b: number | undefined): number | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return Math.min(a, b);
}
