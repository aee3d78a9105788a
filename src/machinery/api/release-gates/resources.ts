import type { Release } from '../releases.ts';

/** Changes to the validation and strategies of other groups, each with the release that made it. */
export const RESOURCES_CHANGES = {} as const satisfies Record<string, Release>;
