/** Paths that are regular expressions. As in ingress-nginx, they ignore case and match at the start of a path. */
import type { RE2JS } from 're2js';
import { asciiLowerCase } from '../../machinery/meta/ingress.ts';
import { matchesOf, userRegex } from '../../util/user-regex.ts';
import { metered, spend, WorkExceeded, type WorkMeter } from '../../util/work-meter.ts';

/** For one visit, or for the patterns of one namespace. About a tenth of a second. */
const PATTERN_STEPS = 10_000_000;
const MAX_CAPTURES = 9;

/** Apart from the dot, which literal paths have too. */
export const hasOperators = (path: string): boolean => /[\\^$*+?()[\]{}|]/.test(path);

/** What precedes a pattern's first operator, without a trailing slash. */
export const literalStartOf = (path: string): string => /^[^\\^$*+?()[\]{}|]*/.exec(path)![0].replace(/\/$/, '');

/** RE2's message if the path is invalid. Call it within {@link meterPatterns}. */
export const patternOf = (path: string): RE2JS | string => userRegex(`(?i)^(?:${path})`);

export const newPatternMeter = (): WorkMeter => ({ steps: PATTERN_STEPS });

export function meterPatterns<T>(work: () => T, exceeded: () => T, meter: WorkMeter = newPatternMeter()): T {
  try {
    return metered(meter, work);
  } catch (error) {
    if (!(error instanceof WorkExceeded)) throw error;
    return exceeded();
  }
}

/** Undefined unless the path matches. An invalid pattern is taken literally. */
export function capturesOf(pattern: string, path: string): string[] | undefined {
  spend(pattern.length);
  const regex = hasOperators(pattern) || pattern.includes('.') ? patternOf(pattern) : pattern;
  if (typeof regex === 'string')
    return asciiLowerCase(path.slice(0, pattern.length)) === asciiLowerCase(pattern) ? [] : undefined;
  const { value: matcher } = matchesOf(regex, path).next();
  if (!matcher) return undefined;
  return Array.from({ length: Math.min(MAX_CAPTURES, matcher.groupCount()) }, (_, i) => matcher.group(i + 1) ?? '');
}

/** A guess at a short path that a pattern matches: it takes the first alternatives, and leaves out what is optional. */
export function exampleOf(pattern: string): string {
  return pattern
    .slice(0, 256)
    .replace(/\((?:\?:)?([^()|]*)(?:\|[^()]*)?\)([?*]?)/g, (_, first: string, optional: string) =>
      optional ? '' : first,
    )
    .replace(/(?:\\.|\[[^[\]]*\]|[^\\])[?*]/g, '')
    .replace(/\\(\W)|[$^]/g, '$1');
}
