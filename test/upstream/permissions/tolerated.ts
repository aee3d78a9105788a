/** Differences that do no harm. */
import type { Difference } from './compare.ts';
import type { Target } from './servers.ts';

interface Rule {
  reason: string;
  applies(difference: Difference, target: Target): boolean;
}

export const TOLERATED: readonly Rule[] = [];
