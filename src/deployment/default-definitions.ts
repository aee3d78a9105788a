import { installDefinitionsIfRoom } from '../apiserver/bootstrap/gateway-install.ts';
import { parseMarker } from '../apiserver/bootstrap/marker.ts';
import { MARKER } from '../apiserver/config/bootstrap-marker.ts';
import type { Tenant } from '../apiserver/tenants/tenant.ts';

/**
 * Creates the CRDs of `gatewayApi` in an existing cluster whose settings change without a write, before its first request
 * is served. Unless the server has restarted or the setting is new, it wakes no replica and restores no deleted CRD.
 */
export async function installConfiguredDefinitions(tenant: Tenant, restarted: boolean): Promise<void> {
  if (!tenant.source.given(undefined).gatewayApi) return;
  const { records } = await tenant.view().passive.records.get([MARKER], { type: 'linearizable' });
  if (!restarted && parseMarker(records[0])?.synced?.gatewayApi) return;
  const stored = await tenant.settings('passive');
  // The end of a suspension or restore creates them.
  if (stored?.state === undefined) await installDefinitionsIfRoom(await tenant.config(), tenant.keyspace(), new Date());
}
