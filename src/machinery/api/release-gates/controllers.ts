import type { Release } from '../releases.ts';

/** Changes to controllers and the scheduler, each with the release that made it. */
export const CONTROLLERS_CHANGES = {} as const satisfies Record<string, Release>;
