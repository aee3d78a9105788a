/** How a non-resource route brings the policy up to date, since it has no read or write that would. */
import { UNAUTHENTICATED_STALE_MS } from '../../keyspace/shared/view.ts';
import { ANONYMOUS } from '../../machinery/api/identity.ts';
import { StatusError } from '../../machinery/status/status.ts';
import { ExpiringCache } from '../../util/cache.ts';
import { passivePolicy } from '../policy/bundle.ts';
import type { RequestPolicy } from '../policy/guard.ts';
import type { AppDeps, PathHandler } from './deps.ts';

export type Confirmation = (...args: Parameters<PathHandler>) => Promise<void>;

const VERSION_WAIT_MS = 1000;

/** Tenants whose policy a request for a public path has refreshed lately. */
const refreshed = new ExpiringCache<true>(200, UNAUTHENTICATED_STALE_MS);

/** The version follows the settings, but is served from the cached ones if no replica responds in time. */
function confirmIfReachable(policy: RequestPolicy, keep: AppDeps['keep']): Promise<void> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(resolve, VERSION_WAIT_MS);
    const failed = (error: unknown): void =>
      error instanceof StatusError && error.status.code! < 500 ? reject(error) : resolve();
    const confirmed = policy
      .confirmPassively()
      .then(resolve, failed)
      .finally(() => clearTimeout(timer));
    keep?.(confirmed);
  });
}

/** Leaves an idle cluster idle. */
export const passively: Confirmation = (_ctx, policy) => policy.confirmPassively();

/** For responses that tell which resources there are. */
export const byQuorum: Confirmation = ({ user }, policy) =>
  user.name === ANONYMOUS ? policy.confirmPassively() : policy.confirm();

/** For routes that must respond without the replicas. */
export const inBackground: Confirmation = async ({ tenant }, policy, { keep, onError }) => {
  if (refreshed.get(tenant, Date.now())) return;
  refreshed.set(tenant, true, Date.now());
  keep?.(passivePolicy(tenant, policy.bare).catch((error: unknown) => onError?.(error)));
};

export const ifReachable: Confirmation = (ctx, policy, deps) =>
  ctx.user.name === ANONYMOUS ? inBackground(ctx, policy, deps) : confirmIfReachable(policy, deps.keep);
