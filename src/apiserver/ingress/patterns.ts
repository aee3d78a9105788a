/**
 * Paths that are regular expressions. Those of Ingresses ignore case and match at the start of a path, as in ingress-nginx.
 * Those of HTTPRoutes respect case and match a whole value.
 */
import type { RE2JS } from 're2js';
import { asciiLowerCase } from '../../machinery/meta/ingress.ts';
import { hasMatch, matchesOf, userRegex } from '../../util/user-regex.ts';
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

/** With the flag, an escaped line break cannot take a path out of `/admin/.*`. */
export const wholePatternOf = (pattern: string): RE2JS | string => userRegex(`(?s)^(?:${pattern})$`);

export function matchesWhole(pattern: string, value: string): boolean {
  const regex = wholePatternOf(pattern);
  return typeof regex !== 'string' && hasMatch(regex, value);
}

/** Also true where it is hard to tell. */
function hasOuterAlternative(pattern: string): boolean {
  if (!pattern.includes('|')) return false;
  const rest = pattern.replace(/\\./gs, '_').replace(/\[[^[\]]+\]/g, '_');
  if (pattern.includes('\\Q') || /[[\]]/.test(rest)) return true;
  let depth = 0;
  for (const character of rest) {
    depth += Number(character === '(') - Number(character === ')');
    if (depth < 0 || (depth === 0 && character === '|')) return true;
  }
  return false;
}

/** What every match of a pattern begins with, apart from case. It may be empty. */
export function requiredStartOf(pattern: string): string {
  if (hasOuterAlternative(pattern)) return '';
  const body = pattern.replace(/^\^/, '');
  const end = body.search(/[\\^$*+?()[\]{}|.]|\P{ASCII}/u);
  if (end < 0) return body;
  // A repetition also applies across a group that only sets flags, and across an empty quotation.
  const isOptional = /^(?:[*?{]|\+[*?{(\\]|\(\?[a-zA-Z-]*\)|\\Q)/.test(body.slice(end));
  return body.slice(0, Math.max(0, end - Number(isOptional)));
}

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
