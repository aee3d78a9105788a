/** One run's client of the three metrics APIs. */

import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { simulatesMetrics } from '../../../apiserver/aggregation/simulated-metrics/version.ts';
import { selectorText } from '../../../apiserver/registry/subresources/scale.ts';
import { parseDuration } from '../../../apiserver/request/numbers.ts';
import { aggregatedVersion, SIMULATED_ENDPOINTS } from '../../../machinery/api/api-service.ts';
import { at, condition, int, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, JsonValue } from '../../../machinery/api/object.ts';
import { QuantityError } from '../../../machinery/api/quantity.ts';
import { ApiError, goneError } from '../../runtime/api-error.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { boundedGet, genericError } from './bounded-get.ts';
import { milli } from './pod-summary.ts';
import { type Sample, type Samples, sum } from './replicas.ts';
import { mappingOf, qualified } from './scale.ts';
import { MetricError, type MetricId, type MetricSpec, type Reference } from './types.ts';

const apiServices = builtinRow('apiregistration.k8s.io/v1', 'apiservices');
const MAX_QUANTITY_LENGTH = 64;
/** After so many, a run asks that API no more. */
const MAX_TIMEOUTS = 2;

/** To sum one container's usage or request. */
export const CONTAINER_STEPS = 200;

const APIS = {
  resource: { group: 'metrics.k8s.io', versions: ['v1beta1'] },
  custom: { group: 'custom.metrics.k8s.io', versions: ['v1beta2', 'v1beta1'] },
  external: { group: 'external.metrics.k8s.io', versions: ['v1beta1'] },
} as const;

type Api = keyof typeof APIS;

interface Endpoint {
  /** Undefined unless the API is available. */
  version: string | undefined;
  isRegistered: boolean;
  /** Nothing but simulated pods claims to serve it. */
  isSimulated: boolean;
  /** `--simulated-metrics` serves it. */
  isBuiltIn?: true;
  timeouts: ApiError[];
}

const apiOf = ({ type }: MetricSpec): Api =>
  type === 'External' ? 'external' : type === 'Pods' || type === 'Object' ? 'custom' : 'resource';

async function endpointOf(cluster: ControllerClient, api: Api): Promise<Endpoint> {
  const { group, versions } = APIS[api];
  const services = await Promise.all(versions.map((version) => cluster.get(apiServices, '', `${version}.${group}`)));
  if (api === 'resource' && simulatesMetrics(cluster.connection.config, services[0] && aggregatedVersion(services[0])))
    return { version: versions[0], isRegistered: true, isSimulated: false, isBuiltIn: true, timeouts: [] };
  const registered = objects(services.map((service) => service ?? null))
    .sort((a, b) => int(at(b, 'spec', 'versionPriority')) - int(at(a, 'spec', 'versionPriority')))
    .map(({ spec, status }) => ({ spec, available: condition(at(status, 'conditions'), 'Available') }));
  const usable = registered.find(
    ({ available }) => available?.status === 'True' && available.reason !== SIMULATED_ENDPOINTS,
  );
  return {
    version: usable && text(at(usable.spec, 'version')),
    isRegistered: registered.length > 0,
    isSimulated: registered.every(({ available }) => available?.reason === SIMULATED_ENDPOINTS),
    timeouts: [],
  };
}

function amountOf(quantity: JsonValue | undefined): bigint {
  const isShort =
    typeof quantity === 'number' || (typeof quantity === 'string' && quantity.length <= MAX_QUANTITY_LENGTH);
  try {
    if (isShort) return milli(quantity);
  } catch (error) {
    if (!(error instanceof QuantityError)) throw error;
  }
  throw new MetricError('the metrics API returned a value that is not a quantity');
}

function sampleOf(pod: JsonObject, resource: string, container: string | undefined): Sample | undefined {
  const counted = objects(pod.containers).filter(({ name }) => !container || name === container);
  const usage = counted.map((one) => at(one, 'usage', resource));
  if (usage.length === 0 || usage.includes(undefined)) return undefined;
  const window = Number(parseDuration(text(pod.window).slice(0, MAX_QUANTITY_LENGTH))) || 0;
  return { value: sum(usage.map(amountOf)), from: (Date.parse(text(pod.timestamp)) || 0) - window };
}

/** Its methods throw {@link MetricError}. */
export class MetricsClient {
  readonly #cluster: ControllerClient;
  readonly #namespace: string;
  readonly #endpoints: ReadonlyMap<Api, Endpoint>;
  #podMetrics: Promise<JsonObject[]> | undefined;

