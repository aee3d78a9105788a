import { recordsOf } from '../../keyspace/shared/pages.ts';
import { isEmpty } from '../../keyspace/shared/single-page.ts';
import { int, mapOf, objects, size, text, texts } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { SERVICE_LABEL } from '../../machinery/meta/ingress.ts';
import { isSimulatedAddress, SIMULATED_LABEL } from '../../machinery/meta/simulation.ts';
import type { Consistency, Keyspace, Selector } from '../../protocol/storage/keyspace.ts';

/** Where a Service is reached. */
export interface ServiceAddress {
  host: string;
  port: number;
}

/** A Service cannot be reached; the message is upstream's. */
export class ServiceError extends Error {}

/** Only simulated pods are, or could be, behind a Service. */
export class SimulatedServiceError extends ServiceError {
  constructor(
    { namespace, name }: { namespace: string; name: string },
    why = 'leads only to simulated pods, in which no container runs',
  ) {
    super(`service ${namespace}/${name} ${why}`);
  }
}

const NODES = '/registry/minions/';
const SERVICES = '/registry/services/specs/';
const SLICES = '/registry/endpointslices/';

/**
 * Where to connect to for a port of a Service: a ready endpoint, as nobody translates cluster addresses on the way from
 * here; where none is ready, the cluster address; an external name as it is (k8s.io/apiserver, pkg/util/proxy). Throws
 * {@link ServiceError}. `routes`: fixed addresses by `namespace/name` or `namespace/name:port`, which go before.
 * No simulated address is returned. `simulatedNodes` is the setting of that name.
 */
export async function resolveService(
  keyspace: Pick<Keyspace, 'get' | 'list'>,
  service: { namespace: string; name: string; port: number },
  routes: Readonly<Record<string, string>> = {},
  toEndpoints = true,
  simulatedNodes = 0,
): Promise<ServiceAddress> {
  const { namespace, name, port } = service;
  const route = fixedRoute(service, routes);
  if (route !== undefined) return splitRoute(route, port);
  const { records } = await keyspace.get([`${SERVICES}${namespace}/${name}`], { type: 'leader' });
  if (records[0] === undefined) throw new ServiceError(`service ${JSON.stringify(name)} not found`);
  const spec = mapOf(decodeStored(records[0]).spec);
  if (spec.type === 'ExternalName') {
    if (isSimulatedAddress(text(spec.externalName), simulatedNodes)) throw new SimulatedServiceError(service);
    return { host: text(spec.externalName), port };
  }
  if (spec.clusterIP === 'None') throw new ServiceError('cannot route to service with ClusterIP "None"');
  const found = objects(spec.ports).find((one) => int(one.port) === port);
  if (found === undefined) throw new ServiceError(`no service port ${port} found for service ${JSON.stringify(name)}`);
  const slices = toEndpoints || simulatedNodes > 0 ? await endpointSlicesOf(keyspace, service, { type: 'leader' }) : [];
  const hosts = slices.flatMap(({ endpoints }) => objects(endpoints).flatMap((one) => texts(one.addresses)));
  const copied = simulatedNodes > 0 ? await onSimulatedNodes(keyspace, slices) : new Set<string>();
  const isReal = (host: string): boolean => !isSimulatedAddress(host, simulatedNodes) && !copied.has(host);
  // A chart registers its webhook before the pods exist.
  const isSimulated =
    hosts.length > 0
      ? !hosts.some(isReal)
      : simulatedNodes > 0 && size(spec.selector) > 0 && !(await hasRealNode(keyspace));
  if (isSimulated) throw new SimulatedServiceError(service);
  const ready = toEndpoints ? slices.flatMap((slice) => addresses(slice, text(found.name))) : [];
  const endpoints = ready.filter(({ host }) => isReal(host));
  const chosen = endpoints[Math.floor(Math.random() * endpoints.length)];
  return chosen ?? { host: text(spec.clusterIP), port };
}

/** The pods of a copy keep their addresses, which lead to the source. */
async function onSimulatedNodes(keyspace: Pick<Keyspace, 'list'>, slices: readonly KubeObject[]): Promise<Set<string>> {
  const placed = slices
    .flatMap(({ endpoints }) => objects(endpoints))
    .filter((one) => one.nodeName !== undefined && texts(one.addresses).some((host) => !isSimulatedAddress(host)));
  if (placed.length === 0) return new Set();
  const selector: Selector = { labels: [{ op: 'in', key: SIMULATED_LABEL, values: ['true'] }], fields: [] };
  const request = { prefix: NODES, selector, keysOnly: true, limit: 0, consistency: { type: 'leader' } } as const;
  const keys = new Set(await Array.fromAsync(recordsOf(keyspace, request, { snapshot: false }), ({ key }) => key));
  return new Set(
    placed.filter(({ nodeName }) => keys.has(NODES + text(nodeName))).flatMap((one) => texts(one.addresses)),
  );
}

type ServicePort = { namespace: string; name: string; port: number };
type Routes = Readonly<Record<string, string>>;

const fixedRoute = ({ namespace, name, port }: ServicePort, routes: Routes): string | undefined =>
  routes[`${namespace}/${name}:${port}`] ?? routes[`${namespace}/${name}`];

/** A fixed address is one that the egress service reaches. */
export const viaOf = (service: ServicePort, routes: Routes = {}): { via?: 'service' } =>
  fixedRoute(service, routes) === undefined ? { via: 'service' } : {};

function splitRoute(route: string, port: number): ServiceAddress {
  const [, host = route, given] = /^(.*?)(?::(\d+))?$/.exec(route) ?? [];
  return { host, port: given === undefined ? port : Number(given) };
}

export async function hasRealNode(keyspace: Pick<Keyspace, 'list'>): Promise<boolean> {
  const selector: Selector = { labels: [{ op: 'notIn', key: SIMULATED_LABEL, values: ['true'] }], fields: [] };
  return !(await isEmpty(keyspace, { prefix: NODES, selector }));
}

/** The EndpointSlices of one Service. */
export function endpointSlicesOf(
  keyspace: Pick<Keyspace, 'list'>,
  { namespace, name }: { namespace: string; name: string },
  consistency: Consistency,
): Promise<KubeObject[]> {
  const selector: Selector = { labels: [{ op: 'in', key: SERVICE_LABEL, values: [name] }], fields: [] };
  const request = { prefix: `${SLICES}${namespace}/`, selector, limit: 0, consistency };
  return Array.fromAsync(recordsOf(keyspace, request, { snapshot: false }), (record) => decodeStored(record));
}

function addresses(slice: KubeObject & JsonObject, portName: string): ServiceAddress[] {
  const port = objects(slice.ports).find((one) => text(one.name) === portName && int(one.port) > 0);
  if (port === undefined) return [];
  const ready = objects(slice.endpoints).filter(({ conditions }) => mapOf(conditions).ready !== false);
  return ready
    .flatMap((endpoint) => texts(endpoint.addresses).slice(0, 1))
    .map((host) => ({ host, port: int(port.port) }));
}
