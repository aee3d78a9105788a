import { UNAUTHENTICATED_STALE_MS } from '../../keyspace/shared/view.ts';
import { ANONYMOUS } from '../../machinery/api/identity.ts';
import { ExpiringCache } from '../../util/cache.ts';
import type { RequestContext } from '../context/context.ts';
import type { HealthProbes } from '../discovery/health.ts';
import { currentPolicy } from '../policy/bundle.ts';
import type { RequestPolicy } from '../policy/guard.ts';

const passed = new ExpiringCache<true>(400, UNAUTHENTICATED_STALE_MS);

/** Authenticated probes make quorum reads. Anonymous ones read passively, and their successes are cached. */
export function healthProbes(ctx: RequestContext, policy: RequestPolicy): HealthProbes {
  const anonymous = ctx.user.name === ANONYMOUS;
  const keyspace = anonymous ? policy.bare.passive : policy.bare;
  const probe = (name: string, run: () => Promise<unknown>) => async (): Promise<void> => {
    const [key, now] = [`${ctx.tenant}/${name}`, ctx.now().getTime()];
    if (anonymous && passed.get(key, now)) return;
    await run();
    passed.set(key, true, now);
  };
  return {
    storage: probe('storage', () => keyspace.policy.policyRevision()),
    policy: probe('policy', () => currentPolicy(ctx.tenant, keyspace)),
    bootstrap: probe('bootstrap', async () => {
      const { records } = await keyspace.records.get(['/registry/namespaces/default'], { type: 'linearizable' });
      if (records[0] === undefined) throw new Error('the bootstrap objects are not there yet');
    }),
  };
}
