import type { TenantRef } from '../apiserver/tenants/tenant.ts';
import { purgeShard } from '../keyspace/routing/purge.ts';
import type { Bindings } from '../protocol/bindings.ts';
import { logPlatformError } from '../protocol/platform-errors.ts';
import { type LoopsInstance, loopsObject } from '../protocol/services/loops-object.ts';
import { telemetryClient } from '../protocol/services/telemetry.ts';
import { usageNamespace } from '../protocol/services/usage.ts';
import { within } from '../protocol/within.ts';

const TIMEOUT_MS = 5_000;
/** Besides the first. */
const MAX_REPLACED = 64;

async function purgeLoops(env: Bindings, { uid }: TenantRef, instance: LoopsInstance): Promise<void> {
  const response = await loopsObject(env, uid, instance)?.fetch('http://loops/purge', { method: 'POST' });
  if (response?.ok === false) throw new Error(`the ControlLoops object responded with ${response.status}`);
}

async function purgeTelemetry(env: Bindings, { uid, placement }: TenantRef, generation: number): Promise<void> {
  const address = { instance: generation, location: placement.locations[0] };
  await telemetryClient(env, uid, () => address, usageNamespace(env))?.purge();
}

const bestEffort = (erasure: Promise<void>): Promise<void> =>
  within(TIMEOUT_MS, erasure).catch((error: unknown) => logPlatformError('erasing replaced objects', error));

/**
 * Erases a tenant's objects. The replicas go first, so that nothing notifies the control loops afterwards. An object that
 * was replaced, or is named after a location, may be gone for good, so it cannot fail the purge.
 */
export async function purge(env: Bindings, ref: TenantRef, lost?: readonly number[]): Promise<void> {
  const generation = await purgeShard(env, ref, lost);
  const replaced = Array.from(
    { length: Math.min(generation, MAX_REPLACED + 1) },
    (_, index) => index && generation - index,
  );
  const attempts = [
    ...replaced.flatMap((each) => [purgeLoops(env, ref, each), purgeTelemetry(env, ref, each)]),
    // These hold the standby's alarm, and the state of runs that the first object could not take.
    ...[...new Set(ref.placement.locations)].map((location) => purgeLoops(env, ref, location)),
  ].map(bestEffort);
  await Promise.all([purgeLoops(env, ref, generation).then(() => purgeTelemetry(env, ref, generation)), ...attempts]);
}
