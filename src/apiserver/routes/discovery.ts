import type { AggregatedVersion } from '../../machinery/api/api-service.ts';
import { AggregatedDocuments } from '../aggregation/documents.ts';
import { serveAggregated } from '../aggregation/serve.ts';
import { withSimulatedMetrics } from '../aggregation/simulated-metrics/version.ts';
import { externalAddress } from '../config/fields/keys.ts';
import { advertisedAddress } from '../config/fields/network.ts';
import { isServed } from '../config/served-apis.ts';
import type { RequestContext } from '../context/context.ts';
import { answerDiscovery } from '../discovery/routes.ts';
import type { AppDeps, PathHandler } from './deps.ts';
import { healthProbes } from './health-probes.ts';

/** What other servers say of themselves; undefined where there are none. */
function documentsOf(ctx: RequestContext, { documents: cache }: AppDeps): AggregatedDocuments | undefined {
  const { policy, config, keyspace, tenant, outbound, now } = ctx;
  const versions = withSimulatedMetrics(policy.bundle.aggregated, config);
  if (versions.size === 0 || cache === undefined) return undefined;
  return new AggregatedDocuments(versions.values(), { tenant, keyspace, config, outbound, now, cache });
}

/** Whose document of OpenAPI 3 a path asks for, where it is not one of this server's. */
async function describerOf(
  { info, policy, config }: RequestContext,
  documents: AggregatedDocuments | undefined,
): Promise<AggregatedVersion | undefined> {
  const name = info.params.document;
  if (!name || documents === undefined) return undefined;
  const groupVersion = name.replace(/^apis?\//, '');
  if (isServed(config, groupVersion) || policy.bundle.resources.has(groupVersion)) return undefined;
  return (await documents.openApi()).get(name)?.version;
}

/** Serves discovery, OpenAPI, health and the version, or forwards to the aggregated server that has the document. */
export const serveDiscovery: PathHandler = async (ctx, policy, deps) => {
  const { request, url, info } = ctx;
  const documents = documentsOf(ctx, deps);
  const aggregated = withSimulatedMetrics(policy.bundle.aggregated, ctx.config);
  const elsewhere = aggregated.get(info.params.groupVersion ?? '') ?? (await describerOf(ctx, documents));
  if (elsewhere !== undefined) return serveAggregated(ctx, elsewhere);
  const { method, headers, signal } = request;
  return answerDiscovery(
    {
      info,
      method,
      headers,
      signal,
      cf: request.cf,
      query: url.searchParams,
      host: externalAddress(deps.config) ?? advertisedAddress(deps.config) ?? url.host,
      answered: ctx.answered,
    },
    {
      config: deps.config,
      custom: policy.bundle.resources,
      aggregated,
      localVersions: policy.bundle.localVersions,
      ...(documents && { documents }),
      metrics: deps.metrics,
      flags: deps.config.flags,
      health: healthProbes(ctx, policy),
    },
  );
};
