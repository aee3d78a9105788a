import { RE2JS } from 're2js';
import * as v from 'valibot';
import { nonNegative } from './numbers.ts';

/** Compiled patterns stay in memory. */
const MAX_ORIGIN_PATTERNS = 64;
const MAX_PATTERN_SIZE = 1000;

export function originPatternError(pattern: string): string | undefined {
  try {
    if (pattern.length > MAX_PATTERN_SIZE || RE2JS.compile(pattern).programSize() > MAX_PATTERN_SIZE)
      return 'the regular expression is too large';
  } catch (error) {
    return (error as Error).message;
  }
  if (/\^|\/\//.test(pattern) && /[$:]/.test(pattern)) return undefined;
  return 'must anchor both ends of the host, as in //example\\.com(:|$)';
}

export const hstsDirectiveError = (directive: string): string | undefined =>
  /^(max-age=(\d+|"\d+")|includeSubDomains|preload)$/.test(directive)
    ? undefined
    : 'must be max-age=SECONDS, includeSubDomains or preload';

const checkedText = (errorOf: (text: string) => string | undefined): v.GenericSchema<string> =>
  v.pipe(
    v.string(),
    v.check(
      (text) => errorOf(text) === undefined,
      ({ input }) => errorOf(input) ?? '',
    ),
  );

const tolerationSeconds = v.optional(v.pipe(v.number(), v.safeInteger()), 300);

/** Settings of request handling. docs/flags.md describes each with its flag. */
export const requestFields = {
  allowPrivileged: v.optional(v.boolean(), true),
  bootstrapTokenAuth: v.optional(v.boolean(), true),
  garbageCollection: v.optional(v.boolean(), true),
  aggregatorRouting: v.optional(v.boolean(), true),
  aggregatorRejectRedirects: v.optional(v.boolean(), true),
  priorityAndFairness: v.optional(v.boolean(), true),
  /** 0: only the client's `timeout` applies. */
  requestTimeoutMilliseconds: v.optional(nonNegative, 0),
  corsAllowedOrigins: v.optional(
    v.pipe(v.array(v.string()), v.maxLength(MAX_ORIGIN_PATTERNS), v.array(checkedText(originPatternError))),
    [],
  ),
  hstsDirectives: v.optional(v.array(checkedText(hstsDirectiveError)), []),
  notReadyTolerationSeconds: tolerationSeconds,
  unreachableTolerationSeconds: tolerationSeconds,
};
