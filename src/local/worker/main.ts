/** The entry point of `gunwale start`: the deployed Worker, and what the launcher needs to control it. */

import '../../util/freeze-prototypes.ts';
import type { ClientRequest } from '../../apiserver/request/client-request.ts';
import { VERSION_PATH } from '../../apiserver/tenants/management.ts';
import { serve } from '../../deployment/index.ts';
import { clusterScript } from '../../deployment/isolates/script.ts';
import { RunningCluster } from '../../deployment/running.ts';
import type { Bindings } from '../../protocol/bindings.ts';
import { shutdown } from '../../util/shutdown.ts';
import { watchQuota } from '../../util/watch-quota.ts';
import { ControlLoops as DeployedLoops } from '../../worker.ts';
import { launcherBindings } from './launcher-bindings.ts';
import { handleLauncherMessage } from './launcher-messages.ts';
import { untilReleased } from './suspend-at-start.ts';

export { ClusterGateway } from '../../deployment/isolates/gateway.ts';
export * from '../../worker.ts';

// This one isolate takes the watches that Cloudflare spreads over many.
watchQuota.disable();
shutdown.enabled = true;
clusterScript.text = launcherBindings.CLUSTER_SCRIPT;

const { GUNWALE_MARKER: marker } = launcherBindings;
const running = new RunningCluster((name) => marker && console.log(marker + name), clusterScript.text === undefined);

function serveClient(request: ClientRequest, env: Bindings): Promise<Response> {
  const held = untilReleased();
  // `--dry-run` holds everything but the check of a version change.
  if (held && new URL(request.url).pathname !== VERSION_PATH) return held.then(() => serveClient(request, env));
  return running.serve(request, (noting) => serve(noting, env));
}

export class ControlLoops {
  readonly #loops: InstanceType<typeof DeployedLoops>;

  constructor(ctx: DurableObjectState, env: Bindings) {
    this.#loops = new DeployedLoops(ctx, env);
  }

  async fetch(request: Request): Promise<Response> {
    // Creating `system` waits for this call, which runs no loop.
    if (!request.url.endsWith('/report-sizes')) await untilReleased();
    return this.#loops.fetch(request);
  }

  async alarm(): Promise<void> {
    await untilReleased();
    await this.#loops.alarm();
  }
}

export default {
  async fetch(request, env): Promise<Response> {
    // Only the launcher can set `cf`.
    if (request.cf?.launcher === true) return handleLauncherMessage(await request.json(), env);
    return serveClient(request, env);
  },
} satisfies ExportedHandler<Bindings>;
