/** `--suspend`: no request is served and no control loop runs until the named clusters are suspended. */

import { CLUSTERS_PATH, type ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { operatorToken } from '../../apiserver/tenants/root-key.ts';
import { SYSTEM_TENANT } from '../../apiserver/tenants/settings.ts';
import { connectLoops, serve } from '../../deployment/index.ts';
import { publishedTenant } from '../../management/lifecycle/objects.ts';
import { storeSuspension } from '../../management/lifecycle/runs/suspension.ts';
import type { Bindings } from '../../protocol/bindings.ts';
import { Settlement } from '../../util/settled-elsewhere.ts';
import { launcherBindings } from './launcher-bindings.ts';

let hold = launcherBindings.GUNWALE_HOLD ? new Settlement() : undefined;

/** Undefined once the clusters may run. */
export const untilReleased = (): Promise<void> | undefined => hold?.wait();

/** Responds with 204, or with the Status of the first request that failed. */
export async function suspendAtStart(names: readonly string[], env: Bindings): Promise<Response> {
  const deployment = connectLoops(env, env.LOOPS!.idFromName(SYSTEM_TENANT)).deployment!;
  const headers = {
    authorization: `Bearer ${await operatorToken(env.GUNWALE_ROOT_KEY!)}`,
    'content-type': 'application/merge-patch+json',
    'user-agent': 'gunwale',
  };
  const body = JSON.stringify({ spec: { suspended: true } });
  for (const name of names) {
    const url = `https://localhost/clusters/system${CLUSTERS_PATH}/${name}`;
    const response = await serve(new Request(url, { method: 'PATCH', headers, body }), env);
    if (!response.ok) return response;
    // The controller is held too, because it may be what hangs. It sets the condition later.
    const cluster = await response.json<ClusterObject>();
    const tenant = await publishedTenant(deployment, cluster);
    if (tenant !== undefined) await storeSuspension({ tenant, cluster }, true);
  }
  hold?.resolve();
  hold = undefined;
  return new Response(null, { status: 204 });
}
