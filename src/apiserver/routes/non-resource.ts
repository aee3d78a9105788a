/** The handlers of the routes in `request/non-resource-routes.ts`. */

import { methodNotAllowed, unauthorized } from '../../machinery/status/status.ts';
import { ownValue } from '../../util/own.ts';
import { serveConfiguration, serveKeys } from '../authn/issuer.ts';
import { servedApis } from '../config/served-apis.ts';
import { isDiscoverable } from '../config/service-accounts.ts';
import { readBody } from '../context/body.ts';
import type { RequestContext } from '../context/context.ts';
import { unknownPath } from '../discovery/routes.ts';
import { dumpOf } from '../flowcontrol/dump.ts';
import type { RequestPolicy } from '../policy/guard.ts';
import { remainingMs } from '../policy/issued-credentials.ts';
import type { NonResourceRoute } from '../request/non-resource-routes.ts';
import { byQuorum, type Confirmation, ifReachable, inBackground, passively } from './confirmation.ts';
import type { AppDeps, PathHandler } from './deps.ts';
import { serveDiscovery } from './discovery.ts';
import { serveOwnNamespaces } from './own-namespaces.ts';
import { changeReplicas, showReplicas } from './replicas.ts';

interface Route {
  /** Absent where the handler checks the credential against storage itself. */
  confirm?: Confirmation;
  /** By method, or one handler for all: kube-apiserver ignores the method on most of its paths. */
  serve: PathHandler | Readonly<Record<string, PathHandler>>;
}

/** Loads a module of handlers on first use. */
const lazy =
  <Name extends string>(load: (deps: AppDeps) => Promise<Record<Name, PathHandler>>) =>
  (name: Name): PathHandler =>
  async (ctx, policy, deps) =>
    (await load(deps))[name](ctx, policy, deps);

const agent = lazy(({ management }) => management.agent());
const host = lazy(({ management }) => management.host());
const ingress = lazy(() => import('./ingress.ts'));
const webhooks = lazy(() => import('./webhooks.ts'));
const signIn = lazy(({ management }) => management.signIn());
const serveMetrics: PathHandler = async (...args) => (await import('./metrics.ts')).serveMetrics(...args);
const serveOverview: PathHandler = async (ctx, _policy, deps) =>
  (await import('./overview.ts')).serveOverview(ctx, deps);

const serveDump: PathHandler = async ({ info, url, tenant }, policy, { config, flowControl }) =>
  config.priorityAndFairness
    ? dumpOf(info.params.dump!, url.searchParams, flowControl.levels(tenant, policy.bundle.flows).all)
    : undefined;

/** The route exists only while the issuer is discoverable. */
const issuer = (serve: typeof serveConfiguration): Route => ({
  confirm: passively,
  serve: async ({ request, info }, _policy, { config }) => {
    if (!isDiscoverable(config.serviceAccountIssuer)) return undefined;
    if (request.method !== 'GET') throw methodNotAllowed();
    return serve(config, request, info.prefix);
  },
});

const page: Route = { confirm: passively, serve: serveDiscovery };
const resources: Route = { confirm: byQuorum, serve: serveDiscovery };
const health: Route = { confirm: inBackground, serve: serveDiscovery };
const unknown: Route = { confirm: passively, serve: async () => undefined };

const ROUTES: Readonly<Record<NonResourceRoute, Route>> = {
  '/': page,
  '/index.html': page,
  '/flagz': page,
  '/statusz': page,
  '/api': resources,
  '/api/v1': resources,
  '/apis': resources,
  '/apis/': resources,
  '/apis/{group}': resources,
  '/apis/{groupVersion}': resources,
  '/openapi/v2': resources,
  '/openapi/v3': resources,
  '/openapi/v3/{document}': resources,
  '/{health}': health,
  '/{health}/{check}': health,
  '/version': { confirm: ifReachable, serve: serveDiscovery },
  '/metrics': { confirm: passively, serve: serveMetrics },
  '/metrics/slis': { confirm: passively, serve: serveMetrics },
  '/openid/v1/jwks': issuer(serveKeys),
  '/.well-known/openid-configuration': issuer(serveConfiguration),
  '/debug/api_priority_and_fairness/{dump}': { confirm: passively, serve: serveDump },
  '/gunwale/overview': { confirm: passively, serve: { GET: serveOverview } },
  '/gunwale/nodes': { confirm: passively, serve: { GET: agent('serveNodes') } },
  '/gunwale/shards/{shard}/replicas': { confirm: passively, serve: { GET: showReplicas, POST: changeReplicas } },
  '/gunwale/ingress': { confirm: passively, serve: { GET: ingress('serveIngressState') } },
  '/gunwale/ingress/names': { confirm: byQuorum, serve: { GET: ingress('serveIngressNames') } },
  '/gunwale/ingress/links': { serve: { POST: ingress('serveIngressLinks') } },
  '/gunwale/ingress/routes': { confirm: byQuorum, serve: { GET: ingress('serveRouteReport') } },
  '/gunwale/ingress/probes': { confirm: byQuorum, serve: { GET: ingress('serveIngressProbes') } },
  '/gunwale/webhooks': { confirm: byQuorum, serve: { GET: webhooks('serveWebhooks') } },
  '/gunwale/webhooks/probes': { confirm: byQuorum, serve: { GET: webhooks('serveWebhookProbes') } },
  '/gunwale/console/links': { serve: { POST: signIn('serveLink') } },
  '/gunwale/console/session': { serve: { POST: signIn('serveSignIn'), DELETE: signIn('serveSignOut') } },
  '/gunwale/console/namespaces': { confirm: byQuorum, serve: { GET: serveOwnNamespaces } },
  '/gunwale/v1/agent/join': { serve: { POST: agent('serveJoin') } },
  '/gunwale/v1/agent/credential': { serve: { POST: agent('serveCredential') } },
  '/gunwale/v1/agent/settings': { serve: { POST: agent('serveSettings') } },
  '/gunwale/v1/agent/tunnel': { serve: { GET: agent('serveTunnel') } },
  '/gunwale/v1/agent/stream': { serve: { GET: agent('serveAgentStream') } },
  '/gunwale/v1/host': { confirm: passively, serve: { GET: host('serveHost') } },
  '/gunwale/v1/host/sync': { serve: { POST: host('serveHostSync') } },
  '/gunwale/v1/host/changes': { confirm: passively, serve: { GET: host('serveHostChanges') } },
  '/gunwale/v1/host/token': { serve: { POST: host('serveHostToken') } },
};

/** It precedes every confirmation, because a client could hold its body back until its access has ended. */
async function awaitBody({ request, now }: RequestContext, { endsWith }: RequestPolicy): Promise<void> {
  await readBody(request);
  if (endsWith !== undefined && remainingMs(endsWith, now()) <= 0) throw unauthorized();
}

export async function serveNonResource(ctx: RequestContext, policy: RequestPolicy, deps: AppDeps): Promise<Response> {
  const { confirm, serve } = ownValue<Route>(ROUTES, ctx.info.route) ?? unknown;
  const handler = typeof serve === 'function' ? serve : ownValue(serve, ctx.request.method);
  if (typeof serve !== 'function' && handler !== undefined && ctx.request.method === 'POST')
    await awaitBody(ctx, policy);
  await confirm?.(ctx, policy, deps);
  if (handler === undefined) throw methodNotAllowed();
  return (await handler(ctx, policy, deps)) ?? unknownPath(ctx.info.path, servedApis(deps.config));
}
