import { issuersOf } from '../config/service-accounts.ts';
import type { TokenDeps } from './types.ts';

/** The audiences that this server itself is. */
export const apiAudiences = ({ config }: Pick<TokenDeps, 'config'>): string[] =>
  config.apiAudiences.length > 0 ? config.apiAudiences : issuersOf(config);
