import type { RequestContext } from '../context/context.ts';
import { checksOf, healthEndpoints, runChecks } from '../discovery/health.ts';
import {
  apiServiceFamilies,
  buildFamilies,
  featureFamilies,
  healthFamilies,
  processFamilies,
  queueFamilies,
  replicaFamilies,
  startTimeFamilies,
  storageFamilies,
  telemetryFamilies,
} from '../metrics/collectors.ts';
import { metricsResponse } from '../metrics/exposition.ts';
import { type Family, snapshotOf } from '../metrics/prometheus.ts';
import type { RequestPolicy } from '../policy/guard.ts';
import type { AppDeps } from './deps.ts';
import { healthProbes } from './health-probes.ts';
import { apiServiceNames, inspectShards } from './inventory.ts';

/** Serves `/metrics` and `/metrics/slis`. */
export async function serveMetrics(ctx: RequestContext, policy: RequestPolicy, deps: AppDeps): Promise<Response> {
  const { metrics, reporter, config } = deps;
  const isHealth = ctx.info.route === '/metrics/slis';
  const current = await (isHealth ? collectHealth(ctx, policy, deps) : collectState(policy, deps));
  const totals = await reporter?.totals();
  const startedAt = totals?.startedAt ?? metrics.startedAt.getTime();
  // One isolate's values in place of the sums would look like a counter reset.
  const hasCounts = reporter === undefined || totals !== undefined;
  const counted = isHealth ? [metrics.healthChecks] : metrics.families();
  const snapshot = [
    ...snapshotOf(hasCounts ? counted : [], totals?.samples),
    ...snapshotOf([...current, ...(hasCounts ? startTimeFamilies(startedAt) : [])]),
    ...snapshotOf(reporter === undefined || isHealth ? [] : telemetryFamilies(hasCounts)),
  ];
  const enabled = snapshot.filter(({ family }) => !config.disabledMetrics?.includes(family.name));
  return metricsResponse(ctx.request, enabled, startedAt);
}

async function collectState(policy: RequestPolicy, deps: AppDeps): Promise<Family[]> {
  const { metrics, sources, config } = deps;
  const [storage, queues = [], process] = await Promise.all([
    collectStorage(policy, deps),
    sources?.queues(policy.bundle.generation.number),
    sources?.process(),
  ]);
  metrics.flows.advance(deps.now().getTime());
  metrics.requests.initialize();
  metrics.admission.podSecurity.initialize();
  metrics.loops.initialize(queues.map(({ name }) => name));
  return [
    ...queueFamilies(queues),
    ...storage,
    ...buildFamilies(config.kubernetesVersion),
    ...featureFamilies(config),
    ...processFamilies(process),
  ];
}

async function collectStorage(policy: RequestPolicy, deps: AppDeps): Promise<Family[]> {
  const [shards, apiServices] = await Promise.all([inspectShards(policy, deps), apiServiceNames(policy)]);
  // A local APIService is always available; the policy has the state of the others, which replaces that value.
  const services = [...apiServices.map((name) => ({ name, available: true })), ...policy.bundle.aggregated.values()];
  return [...apiServiceFamilies(services), ...storageFamilies(shards, deps.config), ...replicaFamilies(shards)];
}

/** Runs the checks, because the isolate that served the last probe may be another one. */
async function collectHealth(ctx: RequestContext, policy: RequestPolicy, { metrics }: AppDeps): Promise<Family[]> {
  const failures = await runChecks(healthEndpoints.flatMap(checksOf), healthProbes(ctx, policy));
  const checks = healthEndpoints.flatMap((type) =>
    checksOf(type).map(({ name }) => ({ name, type, passed: failures.get(name) === undefined })),
  );
  for (const { name, type } of checks) metrics.healthChecks.add([name, 'success', type], 0);
  return healthFamilies(checks);
}
