import type { Release } from '../releases.ts';

/** Changes to certificates and the identity of nodes, each with the release that made it. */
export const CERTIFICATES_CHANGES = {} as const satisfies Record<string, Release>;
