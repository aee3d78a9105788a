/**
 * Tells silence from downtime. Nothing announces that a cluster was stopped, frozen, suspended or without a quorum, so a
 * controller counts only the time covered by its own checks: each one succeeded, and came when the previous one expected it.
 */
import { createHash } from 'node:crypto';
import type { ControllerClient } from '../runtime/client.ts';

/** More than a lost alarm delays a check (`alarm.ts`). */
const MIN_LATENESS_MS = 2_000;
const MIN_INTERVAL_MS = 500;

/** An unbroken series of checks. It is part of a controller's note. */
export interface Uptime {
  since: number;
  nextCheck: number;
}

/** The time between checks while something that may be silent for `period` is overdue. */
export const closeInterval = (period: number): number => Math.max(MIN_INTERVAL_MS, period / 10);

export const isUnbroken = (uptime: Uptime | undefined, now: number, period: number): boolean =>
  uptime !== undefined && now < uptime.nextCheck + Math.max(MIN_LATENESS_MS, period / 10);

/** Since when the cluster is known to be up. Take `now` after the reads of the check, which may have spanned an outage. */
export const upSince = (uptime: Uptime | undefined, now: number, period: number): number =>
  isUnbroken(uptime, now, period) ? uptime!.since : now;

/** Runs a check. If it fails, the series in this note ends. */
export async function checking<T>(cluster: ControllerClient, key: string, check: () => Promise<T>): Promise<T> {
  try {
    return await check();
  } catch (error) {
    const note = await cluster.notes.get<{ uptime?: Uptime }>(key);
    if (note?.uptime !== undefined) await cluster.notes.set(key, { ...note, uptime: { since: 0, nextCheck: 0 } });
    throw error;
  }
}

/** Another machine's timestamps are only compared with each other, and only for equality. */
export const fingerprint = (...values: unknown[]): string =>
  createHash('sha256').update(JSON.stringify(values)).digest('hex').slice(0, 12);
