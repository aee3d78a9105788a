/** The order in which sign-in gives up what is optional. Discovery describes the provider, not what this client may do. */

import type { Refused } from './refusals.ts';

/** Asked for if the provider lists them, and given up in this order. */
export const USUAL_SCOPES: readonly string[] = ['offline_access', 'groups', 'profile', 'email'];

export interface Attempt {
  flow: 'browser' | 'device';
  scopes: string[];
  /** Whether to send the optional parameters: `prompt=consent` in a browser, and PKCE with a device code. */
  hasExtras: boolean;
}

/** Every set comes before its subsets, so the first that is accepted lacks only what the provider refuses. */
function scopeSets(scopes: string[]): string[][] {
  const custom = scopes.filter((name) => name !== 'openid' && !USUAL_SCOPES.includes(name));
  const optional = [...USUAL_SCOPES.map((name) => [name]), custom].filter((group) => scopes.includes(group[0]!));
  const sets = [scopes];
  for (const group of optional) sets.push(...sets.map((set) => set.filter((name) => !group.includes(name))));
  return sets;
}

/** Yields the first attempt of each flow, and simpler ones according to what `next` is told. */
export function* attemptsFrom(firsts: readonly Attempt[]): Generator<Attempt, undefined, Refused> {
  for (const first of firsts) {
    let { hasExtras } = first;
    for (const scopes of scopeSets(first.scopes)) {
      let refused = yield { ...first, scopes, hasExtras };
      if (refused === 'parameter' && hasExtras) {
        hasExtras = false;
        refused = yield { ...first, scopes, hasExtras };
      }
      if (refused === 'final') return;
      if (refused === 'flow' || (refused === 'parameter' && !scopes.includes('offline_access'))) break;
    }
  }
}
