/** Decides with recheck whether a pattern can take more than linear time. */
import { check, type Parameters } from 'recheck';
import type { Pattern } from './patterns.ts';

/**
 * recheck proves most patterns with automata, and fuzzes those that are too large or have lookarounds. Its limits count
 * steps here, so that a slow machine reaches the same result. The one timeout is a failure.
 */
const PARAMETERS: Parameters = {
  randomSeed: 1,
  maxPatternSize: 80,
  maxNFASize: 1000,
  maxIteration: 2,
  maxInitialGenerationSize: 100,
  maxGenerationSize: 30,
  maxAttackStringSize: 150_000,
  attackLimit: 50_000_000,
  attackTimeout: null,
  incubationTimeout: null,
  seedingTimeout: null,
  timeout: 120_000,
};

/** Undefined if the pattern is linear. Otherwise what is wrong with it. */
export async function faultOf({ source, flags }: Pattern, overrides: Parameters = {}): Promise<string | undefined> {
  const sources = [source];
  // recheck models one match. Finding all of them can be quadratic although each is linear, as with /a*b|a/g.
  if (flags.includes('g') && !flags.includes('y')) sources.push(`(?:${source}|[^])*`);
  for (const one of sources) {
    const result = await check(one, flags, { ...PARAMETERS, ...overrides });
    if (result.status === 'unknown') return `cannot be analysed (${Object.values(result.error).join(': ')})`;
    if (result.status === 'vulnerable') return `${result.complexity.summary} time on ${result.attack.pattern}`;
  }
  return undefined;
}
