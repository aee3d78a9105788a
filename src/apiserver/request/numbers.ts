import { badRequest } from '../../machinery/status/status.ts';

import { integerFault } from '../../util/go-numbers.ts';

export { integerFault };

/** An integer of a query. Throws 400 where it is none; an empty text is none either. */
export function queryInteger(text: string, bits: 32 | 64 = 64): number {
  const fault = integerFault(text, bits);
  if (fault !== undefined) throw badRequest(fault);
  return Number(text);
}

/** Milliseconds of each unit. */
const DURATION_UNITS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  μs: 1e-3,
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
};

/** Milliseconds of a duration, or what is wrong with it in the words of Go's time.ParseDuration. */
export function parseDuration(text: string): number | string {
  const quoted = JSON.stringify(text);
  const unsigned = text.replace(/^[+-]/, '');
  if (unsigned === '0') return 0;
  const term = /(\d*(?:\.\d*)?)([^\d.]*)/y;
  let sum = 0;
  do {
    const [, number = '', unit = ''] = term.exec(unsigned)!;
    if (!/\d/.test(number)) return `time: invalid duration ${quoted}`;
    if (unit === '') return `time: missing unit in duration ${quoted}`;
    const milliseconds = Object.hasOwn(DURATION_UNITS, unit) ? DURATION_UNITS[unit] : undefined;
    if (milliseconds === undefined) return `time: unknown unit ${JSON.stringify(unit)} in duration ${quoted}`;
    sum += Number(number) * milliseconds;
  } while (term.lastIndex < unsigned.length);
  return text.startsWith('-') ? -sum : sum;
}

/** A flag of a query: set, unless it says `false` or `0`. */
export const queryFlag = (text: string): boolean => text !== '0' && text.toLowerCase() !== 'false';