  private constructor(cluster: ControllerClient, namespace: string, endpoints: ReadonlyMap<Api, Endpoint>) {
    [this.#cluster, this.#namespace, this.#endpoints] = [cluster, namespace, endpoints];
  }

  static async open(
    cluster: ControllerClient,
    namespace: string,
    metrics: readonly MetricSpec[],
  ): Promise<MetricsClient> {
    const entries = [...new Set(metrics.map(apiOf))].map(async (api) => [api, await endpointOf(cluster, api)] as const);
    return new MetricsClient(cluster, namespace, new Map(await Promise.all(entries)));
  }

  get isAvailable(): boolean {
    return [...this.#endpoints.values()].some(({ version }) => version !== undefined);
  }

  /** Whether its metrics can change without a write. */
  get needsPolling(): boolean {
    return [...this.#endpoints.values()].some(({ version, isBuiltIn }) => version !== undefined && !isBuiltIn);
  }

  /** Whether the nodes are simulated, and no real server is registered for any of the metrics. */
  get isSimulated(): boolean {
    const { simulatedNodes } = this.#cluster.connection.config;
    return simulatedNodes > 0 && [...this.#endpoints.values()].every(({ isSimulated }) => isSimulated);
  }

  async resource(resource: string, container: string | undefined, labelSelector: string): Promise<Samples> {
    this.#podMetrics ??= this.#list('resource', ['pods'], { labelSelector }, 'pods.metrics.k8s.io');
    const samples = new Map<string, Sample>();
    for (const pod of await this.#podMetrics) {
      await this.#cluster.meter.spend(CONTAINER_STEPS * (1 + objects(pod.containers).length));
      const sample = sampleOf(pod, resource, container);
      if (sample !== undefined) samples.set(text(at(pod, 'metadata', 'name')), sample);
    }
    return samples;
  }

  async pods({ name, selector = {} }: MetricId, labelSelector: string): Promise<Samples> {
    const query = { labelSelector, metricLabelSelector: selectorText(selector) };
    const items = await this.#list('custom', ['pods', '*', name], query, 'pods.custom.metrics.k8s.io *');
    return new Map(
      items.map((one) => [text(at(one, 'describedObject', 'name')), { value: amountOf(one.value), from: 0 }]),
    );
  }

  async object({ name, selector = {} }: MetricId, object: Reference): Promise<bigint> {
    const failed = (message: string): MetricError =>
      new MetricError(`unable to fetch metrics from custom metrics API: ${message}`);
    const isNamespace = object.kind === 'Namespace' && !object.apiVersion?.includes('/');
    const mapping = await mappingOf(this.#cluster, object).catch((error: unknown) => {
      throw error instanceof ApiError
        ? failed(`unable to map kind ${object.kind} to resource: ${error.message}`)
        : error;
    });
    const path = isNamespace ? ['metrics', name] : [qualified(mapping), object.name, name];
    const query = { metricLabelSelector: selectorText(selector) };
    const items = await this.#items('custom', path, query, `${path[0]}.custom.metrics.k8s.io ${path[1]}`);
    if (items.length === 1) return amountOf(items[0]!.value);
    throw failed(`the custom metrics API server returned ${items.length} results when we asked for exactly one`);
  }

  async external({ name, selector = {} }: MetricId): Promise<bigint> {
    const query = { labelSelector: selectorText(selector) };
    const items = await this.#list('external', [name.toLowerCase()], query, `${name}.external.metrics.k8s.io`);
    return sum(items.map(({ value }) => amountOf(value)));
  }

  async #list(api: Api, path: string[], query: Record<string, string>, subject: string): Promise<JsonObject[]> {
    const items = await this.#items(api, path, query, subject);
    if (items.length === 0) throw new MetricError(`no metrics returned from ${api} metrics API`);
    return items;
  }

  async #items(api: Api, path: string[], query: Record<string, string>, subject: string): Promise<JsonObject[]> {
    const { version, isRegistered, timeouts } = this.#endpoints.get(api)!;
    const { group } = APIS[api];
    try {
      if (api === 'custom' && !isRegistered) throw goneError(`no custom metrics API (${group}) registered`);
      if (version === undefined) throw genericError(isRegistered ? 503 : 404, subject);
      if (timeouts.length >= MAX_TIMEOUTS) throw timeouts[0];
      const search = new URLSearchParams(Object.entries(query).filter(([, value]) => value !== ''));
      const url = `/apis/${group}/${version}/namespaces/${[this.#namespace, ...path].map(encodeURIComponent).join('/')}`;
      return objects(at(await boundedGet(this.#cluster.connection, `${url}?${search}`, subject), 'items'));
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (error.isTimeout) timeouts.push(error);
      throw new MetricError(`unable to fetch metrics from ${api} metrics API: ${error.message}`);
    }
  }
}
