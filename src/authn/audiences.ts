import type { TokenDeps } from './types.ts';

/** The audiences that this server itself is. */
export const apiAudiences = (deps: Pick<TokenDeps, 'config'>): string[] => [deps.config.serviceAccountIssuer];
