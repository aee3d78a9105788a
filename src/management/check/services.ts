/** Follows a reference to a Service through its port and endpoints to a ready pod, and names the first missing link. */
import { inNamespace, nameOf } from '../../apiserver/resources/change.ts';
import type { Problem } from '../../apiserver/resources/pod-warnings.ts';
import { at, int, mapOf, objects, size, text, texts } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { SERVICE_LABEL } from '../../machinery/meta/ingress.ts';
import { isSimulatedAddress } from '../../machinery/meta/simulation.ts';
import { selectorString } from '../../machinery/printers/format.ts';
import { ownValue } from '../../util/own.ts';
import { someNames } from '../../util/some-names.ts';
import { type Finding, labelOf, subjectOf } from './findings.ts';
import type { FindUnhandled } from './operators.ts';
import {
  type Candidate,
  type Candidates,
  difference,
  type FindCandidates,
  type Labels,
  MAX_COMPARED,
  workloadLabel,
} from './selectors.ts';

const MAX_NAMES = 5;

export interface Port {
  name: string;
  number: number;
  target: string | number;
  protocol: string;
}

export interface Service {
  namespace: string;
  name: string;
  isExternalName: boolean;
  /** Undefined if its endpoints are written by another. */
  selector: Labels | undefined;
  ports: Port[];
}

/** One that has a ready endpoint. */
export interface Slice {
  /** `NAMESPACE/NAME`. */
  service: string;
  ports: string[];
  isSimulated: boolean;
  /** Changes with its endpoints. */
  version: string;
}

export interface Reference {
  namespace: string;
  name: string;
  port: string | number;
}

export interface Reached {
  service: Service;
  port: Port;
  slices: Slice[];
}

export interface Missing extends Problem {
  /** A pod is on its way. */
  isPending?: true;
  /** Until then, an operator may create one. */
  pendingUntil?: number;
  /** Only the simulation lacks the pod, so this fails nothing. */
  isExcused?: true;
}

export function summarizeService(service: KubeObject): Service {
  const { type, selector, ports } = mapOf(service.spec);
  return {
    namespace: text(service.metadata.namespace),
    name: nameOf(service),
    isExternalName: type === 'ExternalName',
    selector: size(selector) > 0 ? (selector as Labels) : undefined,
    ports: objects(ports).map(({ name, port, targetPort, protocol = 'TCP' }) => ({
      name: text(name),
      number: int(port),
      target: text(targetPort) || int(targetPort ?? port),
      protocol: text(protocol),
    })),
  };
}

export function summarizeSlice(slice: KubeObject): Slice | undefined {
  const ready = objects(slice.endpoints).filter(({ conditions }) => at(conditions, 'ready') !== false);
  const service = slice.metadata.labels?.[SERVICE_LABEL];
  if (service === undefined || ready.length === 0) return undefined;
  return {
    service: inNamespace(slice, service),
    ports: objects(slice.ports).flatMap(({ name, port }) => (int(port) > 0 ? text(name) : [])),
    isSimulated: ready.every(({ addresses }) => isSimulatedAddress(texts(addresses)[0] ?? '')),
    version: text(slice.metadata.resourceVersion),
  };
}

const portNames = (ports: readonly { name: string; number: number }[]): string =>
  someNames([...new Set(ports.map(({ name, number }) => `${number}${name && ` (${name})`}`))], MAX_NAMES);

function selectorProblem({ namespace, name, selector = {} }: Service, candidates: Candidates): Problem {
  const near = candidates.nearest(namespace, name, selector);
  const differences = Object.entries(selector).flatMap(([key, wanted]) => {
    const value = near && ownValue(near.labels, key);
    return value === wanted ? [] : value === undefined ? `no label ${key}` : `${key}=${value}`;
  });
  const remedy = near
    ? `The pods of ${workloadLabel(near)} have ${differences.join(' and ')}: correct the selector or those labels`
    : 'Correct the selector, or deploy the workload';
  return {
    reason: 'NoPodSelected',
    message: `the selector ${selectorString({ matchLabels: selector })} of the Service "${name}" matches no pod. ${remedy}`,
  };
}

/** A name must be declared. A number need not be, so that is only a likely mistake. */
export function targetProblem(
  { name }: Service,
  { number, target, protocol }: Port,
  selected: Candidate[],
): Problem | undefined {
  const [declared, isNamed] = [selected.flatMap(({ ports }) => ports), typeof target === 'string'];
  const same = declared.filter((one) => one.name === target || one.number === target);
  if (isNamed ? same.some((one) => one.protocol === protocol) : same.length > 0 || declared.length === 0)
    return undefined;
  const others = declared.length > 0 ? `declare only ${portNames(declared)}` : 'declare no port';
  const own = same.length > 0 ? `declare it for ${same[0]!.protocol}, not ${protocol}` : others;
  return {
    reason: isNamed ? 'TargetPortNotFound' : 'TargetPortNotDeclared',
    message: `port ${number} of the Service "${name}" leads to the targetPort ${JSON.stringify(target)}, but the pods of ${workloadLabel(selected[0]!)} ${own}. Correct targetPort, or the container's ports`,
  };
}

