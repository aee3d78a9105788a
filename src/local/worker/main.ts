/** The entry point of `gunwale start`: the deployed Worker plus request multiplexing and fan-out for the local TLS proxy. */

import '../../util/freeze-prototypes.ts';
import { serve, useFanOut } from '../../deployment/index.ts';
import type { Bindings } from '../../protocol/bindings.ts';
import { shutdown } from '../../util/shutdown.ts';
import { watchQuota } from '../../util/watch-quota.ts';
import { FanOut, isForFanOut } from './fan-out.ts';
import { handleLauncherMessage } from './launcher-messages.ts';
import { serveSharedRequests, sharedRequestsOffer } from './shared-requests.ts';

export * from '../../worker.ts';

const fanOut = new FanOut();
useFanOut(fanOut);
// This one isolate takes the watches that Cloudflare spreads over many.
watchQuota.disable();
shutdown.enabled = true;

export default {
  async fetch(request, env): Promise<Response> {
    if (isForFanOut(request)) return fanOut.serve(request.signal);
    // Only the launcher can set `cf`.
    if (request.cf?.launcher === true) {
      await handleLauncherMessage(await request.json(), env);
      return new Response(null, { status: 204 });
    }
    const offer = sharedRequestsOffer(request);
    if (offer === undefined) return serve(request, env);
    const { 0: proxy, 1: socket } = new WebSocketPair();
    serveSharedRequests(socket, offer, (shared) => serve(shared, env));
    return new Response(null, { status: 101, webSocket: proxy });
  },
} satisfies ExportedHandler<Bindings>;
