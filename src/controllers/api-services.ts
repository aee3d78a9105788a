import { AGGREGATOR, identityHeaders, peerOf } from '../apiserver/aggregation/peer.ts';
import { METRICS_VERSION } from '../apiserver/aggregation/simulated-metrics/version.ts';
import { OutboundError } from '../apiserver/outbound/index.ts';
import { endpointSlicesOf, ServiceError, SimulatedServiceError } from '../apiserver/outbound/service.ts';
import {
  type Finding,
  failedDiscovery,
  LOCAL,
  PASSED,
  serviceFault,
  withAvailability,
} from '../apiserver/resources/api-service-availability.ts';
import { recordsOf } from '../keyspace/shared/pages.ts';
import {
  type AggregatedVersion,
  AUTOMANAGED_LABEL,
  aggregatedVersion,
  isAutomanaged,
  SIMULATED_ENDPOINTS,
} from '../machinery/api/api-service.ts';
import type { KubeObject } from '../machinery/api/object.ts';
import { builtins, type Resource } from '../machinery/api/resource.ts';
import { decodeStored } from '../machinery/codec/stored.ts';
import type { ControllerClient } from './runtime/client.ts';
import { pathOf, unlessMissing } from './runtime/connection.ts';
import type { Outcome } from './runtime/outcome.ts';

/** Priorities of groups of custom resources. */
const PRIORITIES = { groupPriorityMinimum: 1000, versionPriority: 100 };
/** A server that answers is asked again after so long. */
const RECHECK_MS = 30_000;
const TIMEOUT_MS = 5_000;
/** Endpoints of one Service that are asked side by side: it is enough that one answers. */
const ATTEMPTS = 5;
const SERVICE_PREFIX = 'apiservice:';
const SERVICES = '/registry/services/specs/';

const row = (): Resource => builtins.get('apiregistration.k8s.io/v1')!.get('apiservices')!;
const pathTo = (name: string, subresource = '') => pathOf(row(), '', name, subresource);

/**
 * The controllers of APIServices: registers the group versions of custom resources, and keeps the condition Available.
 * Work is by name of an APIService, or by the index term of a Service (`apiservice:NAMESPACE/NAME`), whose server is
 * asked again every 30 s for as long as some APIService leads there.
 */
export async function syncApiService(cluster: ControllerClient, item: string): Promise<Outcome> {
  return item.startsWith(SERVICE_PREFIX) ? checkService(cluster, item) : register(cluster, item);
}

/** Makes, mends or removes the APIService of a group version of custom resources; local ones are always available. */
async function register(cluster: ControllerClient, name: string): Promise<Outcome> {
  const at = name.indexOf('.');
  const [version, group] = [name.slice(0, at), name.slice(at + 1)];
  const served = await cluster.connection.customResources();
  const isWanted = served.some((one) => one.group === group && one.version === version);
  const current = await unlessMissing(cluster.api.get(pathTo(name)));
  if (current === undefined) {
    if (isWanted) await create(cluster, name, group, version);
    return 'done';
  }
  const isManaged = isAutomanaged(current);
  if (isManaged && !isWanted) {
    await unlessMissing(cluster.api.delete(pathTo(name), { preconditions: { uid: current.metadata.uid ?? '' } }));
    return 'done';
  }
  if (isManaged && aggregatedVersion(current) !== undefined) {
    await cluster.api.update(pathTo(name), { ...current, spec: { group, version, ...PRIORITIES } });
    return 'done';
  }
  if (aggregatedVersion(current) === undefined) await setStatus(cluster, current, LOCAL);
  return 'done';
}

async function create(cluster: ControllerClient, name: string, group: string, version: string): Promise<void> {
  const made = await cluster.api.create(pathTo(''), {
    apiVersion: 'apiregistration.k8s.io/v1',
    kind: 'APIService',
    metadata: { name, labels: AUTOMANAGED_LABEL },
    spec: { group, version, ...PRIORITIES },
  });
  await setStatus(cluster, made, LOCAL);
}

