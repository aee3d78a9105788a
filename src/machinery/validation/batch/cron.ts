import { parseDuration } from '../../cel/library/time.ts';

interface CronField {
  values: ReadonlySet<number>;
  /** Written as `*` or `?`, which matters for how the two day fields combine. */
  star: boolean;
}

export interface Calendar {
  minute: CronField;
  hour: CronField;
  day: CronField;
  month: CronField;
  weekday: CronField;
  /** From a `TZ=` prefix. */
  zone?: string | undefined;
}

/** `every` is in milliseconds. */
export type Schedule = Calendar | { every: number };

interface Bounds {
  min: number;
  max: number;
  /** Names of the numbers from `min` on. */
  names?: readonly string[];
}

/** Minute, hour, day of the month, month, day of the week. */
const FIELDS: readonly Bounds[] = [
  { min: 0, max: 59 },
  { min: 0, max: 23 },
  { min: 1, max: 31 },
  { min: 1, max: 12, names: ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec'] },
  { min: 0, max: 6, names: ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat'] },
];

const MACROS: ReadonlyMap<string, string> = new Map([
  ['@yearly', '0 0 1 1 *'],
  ['@annually', '0 0 1 1 *'],
  ['@monthly', '0 0 1 * *'],
  ['@weekly', '0 0 * * 0'],
  ['@daily', '0 0 * * *'],
  ['@midnight', '0 0 * * *'],
  ['@hourly', '0 * * * *'],
]);
const EVERY = '@every ';
const UNITS = ['ns', 'us', 'µs', 'μs', 'ms', 's', 'm', 'h'];

/** A schedule that does not parse; the message is upstream's. */
class ScheduleError extends Error {}

function number(text: string): number {
  if (!/^[-+]?\d+$/.test(text)) {
    const quoted = JSON.stringify(text);
    throw new ScheduleError(`failed to parse int from ${text}: strconv.Atoi: parsing ${quoted}: invalid syntax`);
  }
  const value = Number(text);
  if (value < 0) throw new ScheduleError(`negative number (${value}) not allowed: ${text}`);
  return value;
}

function numberOrName(text: string, { min, names }: Bounds): number {
  const index = names?.indexOf(text.toLowerCase()) ?? -1;
  return index < 0 ? number(text) : min + index;
}

/** Throws {@link ScheduleError} where an expression is not `number`, `*` or `low-high`, each with an optional `/step`. */
function parseRange(expression: string, bounds: Bounds): { values: number[]; star: boolean } {
  const { min, max } = bounds;
  const [range = '', stepText, ...moreSteps] = expression.split('/', 3);
  const [low = '', high, ...moreHighs] = range.split('-', 3);
  const star = low === '*' || low === '?';
  const start = star ? min : numberOrName(low, bounds);
  if (!star && moreHighs.length > 0) throw new ScheduleError(`too many hyphens: ${expression}`);
  let end = star ? max : high === undefined ? start : numberOrName(high, bounds);
  if (moreSteps.length > 0) throw new ScheduleError(`too many slashes: ${expression}`);
  const step = stepText === undefined ? 1 : number(stepText);
  if (stepText !== undefined && high === undefined) end = max;
  const errors: [boolean, string][] = [
    [start < min, `beginning of range (${start}) below minimum (${min})`],
    [end > max, `end of range (${end}) above maximum (${max})`],
    [start > end, `beginning of range (${start}) beyond end of range (${end})`],
    [step === 0, 'step of range should be a positive number'],
  ];
  const problem = errors.find(([found]) => found);
  if (problem !== undefined) throw new ScheduleError(`${problem[1]}: ${expression}`);
  const values = Array.from({ length: Math.floor((end - start) / step) + 1 }, (_, i) => start + i * step);
  return { values, star: star && step === 1 };
}

function parseField(field: string, bounds: Bounds): CronField {
  const values = new Set<number>();
  let star = false;
  for (const expression of new Set(field.split(','))) {
    if (expression === '') continue;
    const range = parseRange(expression, bounds);
    for (const value of range.values) values.add(value);
    star ||= range.star;
  }
  return { values, star };
}

/** Whole seconds, and at least one. */
function parseInterval(schedule: string): number {
  if (!schedule.startsWith(EVERY)) throw new ScheduleError(`unrecognized descriptor: ${schedule}`);
  const duration = schedule.slice(EVERY.length);
  const nanoseconds = parseDuration(duration);
  if (nanoseconds !== undefined) return Math.max(1, Number(nanoseconds / 1_000_000_000n)) * 1000;
  const quoted = JSON.stringify(duration);
  const [, rest = ''] = /^[-+]?\d+(?:\.\d*)?(\D*)/.exec(duration) ?? [];
  const problem = (why: string) => new ScheduleError(`failed to parse duration ${schedule}: time: ${why}`);
  if (/^[-+]?\d+(?:\.\d*)?$/.test(duration)) throw problem(`missing unit in duration ${quoted}`);
  if (rest !== '' && !UNITS.includes(rest)) throw problem(`unknown unit ${JSON.stringify(rest)} in duration ${quoted}`);
  throw problem(`invalid duration ${quoted}`);
}

/** Throws for a schedule that {@link scheduleError} rejects. */
export function parseSchedule(schedule: string): Schedule {
  let rest = schedule;
  let zone: string | undefined;
  const prefix = /^(?:CRON_)?TZ=/.exec(schedule);
  if (prefix !== null) {
    const end = schedule.indexOf(' ');
    if (end < 0) {
      throw new ScheduleError('invalid schedule format: runtime error: slice bounds out of range [:-1]');
    }
    const name = schedule.slice(prefix[0].length, end);
    zone = name === 'Local' || name === '' ? 'UTC' : name;
    if (!isTimeZone(zone)) throw new ScheduleError(`provided bad location ${name}: unknown time zone ${name}`);
    rest = schedule.slice(end).trim();
  }
  rest = MACROS.get(rest) ?? rest;
  if (rest.startsWith('@')) return { every: parseInterval(rest) };
  const fields = rest.split(/\s+/).filter((field) => field !== '');
  if (fields.length !== FIELDS.length) {
    throw new ScheduleError(`expected exactly 5 fields, found ${fields.length}: [${fields.join(' ')}]`);
  }
  const field = (i: number): CronField => parseField(fields[i]!, FIELDS[i]!);
  return { minute: field(0), hour: field(1), day: field(2), month: field(3), weekday: field(4), zone };
}

/** What is wrong with a schedule in standard cron notation (robfig/cron's five fields and macros), if anything is. */
export function scheduleError(schedule: string): string | undefined {
  try {
    parseSchedule(schedule);
    return undefined;
  } catch (error) {
    if (error instanceof ScheduleError) return error.message;
    throw error;
  }
}

/** Whether the time zone database has a name, which is spelled exactly so. */
export function isTimeZone(name: string): boolean {
  if (/^[-+]/.test(name)) return false;
  try {
    const { timeZone } = new Intl.DateTimeFormat('en', { timeZone: name }).resolvedOptions();
    return timeZone === name || timeZone.toLowerCase() !== name.toLowerCase();
  } catch {
    return false;
  }
}
