import type { Release } from '../releases.ts';

/** Changes to authentication, authorization, admission and CEL, each with the release that made it. */
export const ACCESS_CHANGES = {
  /** When no authorizer has an opinion, each reason starts with its authorizer's name. */
  AuthorizerNameInReasons: '1.37',
} as const satisfies Record<string, Release>;
