import { AUTHENTICATED, type UserInfo } from '../../machinery/api/identity.ts';
import type { Filter } from '../audit/filter.ts';
import type { Metrics } from '../metrics/metrics.ts';
import { identityHeaderFilter } from './identity-headers.ts';

/** Names the controller that makes an in-process call. Only the loopback app reads it. */
export const CONTROLLER_HEADER = 'gunwale-controller';
/** Marks a webhook's denial in a response of the loopback app. A webhook chooses its whole Status, so that cannot tell. */
export const DENIED_HEADER = 'gunwale-denied';
export const SCHEDULER_USER = 'system:kube-scheduler';

/** The user that kube-controller-manager gives a controller under `--use-service-account-credentials`. */
export const controllerUser = (account: string): string => `system:serviceaccount:kube-system:${account}`;

function identityOf(name: string): UserInfo {
  const accounts = name === SCHEDULER_USER ? [] : ['system:serviceaccounts', 'system:serviceaccounts:kube-system'];
  return { name, groups: [...accounts, AUTHENTICATED], extra: {} };
}

const withoutIdentity = identityHeaderFilter();

/** Takes the place of authentication in the app for the server's own calls: every request is trusted. */
export const loopbackAuthentication =
  (self: UserInfo): Filter<{ metrics: Metrics }> =>
  ({ metrics }) =>
  (c, next) => {
    const controller = c.req.raw.headers.get(CONTROLLER_HEADER);
    const user = controller === null ? self : identityOf(controller);
    metrics.authenticated(user.name);
    c.set('user', user);
    c.req.raw = withoutIdentity(c.req.raw) as Request;
    return next();
  };
