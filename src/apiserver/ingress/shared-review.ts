/** The problems that the Ingresses of a namespace cause for each other. It builds the same rules as the edge. */
import type { KubeObject } from '../../machinery/api/object.ts';
import { ruleHostsOf } from '../../machinery/meta/ingress.ts';
import { newMeter } from '../../util/work-meter.ts';
import type { Problem } from '../resources/pod-warnings.ts';
import { type Merged, mergeCanaries } from './canaries.ts';
import { addGuards, closedBy, emptyGuards, type Guards, guardOfRoute, isOrphan } from './guarded-paths.ts';
import { meterPatterns, newPatternMeter } from './patterns.ts';
import {
  bounded,
  MAX_ROUTE_BYTES,
  MAX_RULES,
  type Plan,
  planIngress,
  type Route,
  ruleCountOf,
  serviceNamesOf,
  shownRoute,
  TOO_LARGE,
} from './plan.ts';
import { isForController, SERVE_UNPROTECTED } from './protections.ts';
import { addRedirectHosts, type RedirectHosts, redirectProblems } from './redirect-hosts.ts';
import { type Services, summarizeService } from './services.ts';

/** Gives each object to `visit`. It may give other Services too. */
type EachService = (names: string[], visit: (service: KubeObject) => void) => Promise<void>;

interface Planned extends Merged {
  guards: Guards;
  hosts: RedirectHosts;
  plans: Map<string, [KubeObject, Plan]>;
}

const TOO_MANY: Problem = { reason: 'TooManyRules', message: TOO_LARGE };
const NOT_COMPARED: Problem = {
  reason: 'MoreProblems',
  message: 'the namespace has too many protected paths to tell which paths of this Ingress they close',
};

/** Undefined if the meter runs out. */
const within = <T>(work: () => T, meter = newMeter()): T | undefined =>
  meterPatterns<T | undefined>(work, () => undefined, meter);

function problemOf(guards: Guards, host: string, route: Route): Problem | [] {
  const what = shownRoute(route);
  const guard = guardOfRoute(guards, host, route);
  if (guard !== undefined) return closedBy(guard, route);
  if (!isOrphan(guards, route)) return [];
  const cause = `${what} belongs to a ${route.role}, and the Ingress whose protections it would get is not in this namespace`;
  const outcome = `Until it is, a public cluster does not serve it without the annotation "${SERVE_UNPROTECTED}: true"`;
  return { reason: 'ProtectionNotEnforced', message: `${cause}. ${outcome}` };
}

function closedPaths(guards: Guards, ingress: KubeObject, { routes, defaultRoute, protection }: Plan): Problem[] {
  // Its own warning says that none of it is served.
  if (protection !== undefined) return [];
  return [
    ...routes.flatMap((route) => problemOf(guards, route.host, route)),
    ...(defaultRoute ? ruleHostsOf(ingress).flatMap((host) => problemOf(guards, host, defaultRoute)) : []),
  ];
}

function problemsOf({ guards, hosts, outcomes }: Planned, ingress: KubeObject, plan: Plan): Problem[] {
  const merging = outcomes.get(ingress.metadata.name!)?.problems;
  return bounded([...closedPaths(guards, ingress, plan), ...(merging ?? redirectProblems(hosts, plan))]);
}

/** Collects the Ingresses of one namespace that the edge serves. Beyond the edge's limits it keeps no more. */
export class NamespaceReview {
  readonly #ingresses: KubeObject[] = [];
  readonly #labelOf: (ingress: KubeObject, host: string) => string;
  #rules = 0;
  #bytes = 0;

  /** `labelOf`: gives the generated name of a rule's host. */
  constructor(labelOf: (ingress: KubeObject, host: string) => string) {
    this.#labelOf = labelOf;
  }

  get isTooLarge(): boolean {
    return this.#rules > MAX_RULES || this.#bytes > MAX_ROUTE_BYTES;
  }

  add(ingress: KubeObject): void {
    this.#rules += ruleCountOf(ingress);
    this.#bytes += JSON.stringify(ingress).length;
    if (this.isTooLarge) return;
    const { namespace = '', name = '', annotations = {} } = ingress.metadata;
    const kept = Object.entries(annotations).filter(([key]) => isForController(key) || key === SERVE_UNPROTECTED);
    const metadata = { namespace, name, annotations: Object.fromEntries(kept) };
    this.#ingresses.push({ metadata, spec: ingress.spec ?? {} });
  }

  /** Gives the problems of an Ingress by its name. */
  async problems(eachService: EachService): Promise<(name: string) => Problem[]> {
    const [names, services] = [new Set(this.#ingresses.flatMap(serviceNamesOf)), new Map() as Services];
    const summarize = (service: KubeObject): void => {
      if (!names.has(service.metadata.name!)) return;
      this.#bytes += JSON.stringify(service).length;
      if (!this.isTooLarge) services.set(service.metadata.name!, summarizeService(service, []));
    };
    if (names.size > 0 && !this.isTooLarge) await eachService([...names], summarize);
    const planned = this.isTooLarge ? undefined : within(() => this.#plan(services));
    if (planned === undefined) return () => [TOO_MANY];
    const meter = newMeter();
    return (name) => {
      const [ingress, plan] = planned.plans.get(name) ?? [];
      return plan ? (within(() => problemsOf(planned, ingress!, plan), meter) ?? [NOT_COMPARED]) : [];
    };
  }

  #plan(services: Services): Planned {
    const hosts: RedirectHosts = new Map();
    const [guards, plans, meter] = [emptyGuards(), new Map<string, [KubeObject, Plan]>(), newPatternMeter()];
    for (const ingress of this.#ingresses) {
      const [name, plan] = [ingress.metadata.name!, planIngress(ingress, services, meter)];
      // Only the names of a protected Ingress matter, and each costs two hashes.
      const labelOf = plan.protection === undefined ? () => '' : this.#labelOf;
      const labels = ruleHostsOf(ingress).map((host) => [host, labelOf(ingress, host)] as const);
      addGuards(guards, name, plan, new Map(labels));
      addRedirectHosts(hosts, plan, new Map(labels));
      plans.set(name, [ingress, plan]);
    }
    return { guards, hosts, plans, ...mergeCanaries(new Map([...plans].map(([name, [, plan]]) => [name, plan]))) };
  }
}
