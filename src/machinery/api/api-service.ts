import { condition, int, mapOf, text } from './fields.ts';
import { isObject, type JsonObject, type KubeObject } from './object.ts';

/** The Service that an APIService leads to. */
export interface ServiceReference {
  namespace: string;
  name: string;
  port: number;
}

/** A group version that another API server serves: an APIService that names a Service. */
export interface AggregatedVersion {
  /** Name of the APIService. */
  name: string;
  group: string;
  version: string;
  groupVersion: string;
  groupPriority: number;
  versionPriority: number;
  service: ServiceReference;
  /** PEM certificates that the server's must chain to; empty: the public ones. */
  authority: string;
  /** Whether any certificate of the server is taken. */
  insecure: boolean;
  /** Whether the last check of the server has passed. */
  available: boolean;
  /** Its server is a simulated pod, so it has never stored anything. */
  simulated?: true;
}

/** The reason of an APIService that is unavailable because only simulated pods serve it. */
export const SIMULATED_ENDPOINTS = 'SimulatedEndpoints';

const DEFAULT_PORT = 443;
export const AUTOMANAGED = 'kube-aggregator.kubernetes.io/automanaged';
const ALWAYS = 'true';

/** The label of an APIService that exists for as long as its group version has custom resources. */
export const AUTOMANAGED_LABEL = { [AUTOMANAGED]: ALWAYS };

/** Whether an APIService exists for as long as its group version has custom resources. */
export const isAutomanaged = ({ metadata }: KubeObject): boolean => metadata.labels?.[AUTOMANAGED] === ALWAYS;

/** Whether another server is asked for what an APIService is of. */
export const isAggregated = ({ spec }: JsonObject): boolean => isObject(mapOf(spec).service);

/** Reads a stored APIService; undefined for those of this server's own groups. */
export function aggregatedVersion(object: KubeObject): AggregatedVersion | undefined {
  if (!isAggregated(object)) return undefined;
  const spec = mapOf(object.spec);
  const service = mapOf(spec.service);
  const [group, version] = [text(spec.group), text(spec.version)];
  const availability = condition(mapOf(object.status).conditions, 'Available');
  return {
    name: object.metadata.name ?? '',
    group,
    version,
    groupVersion: `${group}/${version}`,
    groupPriority: int(spec.groupPriorityMinimum),
    versionPriority: int(spec.versionPriority),
    service: { namespace: text(service.namespace), name: text(service.name), port: int(service.port) || DEFAULT_PORT },
    authority: text(spec.caBundle) === '' ? '' : atob(text(spec.caBundle)),
    insecure: spec.insecureSkipTLSVerify === true,
    available: availability?.status === 'True',
    ...(availability?.reason === SIMULATED_ENDPOINTS && { simulated: true }),
  };
}

/** An APIService without a Service that a user made or took over. It affects only discovery without aggregation. */
export type LocalVersion = Pick<
  AggregatedVersion,
  'group' | 'version' | 'groupVersion' | 'groupPriority' | 'versionPriority'
>;

/** Reads a stored APIService without a Service; undefined for those that the server maintains. */
export function localVersion({ metadata, spec }: KubeObject): LocalVersion | undefined {
  if (metadata.labels?.[AUTOMANAGED] !== undefined) return undefined;
  const { group, version, groupPriorityMinimum, versionPriority } = mapOf(spec);
  if (text(group) === '') return undefined;
  return {
    group: text(group),
    version: text(version),
    groupVersion: `${text(group)}/${text(version)}`,
    groupPriority: int(groupPriorityMinimum),
    versionPriority: int(versionPriority),
  };
}

/** The index term under which an APIService is found by its Service. */
export const serviceTerm = ({ namespace, name }: Pick<ServiceReference, 'namespace' | 'name'>): string =>
  `apiservice:${namespace}/${name}`;
