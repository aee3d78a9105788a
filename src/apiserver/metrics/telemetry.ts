import { remindLeader } from '../../keyspace/client/remind.ts';
import { routeOf, type ShardedTenant } from '../../keyspace/routing/tenant-routes.ts';
import { MAIN } from '../../keyspace/shared/shards.ts';
import type { Bindings } from '../../protocol/bindings.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import { type TelemetryClient, telemetryClient } from '../../protocol/services/telemetry.ts';
import type { Keep } from '../../protocol/wire/channel.ts';
import { TokenBucket } from '../../util/token-bucket.ts';

const REMINDER_MS = 10_000;

/** Calls the Telemetry object of the generation that this isolate saw last, and tells the leader when that fails. */
export function currentTelemetry(
  env: Bindings,
  tenant: ShardedTenant,
  cachedGeneration: () => number | undefined,
  keep: Keep,
): TelemetryClient | undefined {
  if (env.TELEMETRY === undefined) return undefined;
  const route = routeOf(env, tenant, MAIN)!;
  const reminders = new TokenBucket(1, REMINDER_MS);
  const onFailure = (): void => {
    if (!reminders.take(Date.now())) return;
    keep(remindLeader(route, 'telemetry').catch((error: unknown) => logPlatformError('reminding the leader', error)));
  };
  let instance = 0;
  const current = telemetryClient(env, tenant.uid, () => {
    instance = cachedGeneration() ?? instance;
    return { instance, location: route.placement?.locations[0], onFailure };
  })!;
  const spare = telemetryClient(env, tenant.uid, () => {
    const location = route.placement?.locations.at(-1);
    return { instance: location ?? instance, location };
  })!;
  return { ...current, enqueueAudit: (events) => current.enqueueAudit(events).catch(() => spare.enqueueAudit(events)) };
}
