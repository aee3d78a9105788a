/** The problems of an Ingress, for those who read it and its Services from outside the edge. */

import { at, objects, size, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { SIMULATED_RANGE } from '../../machinery/meta/container-nodes.ts';
import {
  INGRESS_CLASS,
  INGRESS_CONTROLLER,
  ingressClassOf,
  ingressUrls,
  isEdgeClass,
} from '../../machinery/meta/ingress.ts';
import { newMeter } from '../../util/work-meter.ts';
import type { Problem } from '../resources/pod-warnings.ts';
import { meterPatterns } from './patterns.ts';
import { planIngress, serviceNamesOf, TOO_LARGE } from './plan.ts';
import { type Services, summarizeService } from './services.ts';

export interface IngressSource {
  /** May give others too. */
  services(namespace: string, names: string[]): Promise<KubeObject[]>;
  slices(namespace: string, service: string): Promise<KubeObject[]>;
}

export const hasOtherController = (ingress: KubeObject): boolean =>
  ingressUrls(ingress).length === 0 &&
  objects(at(ingress, 'status', 'loadBalancer', 'ingress')).some(({ ip }) => !text(ip).startsWith(SIMULATED_RANGE));

export function otherClassProblem(ingress: KubeObject): Problem {
  const name = ingressClassOf(ingress);
  const remedy = name && `, or create that IngressClass with the controller "${INGRESS_CONTROLLER}"`;
  const state = name ? `its class is ${JSON.stringify(name.slice(0, 253))}` : 'it has no class';
  const message = `Gunwale does not serve this Ingress, because ${state}. Set spec.ingressClassName to "${INGRESS_CLASS}"${remedy}`;
  return { reason: 'OtherClass', message };
}

/** Of an Ingress that the edge serves. */
export async function servingProblems(ingress: KubeObject, source: IngressSource): Promise<Problem[]> {
  const [namespace, names] = [ingress.metadata.namespace!, new Set(serviceNamesOf(ingress))];
  const [services, meter] = [new Map() as Services, newMeter()];
  for (const service of names.size > 0 ? await source.services(namespace, [...names]) : []) {
    const name = service.metadata.name!;
    if (!names.has(name)) continue;
    // A selector gives only pods.
    const slices = size(at(service, 'spec', 'selector')) > 0 ? [] : await source.slices(namespace, name);
    const summary = meterPatterns(
      () => summarizeService(service, slices),
      () => undefined,
      meter,
    );
    if (summary === undefined) return [{ reason: 'TooManyRules', message: TOO_LARGE }];
    services.set(name, { ...summary, ports: summary.ports.map((port) => ({ ...port, endpoints: [] })) });
  }
  return planIngress(ingress, services).problems;
}

/** For a cluster that serves Ingresses. `installed`: the IngressClass that it names. Empty if that is another controller's. */
export async function reviewIngress(
  ingress: KubeObject,
  installed: KubeObject | undefined,
  source: IngressSource,
): Promise<Problem[]> {
  if (isEdgeClass(ingressClassOf(ingress), installed)) return servingProblems(ingress, source);
  return installed !== undefined || hasOtherController(ingress) ? [] : [otherClassProblem(ingress)];
}
