/** Where `--simulated-metrics` stands in for a metrics server. */
import type { AggregatedVersion } from '../../../machinery/api/api-service.ts';
import type { JsonObject } from '../../../machinery/api/object.ts';
import type { Config } from '../../config/index.ts';

export const METRICS_GROUP = 'metrics.k8s.io';
export const METRICS_VERSION = `${METRICS_GROUP}/v1beta1`;

/** It has no APIService, because a chart of metrics-server could not be installed beside one. */
export const SIMULATED_METRICS: AggregatedVersion = {
  name: `v1beta1.${METRICS_GROUP}`,
  group: METRICS_GROUP,
  version: 'v1beta1',
  groupVersion: METRICS_VERSION,
  groupPriority: 100,
  versionPriority: 100,
  service: { namespace: '', name: '', port: 0 },
  authority: '',
  insecure: false,
  available: true,
  simulated: true,
};

const resource = (name: string, kind: string, namespaced: boolean): JsonObject => ({
  name,
  singularName: '',
  namespaced,
  kind,
  verbs: ['get', 'list'],
});

export const METRICS_RESOURCES: JsonObject = {
  kind: 'APIResourceList',
  apiVersion: 'v1',
  groupVersion: METRICS_VERSION,
  resources: [resource('nodes', 'NodeMetrics', false), resource('pods', 'PodMetrics', true)],
};

/** `registered`: what the APIService of that version says, if there is one. */
export const simulatesMetrics = (
  config: Pick<Config, 'simulatedMetrics'>,
  registered: AggregatedVersion | undefined,
): boolean => config.simulatedMetrics && (registered === undefined || registered.simulated === true);

type Versions = ReadonlyMap<string, AggregatedVersion>;

/** Discovery documents are cached by the identity of such a map. */
const extended = new WeakMap<Versions, Versions>();

/** The group versions of APIServices, and the simulated one. */
export function withSimulatedMetrics(registered: Versions, config: Config): Versions {
  if (!simulatesMetrics(config, registered.get(METRICS_VERSION))) return registered;
  const all = extended.get(registered) ?? new Map(registered).set(METRICS_VERSION, SIMULATED_METRICS);
  extended.set(registered, all);
  return all;
}
