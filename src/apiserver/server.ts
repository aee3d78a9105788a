import { membersClient, seatClaimer } from '../keyspace/connect.ts';
import type { ShardedTenant } from '../keyspace/routing/tenant-routes.ts';
import { SERVER_USER, type TenantUid } from '../machinery/api/identity.ts';
import type { Bindings } from '../protocol/bindings.ts';
import { traitsOf } from '../protocol/cluster-traits.ts';
import type { TelemetryClient } from '../protocol/services/telemetry.ts';
import { sleep } from '../util/delay.ts';
import { documentCache } from './aggregation/documents.ts';
import { createApp, createLoopbackApp } from './app.ts';
import { Auditor } from './audit/index.ts';
import { auditSinks } from './audit/sinks.ts';
import { parseAuditPolicy } from './config/audit/policy.ts';
import { FlowControl } from './flowcontrol/index.ts';
import type { IngressProxy } from './ingress/index.ts';
import { Metrics } from './metrics/metrics.ts';
import { type Reporters, reportersOf } from './metrics/reporters.ts';
import { metricSources } from './metrics/sources.ts';
import { currentTelemetry } from './metrics/telemetry.ts';
import { clusterOutbound } from './nodes/outbound.ts';
import { Tunnels } from './nodes/tunnel.ts';
import type { Outbound } from './outbound/index.ts';
import { cachedGeneration } from './policy/bundle.ts';
import type { ClientRequest } from './request/client-request.ts';
import type { AppDeps } from './routes/deps.ts';
import { TENANCY_GROUP } from './tenants/cluster-resource.ts';

const clock = {
  now: () => Date.now(),
  sleep,
};

type Keep = (work: Promise<unknown>) => void;
type Fetch = (request: ClientRequest) => Promise<Response>;

/** A cluster's API server in one isolate, for one version of its settings. */
export interface Server extends Pick<AppDeps, 'config' | 'stored'> {
  /** Serves clients. */
  fetch: Fetch;
  /** Serves calls of the process itself, past authentication. */
  loopback: Fetch;
  /** Serves the visitors of Ingresses. */
  ingress: Fetch;
}

/** A cluster's metrics in one isolate. They outlast changes of its settings. */
export interface Instruments extends Pick<AppDeps, 'metrics'>, Reporters {
  telemetry: TelemetryClient | undefined;
}

export function instrumentsOf(env: Bindings, shards: () => ShardedTenant, keep: Keep): Instruments {
  const tenant = shards();
  const metrics = new Metrics(new Date());
  const telemetry = currentTelemetry(env, tenant, () => cachedGeneration(tenant.uid as TenantUid), keep);
  return { metrics, telemetry, ...reportersOf(env, shards, metrics, { ...clock, keep }, telemetry) };
}

export interface ServerOptions
  extends Instruments,
    Pick<AppDeps, 'config' | 'stored' | 'keyspace' | 'settingsRevision' | 'onError'>,
    Pick<AppDeps, 'management' | 'deployment'> {
  shards: () => ShardedTenant;
  keep: Keep;
}

export function createServer(env: Bindings, options: ServerOptions): Server {
  const { config, stored, metrics, shards, keep } = options;
  const seats = config.maxRequestsInflight + config.maxMutatingRequestsInflight;
  const claim = seatClaimer(env, shards());
  const tunnels = new Tunnels(env, config.tenant.uid);
  const outbound = clusterOutbound(env, config, () => options.keyspace(config.tenant.uid as TenantUid));
  let proxy: IngressProxy | undefined;
  const edge = async (): Promise<IngressProxy> => {
    const loaded = proxy ? undefined : await import('./ingress/index.ts');
    proxy ??= new loaded!.IngressProxy({ ...options, tunnels });
    return proxy;
  };
  const deps: AppDeps = {
    ...options,
    members: (_: TenantUid, shard: string) => membersClient(env, shards(), shard),
    flowControl: new FlowControl(
      seats,
      { now: clock.now, metrics: metrics.flows, claim, keep },
      config.requestTimeoutMilliseconds,
    ),
    now: () => new Date(),
    outbound,
    tunnels,
    edge,
    documents: documentCache(),
    sources: metricSources(env, config.tenant.uid, shards().placement),
    auditor: auditorOf(env, options, outbound),
  };
  const loopback = lazyApp(() => createLoopbackApp(deps, SERVER_USER));
  const fetch = lazyApp(() => createApp({ ...deps, loopbackFetch: loopback }));
  const ingress: Fetch = async (request) => (await edge()).serve(request);
  return { config, stored, fetch, loopback, ingress };
}

/** Most isolates use only one of a server's two apps. */
function lazyApp(create: () => ReturnType<typeof createApp>): Fetch {
  let app: ReturnType<typeof createApp> | undefined;
  return async (request) => {
    app ??= create();
    return app.fetch(request as Request);
  };
}

/** Auditing as the configuration says. Throws where its policy is wrong. */
function auditorOf(
  env: Bindings,
  { config, metrics, telemetry, keep }: ServerOptions,
  outbound: Outbound,
): Auditor | undefined {
  const { auditPolicy } = config;
  if (auditPolicy === '') return undefined;
  const runtime = { ...clock, keep, enqueue: telemetry?.enqueueAudit };
  const sinks = auditSinks(config, { logService: env.AUDIT_LOG, outbound, runtime, counts: metrics });
  const { name, uid } = config.tenant;
  const annotations = traitsOf(uid).annotatesAuditEvents
    ? { [`${TENANCY_GROUP}/cluster`]: name, [`${TENANCY_GROUP}/uid`]: uid }
    : undefined;
  return new Auditor(parseAuditPolicy(auditPolicy), sinks, metrics, annotations);
}