export class Services {
  readonly #services: Map<string, Service>;
  readonly #byNamespace: Map<string, Service[]>;
  readonly #slices: Map<string, Slice[]>;
  readonly #candidates: FindCandidates;
  readonly #unhandled: FindUnhandled;
  readonly #failed: ReadonlySet<string>;

  constructor(
    services: Service[],
    slices: Slice[],
    candidates: FindCandidates,
    unhandled: FindUnhandled,
    workloads: readonly Finding[],
  ) {
    this.#services = new Map(services.map((one) => [`${one.namespace}/${one.name}`, one]));
    this.#byNamespace = Map.groupBy(services, ({ namespace }) => namespace);
    this.#slices = Map.groupBy(slices, ({ service }) => service);
    this.#candidates = candidates;
    this.#unhandled = unhandled;
    this.#failed = new Set(workloads.filter(({ state }) => state === 'failed').map(labelOf));
  }

  async selectedBy({ namespace, selector }: Service): Promise<Candidate[]> {
    return selector === undefined ? [] : (await this.#candidates(namespace, selector)).matching(namespace, selector);
  }

  /** Of a Service whose selector matches no pod or template. */
  async whyUnselected(service: Service): Promise<Missing> {
    const { namespace, name, selector = {} } = service;
    const owner = await this.#unhandled(namespace, selector);
    if (owner === undefined) return selectorProblem(service, await this.#candidates(namespace, selector));
    const cause = `the Service "${name}" selects no pod, because no operator has handled ${owner.kind} ${owner.name}`;
    return owner.deadline === undefined
      ? {
          reason: 'NoOperator',
          message: `${cause}. None runs on simulated nodes: test it with --nodes`,
          isExcused: true,
        }
      : {
          reason: 'NoOperator',
          message: `${cause}. Install that operator, or read its log`,
          pendingUntil: owner.deadline,
        };
  }

  /** `external` for a Service that is only a DNS name. */
  async follow({ namespace, name, port: wanted }: Reference): Promise<Reached | Missing | 'external'> {
    const service = this.#services.get(`${namespace}/${name}`);
    if (service === undefined) return this.#absent(namespace, name);
    if (service.isExternalName) return 'external';
    const usable = service.ports.filter(({ protocol }) => protocol === 'TCP');
    const port = usable.find((one) => one.name === wanted || one.number === wanted);
    if (port === undefined) {
      const remedy = usable.length > 0 ? `Use ${portNames(usable)}, or add the port` : 'Add the port';
      return { reason: 'PortNotFound', message: `the Service "${name}" has no TCP port ${wanted}. ${remedy}` };
    }
    const slices = (this.#slices.get(`${namespace}/${name}`) ?? []).filter(({ ports }) => ports.includes(port.name));
    return slices.length > 0 ? { service, port, slices } : this.#withoutEndpoint(service, port);
  }

  #absent(namespace: string, name: string): Missing {
    const others = this.#byNamespace.get(namespace) ?? [];
    const names = others
      .slice(0, MAX_COMPARED)
      .map((one) => ({ known: one.name, distance: difference(one.name, name) }))
      .sort((a, b) => a.distance - b.distance)
      .slice(0, MAX_NAMES)
      .map(({ known }) => known);
    const known = names.join(', ') + (others.length > MAX_NAMES ? ' and more' : '');
    const remedy = `Create it, or correct the name${known && `: the namespace ${namespace} has ${known}`}`;
    return { reason: 'ServiceNotFound', message: `the Service "${name}" does not exist. ${remedy}` };
  }

  async #withoutEndpoint(service: Service, port: Port): Promise<Missing> {
    const { namespace, name, selector } = service;
    if (selector === undefined) {
      const message = `the Service "${name}" has no selector, and no ready endpoint for port ${port.number}. Add a selector or an EndpointSlice`;
      return { reason: 'NoEndpoints', message };
    }
    const selected = await this.selectedBy(service);
    if (selected.length === 0) return this.whyUnselected(service);
    const unnamed = typeof port.target === 'string' ? targetProblem(service, port, selected) : undefined;
    if (unnamed !== undefined) return unnamed;
    const wanted = selected.filter(({ isIdle }) => !isIdle);
    const failing = wanted.find(({ workload }) => this.#failed.has(labelOf(subjectOf(`${namespace}/${workload}`))));
    const because = (one: Candidate, state: string): Problem => ({
      reason: 'NoReadyPod',
      message: `the Service "${name}" has no ready pod, because ${workloadLabel(one)} ${state}`,
    });
    if (wanted.length === 0) return because(selected[0]!, 'is meant to run none. Scale it up');
    return failing ? because(failing, 'is failing') : { ...because(wanted[0]!, 'is not ready yet'), isPending: true };
  }
}
