/** What the metrics of an autoscaler recommend together. */

import { parseLabelSelector } from '../../../apiserver/request/selectors.ts';
import { inNamespace } from '../../../apiserver/resources/change.ts';
import { NO_METRICS, type Problem } from '../../../apiserver/resources/pod-warnings.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { unitsOf } from '../../../machinery/api/quantity.ts';
import { StatusError } from '../../../machinery/status/status.ts';
import type { Requirement } from '../../../protocol/storage/keyspace.ts';
import { type ControllerClient, core } from '../../runtime/client.ts';
import { readList } from '../../runtime/views.ts';
import { limitedBy } from './behavior.ts';
import { evaluate, type Failure, type Reading } from './metrics.ts';
import { CONTAINER_STEPS, MetricsClient } from './metrics-client.ts';
import { rivalsOf } from './overlap.ts';
import { type PodSummary, requestOf, summarizePod } from './pod-summary.ts';
import type { Workload } from './replicas.ts';
import type { Report } from './report.ts';
import type { Scale } from './scale.ts';
import { conditionOf, MetricError, type MetricSpec, type Rules, type Spec } from './types.ts';

const METRIC_STEPS = 3_000;
const DEFAULT_TOLERANCE = 0.1;
/** A selector is kept in a note, and sent in URLs. */
const MAX_SELECTOR_LENGTH = 16 << 10;
/** Of one run. An autoscaler may list any number of metrics. */
const MAX_WARNINGS = 10;
const SIMULATED =
  'simulated nodes have no metrics, so the HPA only keeps the replica count within its bounds (see --simulated-metrics)';

export interface Recommendation {
  /** The metric that asks for the most replicas. Undefined if the size must stay as it is. */
  best?: Reading | undefined;
  /** `until-settled` is for metrics whose changes wake the autoscaler. */
  polls: 'always' | 'until-settled' | 'never';
  rivals?: string[];
}

function inactive(report: Report, reason: string, message: string, error = message): void {
  report.set(conditionOf('ScalingActive', false, reason, message));
  report.warn('FailedComputeMetricsReplicas', error);
}

function parseSelector(selector: string, report: Report): Requirement[] | undefined {
  if (selector === '') {
    report.warn('SelectorRequired', 'selector is required');
    inactive(report, 'InvalidSelector', "the HPA target's scale is missing a selector", 'selector is required');
    return undefined;
  }
  let fault = `it is longer than ${MAX_SELECTOR_LENGTH} characters`;
  try {
    if (selector.length <= MAX_SELECTOR_LENGTH) return parseLabelSelector(selector);
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    fault = error.message;
  }
  const message = `couldn't convert selector into a corresponding internal selector object: ${fault}`;
  report.warn('InvalidSelector', message);
  inactive(report, 'InvalidSelector', message);
  return undefined;
}

function toleranceOf(cluster: ControllerClient, { behavior }: Spec): Workload['tolerance'] {
  const isOn = isEnabled(cluster.connection.config, 'HPAConfigurableTolerance');
  const of = (rules: Rules | undefined): number =>
    isOn && rules?.tolerance !== undefined ? Number(unitsOf(String(rules.tolerance), -9)) / 1e9 : DEFAULT_TOLERANCE;
  return { up: of(behavior?.scaleUp), down: of(behavior?.scaleDown) };
}

/** A metric that failed might have asked for more, so the others may only add replicas. */
function choose(results: (Reading | Failure)[], current: number, report: Report): Reading | undefined {
  const failures = results.filter((result) => 'reason' in result);
  const [best] = results.filter((result) => 'replicas' in result).sort((a, b) => b.replicas - a.replicas);
  report.status.currentMetrics = results.map(
    (result): JsonObject => ('status' in result ? result.status : { type: '' }),
  );
  for (const { reason, message } of failures.slice(0, MAX_WARNINGS)) report.warn(reason, message);
  const [first] = failures;
  if (first !== undefined && (best === undefined || best.replicas < current)) {
    const error = `invalid metrics (${failures.length} invalid out of ${results.length}), first error is: ${first.summary}`;
    inactive(report, first.reason, `the HPA was unable to compute the replica count: ${first.message}`, error);
    return undefined;
  }
  const message = `the HPA was able to successfully calculate a replica count from ${best?.name}`;
  if (best !== undefined) report.set(conditionOf('ScalingActive', true, 'ValidMetricFound', message));
  return best;
}

