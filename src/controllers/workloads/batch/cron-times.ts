/**
 * The times at which a schedule fires. A local time that daylight saving skips never does, and a repeated one does
 * twice.
 *
 * Unlike upstream, it neither skips nor adds a run when clocks change at midnight or by 30 minutes.
 */

import type { Calendar, Schedule } from '../../../machinery/validation/batch/cron.ts';
import { spend } from '../../../util/work-meter.ts';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
/** No zone changes its offset twice in this time. */
const WEEK = 7 * DAY;
/** As in robfig/cron, a schedule that does not fire within these years never does. */
const HORIZON_YEARS = 5;
const MANY_MISSED = 100;

/** Milliseconds by which local time is ahead of UTC at a time. */
export type Zone = (time: number) => number;

export function zoneNamed(timeZone: string): Zone {
  if (timeZone === 'UTC') return () => 0;
  spend(10_000);
  const format = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' });
  return (time) => {
    spend(300);
    const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(format.format(time)) ?? [];
    return (sign === '-' ? -1 : 1) * (Number(hours) * HOUR + Number(minutes) * MINUTE);
  };
}

/** RFC 3339, in local time. */
export function formatIn(zone: Zone, time: number): string {
  const offset = zone(time);
  const suffix = `${offset < 0 ? '-' : '+'}${new Date(Math.abs(offset)).toISOString().slice(11, 16)}`;
  return new Date(time + offset).toISOString().slice(0, 19) + (offset === 0 ? 'Z' : suffix);
}

const floor = (time: number, unit: number): number => Math.floor(time / unit) * unit;

/** The first whole minute after `low` that passes a test which `low` fails and `high` passes. */
function bisect(low: number, high: number, test: (time: number) => boolean): number {
  if (high - low <= MINUTE) return high;
  const middle = low + floor((high - low) / 2, MINUTE);
  return test(middle) ? bisect(low, middle, test) : bisect(middle, high, test);
}

function matchesDate({ day, month, weekday }: Calendar, date: Date): boolean {
  const [inMonth, inWeek] = [day.values.has(date.getUTCDate()), weekday.values.has(date.getUTCDay())];
  return month.values.has(date.getUTCMonth() + 1) && (day.star || weekday.star ? inMonth && inWeek : inMonth || inWeek);
}

/** The first matching minute from `from` on, in a zone with a fixed offset; `until` at the latest. */
function firstMatch(calendar: Calendar, offset: number, from: number, until: number): number {
  let local = from + offset;
  while (local < until + offset) {
    spend(20);
    const date = new Date(local);
    if (!matchesDate(calendar, date)) local = floor(local, DAY) + DAY;
    else if (!calendar.hour.values.has(date.getUTCHours())) local = floor(local, HOUR) + HOUR;
    else if (!calendar.minute.values.has(date.getUTCMinutes())) local += MINUTE;
    else return local - offset;
  }
  return until;
}

/** The first time after `after`; Infinity if there is none. */
function nextTime(calendar: Calendar, zone: Zone, after: number): number {
  const horizon = Date.UTC(new Date(after).getUTCFullYear() + HORIZON_YEARS + 1, 0);
  for (let from = floor(after, MINUTE) + MINUTE; from < horizon;) {
    const offset = zone(from);
    const hasShifted = (time: number): boolean => zone(time) !== offset;
    const until = hasShifted(from + WEEK) ? bisect(from, from + WEEK, hasShifted) : from + WEEK;
    from = firstMatch(calendar, offset, from, until);
    if (from < until) return from;
  }
  return Infinity;
}

export interface Timetable {
  /** The latest time that has come and may still start. */
  due: number | undefined;
  manyMissed: boolean;
  /** The first time after now. */
  next: number;
}

/** `last` is the previous run or the creation. Times up to `expired` are past their starting deadline. */
export function timetableOf(schedule: Schedule, zone: Zone, last: number, expired: number, now: number): Timetable {
  const earliest = Math.max(last, expired);
  if ('every' in schedule) {
    const latest = last + Math.max(0, floor(now - last, schedule.every));
    const manyMissed = latest - earliest > MANY_MISSED * schedule.every;
    return { due: latest > earliest ? latest : undefined, manyMissed, next: latest + schedule.every };
  }
  const after = (time: number): number => nextTime(schedule, zone, time);
  const next = after(Math.max(now, last));
  const first = after(earliest);
  if (first > now) return { due: undefined, manyMissed: false, next };
  const second = after(first);
  if (second > now) return { due: first, manyMissed: false, next };
  // Upstream takes the first gap for the period, and looks back no further than two of those.
  const gap = second - first;
  const missed = Math.floor((now - first) / gap) + 1;
  const from = first + (missed - 2) * gap;
  const due = after(from) > now ? undefined : bisect(from, floor(now, MINUTE), (time) => after(time) > now);
  return { due, manyMissed: due !== undefined && missed > MANY_MISSED, next };
}
