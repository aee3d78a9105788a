import type { TenantRef } from '../apiserver/tenants/tenant.ts';
import { purgeShard } from '../keyspace/purge.ts';
import type { Bindings } from '../protocol/bindings.ts';
import { loopsObject } from '../protocol/loops-object.ts';
import { logPlatformError } from '../protocol/platform-errors.ts';
import { telemetryClient } from '../protocol/telemetry.ts';
import { usageNamespace } from '../protocol/usage.ts';
import { within } from '../protocol/within.ts';

const TIMEOUT_MS = 5_000;
/** Earlier ones have erased themselves, if they ever ran again. */
const MAX_REPLACED = 16;

async function purgeLoops(env: Bindings, { uid }: TenantRef, generation: number): Promise<void> {
  const response = await loopsObject(env, uid, generation)?.fetch('http://loops/purge', { method: 'POST' });
  if (response?.ok === false) throw new Error(`the ControlLoops object responded with ${response.status}`);
}

/**
 * Erases a tenant's objects. The replicas go first, so that nothing notifies the control loops afterwards. An object that
 * was replaced may be gone for good, so it cannot fail the purge.
 */
export async function purge(env: Bindings, ref: TenantRef, lost?: readonly number[]): Promise<void> {
  const generation = await purgeShard(env, ref, lost);
  const replaced = Array.from({ length: Math.min(generation, MAX_REPLACED) }, (_, index) =>
    within(TIMEOUT_MS, purgeLoops(env, ref, generation - 1 - index)).catch((error: unknown) =>
      logPlatformError('erasing replaced controllers', error),
    ),
  );
  await Promise.all([purgeLoops(env, ref, generation), ...replaced]);
  await telemetryClient(env, ref.uid, ref.placement, usageNamespace(env))?.purge();
}
