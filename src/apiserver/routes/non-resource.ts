import { UNAUTHENTICATED_STALE_MS } from '../../keyspace/view.ts';
import { ANONYMOUS } from '../../machinery/api/identity.ts';
import { StatusError } from '../../machinery/status/status.ts';
import { isAgentPath } from '../../protocol/tunnel.ts';
import { ExpiringCache } from '../../util/cache.ts';
import { AggregatedDocuments } from '../aggregation/documents.ts';
import { serveAggregated } from '../aggregation/serve.ts';
import { serveIssuer } from '../authn/issuer.ts';
import { externalAddress } from '../config/fields/keys.ts';
import { advertisedAddress } from '../config/fields/network.ts';
import { isServed, servedApis } from '../config/served-apis.ts';
import type { RequestContext } from '../context/context.ts';
import { answerDiscovery, unknownPath } from '../discovery/routes.ts';
import { dumpOf } from '../flowcontrol/dump.ts';
import { isMetricsPath, OVERVIEW_PATH } from '../metrics/paths.ts';
import { unreachable } from '../outbound/index.ts';
import { passivePolicy } from '../policy/bundle.ts';
import type { RequestPolicy } from '../policy/guard.ts';
import { NODES_PATH } from '../tenants/nodes.ts';
import { pathPrefixOf } from '../tenants/resolve.ts';
import { isSignInPath } from '../tenants/sign-in.ts';
import type { AppDeps } from './deps.ts';
import { healthProbes } from './health-probes.ts';
import { serveReplicas } from './replicas.ts';

/** Paths whose answers tell which resources there are, so that the policy must be current. */
const RESOURCES = /^\/(apis?|openapi)(\/|$)/;
const OPENAPI_3 = /^\/openapi\/v3\/(.+)$/;
const GROUP_VERSION = /^\/apis\/([^/]+\/[^/]+)\/*$/;
/** Paths that must respond without the replicas. */
const PUBLIC = /^\/(version|healthz|livez|readyz)(\/|$)/;

const VERSION = /^\/version\/?$/;
const VERSION_WAIT_MS = 1000;

/** Tenants whose policy a request for a public path has refreshed lately. */
const refreshed = new ExpiringCache<true>(200, UNAUTHENTICATED_STALE_MS);

/** The version follows the settings, but is served from the cached ones if no replica responds in time. */
function confirmIfReachable(policy: RequestPolicy, keep: AppDeps['keep']): Promise<void> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(resolve, VERSION_WAIT_MS);
    const failed = (error: unknown): void =>
      error instanceof StatusError && error.status.code! < 500 ? reject(error) : resolve();
    const confirmed = policy
      .confirmPassively()
      .then(resolve, failed)
      .finally(() => clearTimeout(timer));
    keep?.(confirmed);
  });
}

/** Brings the policy up to date, as cheaply as the path allows. */
async function confirmPolicy(
  { info, user, tenant }: RequestContext,
  policy: RequestPolicy,
  { keep, onError }: AppDeps,
): Promise<void> {
  if (RESOURCES.test(info.path) && user.name !== ANONYMOUS) return policy.confirm();
  if (!PUBLIC.test(info.path)) return policy.confirmPassively();
  if (VERSION.test(info.path) && user.name !== ANONYMOUS) return confirmIfReachable(policy, keep);
  if (refreshed.get(tenant, Date.now())) return;
  refreshed.set(tenant, true, Date.now());
  keep?.(passivePolicy(tenant, policy.bare).catch((error: unknown) => onError?.(error)));
}

/** What other servers say of themselves; undefined where there are none. */
function documentsOf(ctx: RequestContext, { documents: cache }: AppDeps): AggregatedDocuments | undefined {
  const { policy, config, keyspace, tenant, outbound = unreachable, now } = ctx;
  const versions = policy?.bundle.aggregated;
  if (versions === undefined || versions.size === 0 || config === undefined || cache === undefined) return undefined;
  return new AggregatedDocuments(versions.values(), { tenant, keyspace, config, outbound, now, cache });
}

/** Whose document of OpenAPI 3 a path asks for, where it is not one of this server's. */
async function describerOf({ info, policy, config }: RequestContext, documents: AggregatedDocuments | undefined) {
  const name = OPENAPI_3.exec(info.path)?.[1];
  if (name === undefined || documents === undefined) return undefined;
  const groupVersion = name.replace(/^apis?\//, '');
  if (isServed(config, groupVersion) || policy?.bundle.resources.has(groupVersion)) return undefined;
  return (await documents.openApi()).get(name)?.version;
}

/** Answers a request that is for no resource: discovery, OpenAPI, health, version, metrics. */
export async function serveNonResource(ctx: RequestContext, deps: AppDeps): Promise<Response> {
  const { request, url, info, policy } = ctx;
  if (policy === undefined) throw new TypeError('a request without a policy cannot be answered');
  if (isAgentPath(info.path)) return (await import('./agent.ts')).serveAgent(ctx, policy, deps);
  if (isSignInPath(info.path)) return (await import('./sign-in.ts')).serveSignIn(ctx, policy, deps);
  await confirmPolicy(ctx, policy, deps);
  if (info.path === OVERVIEW_PATH) return (await import('./overview.ts')).serveOverview(ctx, deps);
  if (info.path === NODES_PATH) return (await import('./agent.ts')).serveNodes(ctx, policy, deps);
  if (isMetricsPath(info.path)) return (await import('./metrics.ts')).serveMetrics(ctx, policy, deps);
  const issued = await serveIssuer(deps.config, request, info.path);
  if (issued !== undefined) return issued;
  const replicas = await serveReplicas(ctx, deps);
  if (replicas !== undefined) return replicas;
  const elsewhere = policy.bundle.aggregated.get(GROUP_VERSION.exec(info.path)?.[1] ?? '');
  if (elsewhere !== undefined) return serveAggregated(ctx, elsewhere);
  const documents = documentsOf(ctx, deps);
  const describer = await describerOf(ctx, documents);
  if (describer !== undefined) return serveAggregated(ctx, describer);
  const dump =
    deps.config.priorityAndFairness &&
    dumpOf(info.path, url.searchParams, deps.flowControl.levels(ctx.tenant, policy.bundle.flows).all);
  if (dump) return dump;
  const { method, headers, signal } = request;
  const answer = answerDiscovery(
    {
      path: info.path,
      pathPrefix: pathPrefixOf(url.pathname),
      method,
      headers,
      signal,
      cf: request.cf,
      query: url.searchParams,
      host: externalAddress(deps.config) ?? advertisedAddress(deps.config) ?? url.host,
      ...(ctx.answered && { answered: ctx.answered }),
    },
    {
      config: deps.config,
      custom: policy.bundle.resources,
      aggregated: policy.bundle.aggregated,
      localVersions: policy.bundle.localVersions,
      ...(documents && { documents }),
      metrics: deps.metrics,
      flags: deps.config.flags,
      health: healthProbes(ctx, policy),
    },
  );
  return (await answer) ?? unknownPath(info.path, servedApis(deps.config));
}
