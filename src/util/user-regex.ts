/** Users' patterns in CEL and schemas: RE2 syntax, bounded before compiling, and metered while matching. */
import { type Matcher, RE2JS, RE2JSException } from 're2js';
import { compiledByText } from './compiled-cache.ts';
import { MAX_ONE_PASS_SIZE, regexBytes, regexSize } from './regex-size.ts';
import { allocate, spend, WorkExceeded } from './work-meter.ts';

export const MAX_REGEX_SIZE = 50_000;
const MAX_REGEX_LENGTH = 16_384;
const COMPILE_STEPS = 150;
const INSTRUCTION_STEPS = 3;
const SEARCH_STEPS = 100;

/** Every matcher of re2js reads `inst` once per instruction that it runs. The worst case, text times program, is far too high. */
function meterInstructions(program: { inst: unknown } | null): void {
  if (program === null) return;
  const { inst } = program;
  Object.defineProperty(program, 'inst', {
    get: (): unknown => {
      spend(INSTRUCTION_STEPS);
      return inst;
    },
  });
}

/**
 * Building the one-pass matcher of a large anchored pattern takes far more than linear time and memory. An alternative that
 * never matches keeps re2js from trying.
 */
const NO_ONE_PASS = '\\b\\B|';

function compile(pattern: string): RE2JS | string {
  const size = pattern.length > MAX_REGEX_LENGTH ? Number.POSITIVE_INFINITY : regexSize(pattern);
  if (size > MAX_REGEX_SIZE) {
    const shown = JSON.stringify(pattern.length > 40 ? `${pattern.slice(0, 40)}...` : pattern);
    const limits = `${MAX_REGEX_LENGTH} characters, and ${MAX_REGEX_SIZE} instructions with repetitions expanded`;
    throw new WorkExceeded(`the pattern ${shown} is too large: the limits are ${limits}`);
  }
  spend((size + 40) * COMPILE_STEPS + (pattern.length * pattern.length) / 50);
  allocate(regexBytes(size));
  const prefix = size > MAX_ONE_PASS_SIZE ? NO_ONE_PASS : '';
  try {
    const regex = RE2JS.compile(prefix + pattern);
    const engine = regex.re2();
    // The prefilter would scan the rest of the text again for each match.
    engine.prefilter = null;
    meterInstructions(engine.prog);
    meterInstructions(engine.onepass);
    return regex;
  } catch (error) {
    if (!(error instanceof RE2JSException)) throw error;
    return error.message.replace(prefix, '');
  }
}

const compiled = compiledByText(compile);

/** The compiled pattern, or RE2's message if it is invalid. Throws {@link WorkExceeded}. */
export function userRegex(pattern: string): RE2JS | string {
  spend(pattern.length >> 3);
  return compiled(pattern);
}

/** Yields the matcher at each match. It avoids `RE2JS.test`, whose DFA keeps up to 8 MiB for each pattern. */
export function* matchesOf(regex: RE2JS, text: string): Generator<Matcher, void> {
  spend(SEARCH_STEPS + (text.length >> 2) + Math.floor((text.length * regex.re2().prefix.length) / 64));
  const matcher = regex.matcher(text);
  while (matcher.find()) {
    spend(SEARCH_STEPS);
    yield matcher;
  }
}

export const hasMatch = (regex: RE2JS, text: string): boolean => matchesOf(regex, text).next().done !== true;
