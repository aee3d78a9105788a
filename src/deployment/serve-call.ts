import { errorPage } from '../apiserver/ingress/error-page.ts';
import { currentPolicy } from '../apiserver/policy/bundle.ts';
import type { Call } from './call.ts';
import type { TenantRuntime } from './runtime.ts';

/** Serves a call in this isolate, the shared Worker's or the cluster's own. Throws if the cluster is not serving. */
export function serveCall(runtime: TenantRuntime, { access, request }: Call): Promise<Response> {
  switch (access) {
    case 'client':
      return runtime.fetch(request);
    case 'operator':
      return runtime.fetch(request, 'loopback');
    case 'unbootstrapped':
      return runtime.serverFor(undefined).then((server) => server.fetch(request));
    case 'ingress':
      return runtime
        .recentServer()
        .then((server) => server.ingress(request))
        .catch((error: unknown) => errorPage(error, request));
    case 'controller':
      return runtime.call(request, () => runtime.servingServer());
    case 'management':
      return runtime.call(request, async () => {
        const server = (await runtime.server()) ?? (await runtime.server(currentPolicy));
        return runtime.suspended ? undefined : server;
      });
  }
}