async function checkService(cluster: ControllerClient, term: string): Promise<Outcome> {
  const prefix = `${row().storage!.prefix}/`;
  const request = { prefix, term, limit: 0, keysOnly: true, consistency: { type: 'linearizable' } } as const;
  const records = await Array.fromAsync(recordsOf(cluster.connection.keyspace, request));
  const outcomes = await Promise.all(records.map(({ key }) => check(cluster, key.slice(prefix.length))));
  if (outcomes.includes('failed')) return 'failed';
  return outcomes.find((outcome) => outcome !== 'done') ?? 'done';
}

/** Checks one APIService; what only objects can mend is looked at again when they change. */
async function check(cluster: ControllerClient, name: string): Promise<Outcome> {
  const object = await unlessMissing(cluster.api.get(pathTo(name)));
  const version = object && aggregatedVersion(object);
  if (object === undefined || version === undefined) return 'done';
  const fault = await serviceError(cluster, version);
  // Deleting the Service's own namespace removes the Service first, and must still finish.
  if (version.simulated && fault !== undefined) return 'done';
  const verdict = (await simulation(cluster, version)) ?? fault;
  if (verdict !== undefined) {
    await setStatus(cluster, object, verdict);
    return 'done';
  }
  const finding = await discover(cluster, version);
  await setStatus(cluster, object, finding);
  return finding.status === 'True' ? { again: RECHECK_MS } : 'failed';
}

async function setStatus(cluster: ControllerClient, object: KubeObject, finding: Finding): Promise<void> {
  const status = withAvailability(object, finding, cluster.connection.now());
  if (status !== undefined)
    await cluster.api.update(pathTo(object.metadata.name ?? '', 'status'), { ...object, status });
  if (finding.status === 'False' && aggregatedVersion(object)?.available)
    cluster.connection.metrics?.becameUnavailable(object.metadata.name ?? '', finding.reason);
}

/** Where a fixed route leads to a server, its Service need not. */
async function serviceError(cluster: ControllerClient, { service }: AggregatedVersion): Promise<Finding | undefined> {
  const { keyspace, config } = cluster.connection;
  const { namespace, name, port } = service;
  const routes = config.serviceRoutes;
  if (routes[`${namespace}/${name}`] ?? routes[`${namespace}/${name}:${port}`]) return undefined;
  const consistency = { type: 'linearizable' } as const;
  const { records } = await keyspace.get([`${SERVICES}${namespace}/${name}`], consistency);
  const own = await endpointSlicesOf(keyspace, service, consistency);
  return serviceFault(service, records[0] && decodeStored(records[0]), own);
}

async function simulation(cluster: ControllerClient, version: AggregatedVersion): Promise<Finding | undefined> {
  try {
    await peerOf(version, cluster.connection.keyspace, cluster.connection.config);
  } catch (error) {
    if (error instanceof SimulatedServiceError) {
      const isServed = cluster.connection.config.simulatedMetrics && version.groupVersion === METRICS_VERSION;
      const message = isServed ? 'simulated metrics are served in place of its pods' : error.message;
      return { status: isServed ? 'True' : 'False', reason: SIMULATED_ENDPOINTS, message };
    }
    if (!(error instanceof ServiceError)) throw error;
  }
  return undefined;
}

async function discover(cluster: ControllerClient, version: AggregatedVersion): Promise<Finding> {
  const attempts = Array.from({ length: ATTEMPTS }, () => ask(cluster, version));
  const faults = await Promise.all(attempts);
  return faults.includes('') ? PASSED : failedDiscovery(faults[0]!);
}

/** Asks one endpoint for the group version; why it gave no answer, or nothing. */
async function ask(cluster: ControllerClient, version: AggregatedVersion): Promise<string> {
  const { keyspace, config, outbound } = cluster.connection;
  let url = '';
  try {
    const { origin, tls } = await peerOf(version, keyspace, config);
    url = `${origin}/apis/${version.groupVersion}`;
    const answer = await outbound({
      ...tls,
      url,
      method: 'GET',
      repeated: identityHeaders(AGGREGATOR),
      timeoutMilliseconds: TIMEOUT_MS,
    });
    await answer.body?.cancel();
    if (answer.status >= 200 && answer.status < 300) return '';
    return `failing or missing response from ${url}: bad status from ${url}: ${answer.status}`;
  } catch (error) {
    if (error instanceof ServiceError) return error.message;
    if (!(error instanceof OutboundError)) throw error;
    return `failing or missing response from ${url}: ${error.message}`;
  }
}