/** Why a target in per cent of the requests could never be computed for this pod. */
function requestFault({ type, resource, containerResource }: MetricSpec, pod: PodSummary): Problem | undefined {
  const source = resource ?? containerResource;
  if (source === undefined || source.target.averageValue !== undefined) return undefined;
  try {
    requestOf(pod, source.name, source.container);
    return undefined;
  } catch (error) {
    if (!(error instanceof MetricError)) throw error;
    return { reason: `FailedGet${type}Metric`, message: `failed to get ${source.name} utilization: ${error.message}` };
  }
}

/** Argo CD calls an autoscaler Degraded for upstream's reasons, and its older versions wait for ScalingLimited. */
async function reportWithoutMetrics(
  cluster: ControllerClient,
  { metrics = [] }: Spec,
  pods: readonly PodSummary[],
  report: Report,
): Promise<void> {
  let fault: Problem | undefined;
  const live = pods.filter(({ deleting }) => !deleting);
  for (const metric of metrics) {
    await cluster.meter.spend(CONTAINER_STEPS * live.reduce((sum, pod) => sum + pod.containers.length, 0));
    for (const pod of live) fault ??= requestFault(metric, pod);
  }
  const reason = fault && (cluster.connection.config.strictSimulation ? fault.reason : 'MissingResourceRequest');
  const message = fault ? `the HPA would be unable to compute the replica count: ${fault.message}` : SIMULATED;
  report.set(conditionOf('ScalingActive', false, reason ?? NO_METRICS, message), limitedBy('DesiredWithinRange'));
  if (fault !== undefined) report.warn(fault.reason, fault.message);
}

export async function recommend(
  cluster: ControllerClient,
  autoscaler: KubeObject,
  spec: Spec,
  { selector, replicas, existing }: Scale,
  report: Report,
): Promise<Recommendation> {
  const { namespace = '' } = autoscaler.metadata;
  const labels = parseSelector(selector, report);
  if (labels === undefined) return { polls: 'never' };
  const client = await MetricsClient.open(cluster, namespace, spec.metrics ?? []);
  const polls = client.needsPolling ? 'always' : client.isAvailable ? 'until-settled' : 'never';
  const features = cluster.connection.config;
  const rivals = await rivalsOf(cluster, autoscaler, selector);
  if (rivals.length > 0) {
    const all = [...rivals, inNamespace(autoscaler)].sort();
    const owners = isEnabled(features, 'HPAAmbiguityNamesTwo')
      ? `more than one HPA (e.g. [${all.slice(0, 2).join(' ')}])`
      : `multiple HPAs: [${all.join(' ')}]`;
    const message = `pods by selector ${selector} are controlled by ${owners}`;
    report.warn('AmbiguousSelector', message);
    inactive(report, 'AmbiguousSelector', message);
    return { polls, rivals };
  }
  const filter = { namespace, selector: { labels, fields: [] } };
  const view = { name: 'autoscaled-pods', resource: core('pods'), filter, summarize: summarizePod };
  const pods = client.isAvailable || client.isSimulated ? await readList(cluster, view) : [];
  if (client.isSimulated) {
    await reportWithoutMetrics(cluster, spec, pods, report);
    return { polls };
  }
  const workload = { replicas, existing, pods, tolerance: toleranceOf(cluster, spec), now: cluster.now };
  const results: (Reading | Failure)[] = [];
  const containers = pods.reduce((sum, pod) => sum + pod.containers.length, 0);
  for (const metric of spec.metrics ?? []) {
    await cluster.meter.spend(METRIC_STEPS + CONTAINER_STEPS * containers);
    results.push(await evaluate(metric, { client, workload, namespace, selector, features }));
  }
  return { best: choose(results, replicas, report), polls };
}
