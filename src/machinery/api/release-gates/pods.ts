import type { Release } from '../releases.ts';

/** Changes to pod specs and the core group, each with the release that made it. */
export const PODS_CHANGES = {} as const satisfies Record<string, Release>;
