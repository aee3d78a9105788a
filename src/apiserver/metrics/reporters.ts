import type { ShardedTenant } from '../../keyspace/routing/tenant-routes.ts';
import type { Bindings } from '../../protocol/bindings.ts';
import { type TelemetryClient, telemetryClient } from '../../protocol/services/telemetry.ts';
import type { ShardMap } from '../../protocol/services/usage.ts';
import type { Metrics } from './metrics.ts';
import { MetricsReporter, type ReporterRuntime } from './reporter.ts';

/** At most one of them. */
export interface Reporters {
  /** Reports metrics and usage. */
  reporter?: MetricsReporter | undefined;
  /** Where this isolate is the only one, its metrics stay in memory. */
  usageReporter?: MetricsReporter | undefined;
}

export function reportersOf(
  env: Bindings,
  tenant: () => ShardedTenant,
  metrics: Metrics,
  runtime: ReporterRuntime,
  telemetry: TelemetryClient | undefined,
): Reporters {
  const map = (): ShardMap => {
    const { replicas, placement, shards } = tenant();
    return { replicas, placement, shards };
  };
  if (telemetry !== undefined) return { reporter: new MetricsReporter(metrics, telemetry, runtime, map) };
  const meter = telemetryClient(env, tenant().uid, undefined, env.USAGE);
  const usageOnly = { samples: () => [], activity: { take: () => [] }, usage: metrics.usage };
  return { usageReporter: meter && new MetricsReporter(usageOnly, meter, runtime, map) };
}
