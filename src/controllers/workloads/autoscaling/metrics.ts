/** Evaluates the metrics of an autoscaler, with upstream's statuses and messages. */
import { type Features, isEnabled } from '../../../machinery/api/features.ts';
import type { JsonObject } from '../../../machinery/api/object.ts';
import { formatQuantity } from '../../../machinery/api/quantity.ts';
import { printSelector } from '../deployments/budget-status.ts';
import type { MetricsClient } from './metrics-client.ts';
import { milli } from './pod-summary.ts';
import { byPodAverage, byShare, byUtilization, byValue, type Workload } from './replicas.ts';
import {
  type CustomSource,
  MetricError,
  type MetricId,
  type MetricSpec,
  prefixed,
  type ResourceSource,
} from './types.ts';

export interface Sources {
  client: Pick<MetricsClient, 'resource' | 'pods' | 'object' | 'external'>;
  workload: Workload;
  namespace: string;
  selector: string;
  features?: Features;
}

export interface Reading {
  replicas: number;
  /** How conditions and events name the metric. */
  name: string;
  status: JsonObject;
}

export interface Failure {
  reason: string;
  message: string;
  /** The message, with the metric that it is about. */
  summary: string;
}

const shown = (value: bigint, resource = ''): string =>
  formatQuantity({ unscaled: value, exponent: -3, format: resource === 'memory' ? 'BinarySI' : 'DecimalSI' });

const selectorOf = ({ selector }: MetricId): string => (selector ? printSelector(selector) : 'nil');
const externalName = (metric: MetricId): string => `external metric ${metric.name}(${selectorOf(metric)})`;

async function readResource(
  { target, ...id }: ResourceSource,
  { client, workload, selector }: Sources,
): Promise<Reading> {
  const { name, container } = id;
  const { averageValue, averageUtilization } = target;
  if (averageValue === undefined && averageUtilization === undefined)
    throw new MetricError(
      'invalid resource metric source: neither an average utilization target nor an average value (usage) target was set',
    );
  const { replicas, value, utilization } = await client
    .resource(name, container, selector)
    .catch(prefixed(`unable to get metrics for resource ${name}: `))
    .then((samples) =>
      averageValue === undefined
        ? byUtilization(workload, samples, averageUtilization!, name, container)
        : byPodAverage(workload, samples, milli(averageValue), name),
    )
    .catch(prefixed(`failed to get ${name} ${averageValue === undefined ? 'utilization' : 'usage'}: `));
  const current = {
    averageValue: shown(value, name),
    ...(utilization !== undefined && { averageUtilization: utilization }),
  };
  const relative = `${name} ${container ? 'container ' : ''}resource utilization (percentage of request)`;
  return { replicas, name: utilization === undefined ? `${name} resource` : relative, status: { ...id, current } };
}

async function readPods({ metric, target }: CustomSource, { client, workload, selector }: Sources): Promise<Reading> {
  const samples = await client.pods(metric, selector).catch(prefixed(`unable to get metric ${metric.name}: `));
  const { replicas, value } = byPodAverage(workload, samples, milli(target.averageValue));
  return { replicas, name: `pods metric ${metric.name}`, status: { metric, current: { averageValue: shown(value) } } };
}

function readTotal({ target, ...id }: CustomSource, isShared: boolean, total: bigint, workload: Workload): Reading {
  const field = isShared ? 'averageValue' : 'value';
  const { replicas, value } = (isShared ? byShare : byValue)(workload, total, milli(target[field]));
  const object = isShared ? undefined : id.describedObject;
  const name = object ? `${object.kind} metric ${id.metric.name}` : externalName(id.metric);
  return { replicas, name, status: { ...id, current: { [field]: shown(value) } } };
}

const noTarget = (type: string): MetricError =>
  new MetricError(`invalid ${type} metric source: neither a value target nor an average value target was set`);

async function readObject(source: CustomSource, { client, workload, namespace, features }: Sources): Promise<Reading> {
  const { metric, target, describedObject: object } = source;
  const isShared = target.type === 'AverageValue';
  if (target.type === 'Utilization' || (isShared ? target.averageValue : target.value) === undefined)
    throw noTarget('object');
  const prefix = isEnabled(features, 'HPAObjectMetricErrorOrder')
    ? `unable to get metric ${metric.name} on ${object!.kind} ${namespace}/${object!.name}: `
    : `unable to get metric ${metric.name}: ${object!.kind} on ${namespace} ${object!.name}/`;
  return readTotal(source, isShared, await client.object(metric, object!).catch(prefixed(prefix)), workload);
}

async function readExternal(source: CustomSource, { client, workload, namespace }: Sources): Promise<Reading> {
  const { metric, target } = source;
  if ((target.averageValue ?? target.value) === undefined) throw noTarget('external');
  const prefix = `unable to get external metric ${namespace}/${metric.name}/${selectorOf(metric)}: `;
  const total = await client.external(metric).catch(prefixed(prefix));
  return readTotal(source, target.averageValue !== undefined, total, workload);
}

/** The field of the metric's source, its reading, and the prefix of its errors. */
function start(spec: MetricSpec, sources: Sources): [field: string, reading: Promise<Reading>, prefix: string] {
  const { resource, containerResource, pods, object, external } = spec;
  if (resource)
    return ['resource', readResource(resource, sources), `failed to get ${resource.name} resource metric value`];
  if (containerResource) {
    const prefix = `failed to get ${containerResource.container} container metric value`;
    return ['containerResource', readResource(containerResource, sources), prefix];
  }
  if (pods) return ['pods', readPods(pods, sources), 'failed to get pods metric value'];
  if (object) {
    const more = object.target.type === 'AverageValue' ? `: failed to get ${object.metric.name} object metric` : '';
    return ['object', readObject(object, sources), `failed to get object metric value${more}`];
  }
  const { metric, target } = external!;
  const named = target.averageValue === undefined ? `external metric ${metric.name}` : `${metric.name} external metric`;
  const prefix = `failed to get ${metric.name} external metric value: failed to get ${named}`;
  return ['external', readExternal(external!, sources), prefix];
}

export async function evaluate(spec: MetricSpec, sources: Sources): Promise<Reading | Failure> {
  const [field, pending, prefix] = start(spec, sources);
  try {
    const reading = await pending;
    return { ...reading, status: { type: spec.type, [field]: reading.status } };
  } catch (error) {
    if (!(error instanceof MetricError)) throw error;
    return { reason: `FailedGet${spec.type}Metric`, message: error.message, summary: `${prefix}: ${error.message}` };
  }
}
