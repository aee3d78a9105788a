/** The ready endpoints of the Services that routes name. */
import { at, int, objects, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { sum } from '../../util/counts.ts';
import { allocate, spend } from '../../util/work-meter.ts';
import { readyBackends } from '../proxy/ready-backends.ts';
import type { Problem } from '../resources/pod-warnings.ts';
import { addUnhonored, isForController, type Unhonored, waivesProtections } from './protections.ts';

/** Values of `appProtocol` that need HTTP/2. */
const HTTP2 = /^(?:kubernetes\.io\/h2c|h2c?|http2|grpcs?)$/i;

const DEFAULT_AFFINITY_SECONDS = 10_800;
/** To search one port of a slice, and to read one endpoint. */
const [PORT_STEPS, ENDPOINT_STEPS] = [10, 100];

/** Estimated memory of a site, path, port, endpoint, pod or namespace in the routes. */
export const ITEM_BYTES = 250;

/** A table names what is in its own namespace by `NAME`, and anything else by `NAMESPACE/NAME`. */
export const relativeName = (home: string, namespace: string, name: string): string =>
  namespace === home ? name : `${namespace}/${name}`;

export function absoluteName(home: string, relative: string): { namespace: string; name: string } {
  const at = relative.indexOf('/');
  return { namespace: at < 0 ? home : relative.slice(0, at), name: relative.slice(at + 1) };
}

export function byNamespace(home: string, relative: Iterable<string>): Map<string, string[]> {
  const groups = Map.groupBy(
    [...relative].map((one) => absoluteName(home, one)),
    ({ namespace }) => namespace,
  );
  return new Map([...groups].map(([namespace, all]) => [namespace, all.map(({ name }) => name)]));
}

export interface Backend {
  /** A {@link relativeName}. Empty for a resource backend. */
  service: string;
  /** A number or a name. */
  port: number | string;
}

export const backendKey = ({ service, port }: Backend): string => `${service} ${port}`;

export interface Endpoint {
  address: string;
  port: number;
  scheme: 'http' | 'https';
  /** A {@link relativeName}. */
  pod: string;
  /** Of the pod. A slice that is written by hand may have none. */
  uid: string | undefined;
}

export interface ServicePort {
  name: string;
  number: number;
  endpoints: Endpoint[];
  problems?: Problem[];
}

export interface ServiceSummary {
  isExternalName: boolean;
  hasClientAffinity: boolean;
  unhonored: Unhonored;
  /** It waives its protections for the routes of other namespaces. */
  servesUnprotected: boolean;
  /** Policies select by them. */
  labels: Readonly<Record<string, string>>;
  ports: ServicePort[];
}

/** By {@link relativeName}. */
export type Services = Map<string, ServiceSummary>;

const unsupported = (message: string): Problem => ({ reason: 'UnsupportedBackend', message });

/** As in the Service proxy, only pods of the Service's namespace count. */
export function portsOf(
  service: KubeObject,
  slices: readonly KubeObject[],
  serviceRange: string,
  home = text(service.metadata.namespace),
): ServicePort[] {
  const searched = sum(slices.map(({ ports }) => 10 + objects(ports).length));
  return objects(at(service, 'spec', 'ports'))
    .filter(({ protocol = 'TCP' }) => protocol === 'TCP')
    .map((one) => {
      const [protocol, { name, namespace }] = [text(one.appProtocol), service.metadata];
      const scheme = /^(?:https|kubernetes\.io\/wss)$/i.test(protocol) ? 'https' : 'http';
      const all = readyBackends(slices, text(one.name), serviceRange);
      // Each port has its own list, so the endpoints multiply.
      spend(PORT_STEPS * searched + ENDPOINT_STEPS * all.length);
      allocate(ITEM_BYTES * (1 + all.length));
      const ready = all.filter(
        ({ target }) => target.kind === 'Pod' && target.namespace === namespace && !text(target.name).includes('/'),
      );
      const problems = [
        ready.length < all.length &&
          `the Service "${name}" has endpoints that are not pods of its namespace, which get no requests`,
        HTTP2.test(protocol) &&
          `the Service "${name}" asks for "${protocol}" on port ${one.port}, but pods get only HTTP/1.1`,
      ].flatMap((message) => (message ? unsupported(message) : []));
      // A dual-stack pod is in a slice of each family, and the primary one comes first.
      const endpoints = new Map<string, Endpoint>();
      for (const { address, port, target } of ready.toReversed())
        endpoints.set(text(target.name), {
          address,
          port,
          scheme,
          pod: relativeName(home, text(namespace), text(target.name)),
          uid: text(target.uid) || undefined,
        });
      return {
        name: text(one.name),
        number: int(one.port),
        endpoints: [...endpoints.values()],
        ...(problems.length > 0 && { problems }),
      };
    });
}

export function summarizeService(
  service: KubeObject,
  slices: readonly KubeObject[],
  serviceRange = '',
  home?: string,
): ServiceSummary {
  const unhonored: Unhonored = { problems: [], protections: [] };
  for (const entry of Object.entries(service.metadata.annotations ?? {}))
    if (isForController(entry[0])) addUnhonored(unhonored, entry, '', ` of the Service "${service.metadata.name}"`);
  if (
    ![0, DEFAULT_AFFINITY_SECONDS].includes(
      int(at(service, 'spec', 'sessionAffinityConfig', 'clientIP', 'timeoutSeconds')),
    )
  )
    unhonored.problems.push(
      unsupported(`the timeoutSeconds of the Service "${service.metadata.name}" is ignored: affinity does not expire`),
    );
  return {
    isExternalName: at(service, 'spec', 'type') === 'ExternalName',
    hasClientAffinity: at(service, 'spec', 'sessionAffinity') === 'ClientIP',
    unhonored,
    servesUnprotected: waivesProtections(service),
    labels: service.metadata.labels ?? {},
    ports: portsOf(service, slices, serviceRange, home),
  };
}

export function portFor(services: Services, { service, port }: Backend): ServicePort | Problem {
  if (service === '') return unsupported('a backend is a resource, but only Services are supported');
  const found = services.get(service);
  if (found === undefined) return { reason: 'ServiceNotFound', message: `the Service "${service}" does not exist` };
  if (found.isExternalName)
    return unsupported(`the Service "${service}" has the type ExternalName, which is not supported`);
  return (
    found.ports.find(({ name, number }) => name === port || number === port) ?? {
      reason: 'PortNotFound',
      message: `the Service "${service}" has no TCP port ${port}`,
    }
  );
}
