/** The ready endpoints of the Services that Ingresses name. */
import { at, int, objects, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { readyBackends } from '../proxy/service-backends.ts';
import { Page } from './page.ts';
import type { Backend } from './rules.ts';

export interface Endpoint {
  address: string;
  port: number;
  scheme: 'http' | 'https';
  pod: string;
  /** Of the pod. A slice that is written by hand may have none. */
  uid: string | undefined;
}

export interface ServicePort {
  name: string;
  number: number;
  endpoints: Endpoint[];
}

/** By name. */
export type Services = Map<string, ServicePort[]>;

/** As in the Service proxy, only pods of the Service's namespace count. An ExternalName has none. */
export function portsOf(service: KubeObject, slices: readonly KubeObject[], serviceRange: string): ServicePort[] {
  return objects(at(service, 'spec', 'ports'))
    .filter(({ protocol = 'TCP' }) => protocol === 'TCP')
    .map((one) => {
      const scheme = one.appProtocol === 'https' || one.appProtocol === 'kubernetes.io/wss' ? 'https' : 'http';
      const ready = readyBackends(slices, text(one.name), serviceRange).filter(
        ({ target }) => target.kind === 'Pod' && target.namespace === service.metadata.namespace,
      );
      // A dual-stack pod is in a slice of each family, and the primary one comes first.
      const endpoints = new Map<string, Endpoint>();
      for (const { address, port, target } of ready.toReversed())
        endpoints.set(text(target.name), {
          address,
          port,
          scheme,
          pod: text(target.name),
          uid: text(target.uid) || undefined,
        });
      return { name: text(one.name), number: int(one.port), endpoints: [...endpoints.values()] };
    });
}

/** The page if there is none. */
export function endpointsOf(services: Services, { service, port }: Backend): readonly Endpoint[] | Page {
  if (service === '') return new Page(503, 'The backend of this path is a resource. Only Services are supported.');
  const ports = services.get(service);
  if (ports === undefined) return new Page(503, `The Service "${service}" does not exist.`);
  const found = ports.find(({ name, number }) => name === port || number === port);
  if (found === undefined) return new Page(503, `The Service "${service}" has no TCP port ${port}.`);
  return found.endpoints.length > 0 ? found.endpoints : noReadyPod(service);
}

export const noReadyPod = (service: string): Page => new Page(503, `The Service "${service}" has no ready pod.`);
