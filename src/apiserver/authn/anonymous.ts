import type { UserInfo } from '../../machinery/api/identity.ts';
import { ANONYMOUS, AUTHENTICATED, UNAUTHENTICATED } from '../../machinery/api/identity.ts';
import { unauthorized } from '../../machinery/status/status.ts';
import type { Authenticated, AuthenticationDeps } from './types.ts';

/** The user with the group of all that are known, which anonymous ones do not get. */
export function withAuthenticated(user: UserInfo): UserInfo {
  if (user.name === ANONYMOUS || user.groups.includes(AUTHENTICATED) || user.groups.includes(UNAUTHENTICATED))
    return user;
  return { ...user, groups: [...user.groups, AUTHENTICATED] };
}

const anonymousUser = (): UserInfo => ({ name: ANONYMOUS, groups: [UNAUTHENTICATED], extra: {} });

/**
 * The user of requests without credentials; what it may see is up to authorization. Throws Unauthorized where the
 * configuration has none, or none for the path. AlwaysAllow would give it every permission, so it then gets only listed paths.
 */
export function anonymous({ config, path }: Pick<AuthenticationDeps, 'config' | 'path'>): Authenticated {
  const { enabled, conditions } = config.authentication.anonymous;
  const allowed =
    conditions.length === 0
      ? !config.authorization.authorizers.some(({ type }) => type === 'AlwaysAllow')
      : conditions.some((condition) => condition.path === path);
  if (!enabled || !allowed) throw unauthorized();
  return { user: anonymousUser() };
}
