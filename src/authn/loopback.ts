import { AUTHENTICATED, type UserInfo } from '../api/identity.ts';
import type { Authenticator } from './types.ts';

/** Names the controller that makes an in-process call. Requests from the network never reach this authenticator. */
export const CONTROLLER_HEADER = 'gunwale-controller';
export const SCHEDULER_USER = 'system:kube-scheduler';

/** The user that kube-controller-manager gives a controller under `--use-service-account-credentials`. */
export const controllerUser = (account: string): string => `system:serviceaccount:kube-system:${account}`;

function identityOf(name: string): UserInfo {
  const accounts = name === SCHEDULER_USER ? [] : ['system:serviceaccounts', 'system:serviceaccounts:kube-system'];
  return { name, groups: [...accounts, AUTHENTICATED], extra: {} };
}

export const loopback: Authenticator = (request, deps) => {
  if (deps.loopback === undefined) return undefined;
  const controller = request.headers.get(CONTROLLER_HEADER);
  return { user: controller === null ? deps.loopback : identityOf(controller) };
};
