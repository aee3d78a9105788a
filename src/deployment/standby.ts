/** Both ends of the controllers' standby alarm; see `durable-objects/control-loops/standby.ts`. */

import { ifAbsent } from '../apiserver/tenants/settings.ts';
import { remindLeader } from '../keyspace/client/remind.ts';
import type { Route } from '../keyspace/routing/route.ts';
import { routeOf } from '../keyspace/routing/tenant-routes.ts';
import { MAIN } from '../keyspace/shared/shards.ts';
import type { Bindings } from '../protocol/bindings.ts';
import { type Location, replicaLocations } from '../protocol/groups/placement.ts';
import { loopsObject } from '../protocol/services/loops-object.ts';
import { within } from '../protocol/within.ts';
import type { TenantRuntime } from './runtime.ts';

const TIMEOUT_MS = 3_000;

const routeTo = (env: Bindings, runtime: TenantRuntime): Route => routeOf(env, runtime.shards(), MAIN)!;

/** `own`: where the controllers are, unless it is the first location. */
export async function setStandby(
  env: Bindings,
  runtime: TenantRuntime,
  own: Location | undefined,
  delayMs: number,
): Promise<void> {
  const { multiRegion, placement, tenant } = routeTo(env, runtime);
  if (!multiRegion) return;
  const locations = [...new Set(replicaLocations(placement!))];
  // A successor has usually left the first location because that failed.
  const [first, second] = locations.filter((location) => location !== (own ?? locations[0])).reverse();
  const url = `http://loops/standby?delay=${delayMs}`;
  const post = (location: Location): Promise<Response> =>
    within(TIMEOUT_MS, loopsObject(env, tenant, location, location)!.fetch(url, { method: 'POST' }));
  await post(first!).catch((error: unknown) => (second === undefined ? Promise.reject(error) : post(second)));
}

export async function fireStandby(env: Bindings, runtime: TenantRuntime): Promise<void> {
  await remindLeader(routeTo(env, runtime), 'controllers').catch(ifAbsent);
}
