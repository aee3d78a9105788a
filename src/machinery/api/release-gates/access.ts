import type { Release } from '../releases.ts';

/** Changes to authentication, authorization, admission and CEL, each with the release that made it. */
export const ACCESS_CHANGES = {} as const satisfies Record<string, Release>;
