import type { Release } from '../releases.ts';

/** Changes to request handling, discovery and custom resources, each with the release that made it. */
export const SERVER_CHANGES = {} as const satisfies Record<string, Release>;
