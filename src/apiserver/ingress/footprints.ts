/**
 * The little of an Ingress or HTTPRoute that decides whether it can change the problems of another. It follows from the
 * object alone, and errs towards yes. `neighbors.scenario.ts` compares the outcome with that of whole tables.
 */
import type { KubeObject } from '../../machinery/api/object.ts';
import { asciiLowerCase, ingressClassOf, isGeneratedHost } from '../../machinery/meta/ingress.ts';
import { sum } from '../../util/counts.ts';
import { trimRight } from '../../util/go-strings.ts';
import { spend, type WorkMeter } from '../../util/work-meter.ts';
import { coversName } from './gateway/gateway-spec.ts';
import { isService } from './gateway/references.ts';
import { parentRefsOf, readRoute } from './gateway/route-spec.ts';
import { depthOf, readingsOf } from './guarded-paths.ts';
import { exampleOf, newPatternMeter, requiredStartOf } from './patterns.ts';
import { planIngress, type Route, regexProblems, routesOf, ruleCountOf, serviceNamesOf } from './plan.ts';
import { coversHost } from './protections.ts';

const MAX_START_LENGTH = 128;

export interface Footprint {
  namespace: string;
  hosts: string[];
  /** In lower case. Each path that it matches begins with one of them. */
  starts: string[];
  /** The highest `depthOf` its paths. */
  depth: number;
  /** As `NAMESPACE/NAME`. */
  services: string[];
  /** Empty for an Ingress. */
  parents: { namespace: string; name: string; isOneListener: boolean }[];
  /** It can affect any path of its hosts. */
  isWide: boolean;
  /** Objects of one shape have the same effect on how a host is served: on its listener, and on how its paths are read. */
  shape: string;
  /** What it counts against the limits, on one listener. */
  rules: number;
  specBytes: number;
}

/** The object under review. */
export interface Subject extends Footprint {
  /** The paths that its review tries, in lower case. */
  examples: string[];
  /** The lowest `depthOf` its paths. */
  leastDepth: number;
  /** Its problems can depend on objects with other hosts. */
  isFarReaching: boolean;
}

type Path = Pick<Route, 'type' | 'path'>;
type Outline = Omit<Footprint, 'namespace' | 'starts' | 'depth'> & { paths: Path[]; isFarReaching: boolean };

const unique = (all: string[]): string[] => [...new Set(all)];

const NOTHING: Outline = {
  hosts: [],
  paths: [],
  services: [],
  parents: [],
  isWide: false,
  isFarReaching: false,
  shape: '',
  rules: 0,
  specBytes: 0,
};

function ofIngress(object: KubeObject, meter: WorkMeter): Outline {
  const plan = planIngress(object, new Map(), meter);
  const { hosts, role, options, routes, defaultRoute } = plan;
  const targets = [options.redirect?.location, options.rewriteTarget, options.proxyRedirect?.to];
  const isDependent = role !== undefined || options.canary !== undefined;
  return {
    ...NOTHING,
    hosts: defaultRoute ? unique([...hosts, '']) : hosts,
    paths: routesOf(plan),
    services: serviceNamesOf(object).map((name) => `${object.metadata.namespace}/${name}`),
    isWide: isDependent || regexProblems(routes, meter).length > 0,
    isFarReaching: isDependent || targets.some((one) => one?.includes('//')),
    shape: JSON.stringify([ingressClassOf(object), unique(routes.flatMap((one) => (one.usesRegex ? one.host : [])))]),
    rules: ruleCountOf(object),
  };
}

function ofRoute(object: KubeObject, meter: WorkMeter): Outline {
  const [{ namespace, name, hosts, rules }, refs] = [readRoute(object, meter), parentRefsOf(object)];
  const [paths, backends] = [rules.flatMap(({ matches }) => matches), rules.flatMap((rule) => rule.backends)];
  const redirects = rules.flatMap(({ filters }) => filters.redirect ?? []);
  return {
    hosts,
    paths,
    services: unique(backends.map((one) => `${one.namespace}/${one.name}`)),
    parents: refs.map((ref) => ({
      namespace: ref.namespace ?? namespace,
      name: ref.name,
      isOneListener: ref.sectionName !== undefined,
    })),
    // All backends that are not valid count as one Service.
    isWide: backends.some(
      (one) => one.namespace !== namespace || !isService(one) || !one.port || one.name.includes('/'),
    ),
    isFarReaching: redirects.some(({ hostname }) => hostname !== undefined),
    // A route that only redirects to HTTPS takes no listener.
    shape: JSON.stringify([namespace, refs, hosts, redirects.length > 0 && name]),
    rules: hosts.length * (1 + paths.length),
    specBytes: JSON.stringify(object.spec ?? {}).length,
  };
}

function outlineOf(object: KubeObject): Outline {
  const meter = newPatternMeter();
  const { steps } = meter;
  const outline =
    object.kind === 'Ingress'
      ? ofIngress(object, meter)
      : object.kind === 'HTTPRoute'
        ? ofRoute(object, meter)
        : NOTHING;
  spend(steps - Math.max(0, meter.steps));
  return { ...outline, isWide: outline.isWide || Object.keys(object.metadata.annotations ?? {}).some(coversHost) };
}

const startOf = ({ path }: Path): string =>
  asciiLowerCase(trimRight(requiredStartOf(path).slice(0, MAX_START_LENGTH), '/'));

const reduced = ({ metadata }: KubeObject, { paths, isFarReaching: _, ...rest }: Outline): Footprint => ({
  ...rest,
  namespace: metadata.namespace!,
  starts: unique(paths.map(startOf)),
  depth: paths.reduce((most, one) => Math.max(most, depthOf(one)), -1),
});

/** That of a Service only says whether it is wide. Call it under a meter. */
export const footprintOf = (object: KubeObject): Footprint => reduced(object, outlineOf(object));

/** Call it under a meter. */
export function subjectOf(object: KubeObject): Subject {
  const outline = outlineOf(object);
  const tried = outline.paths.flatMap(({ path }) => [path, exampleOf(path)].flatMap((one) => readingsOf(one || '/')));
  return {
    ...reduced(object, outline),
    examples: unique(tried.map(asciiLowerCase)),
    leastDepth: outline.paths.reduce((least, one) => Math.min(least, depthOf(one)), Infinity),
    isFarReaching: outline.isFarReaching || outline.hosts.some(isGeneratedHost),
  };
}

const somePair = (left: string[], right: string[], holds: (a: string, b: string) => boolean): boolean => {
  spend(left.length * right.length);
  return left.some((a) => right.some((b) => holds(a, b)));
};

/** `onGateways`: both may be on a listener, whose hostname a route without hostnames takes. */
export const sharesHost = (subject: Subject, other: Footprint, onGateways: boolean): boolean =>
  somePair(subject.hosts, other.hosts, (a, b) =>
    onGateways || (a !== '' && b !== '') ? coversName(a, b) || coversName(b, a) : a === b,
  );

/** For objects that share a host, if none of those is wide. */
export function sharesPath(subject: Subject, other: Footprint, onGateways: boolean): boolean {
  if (!somePair(subject.examples, other.starts, (example, start) => example.startsWith(start))) return false;
  // Rules without a host have names of their own.
  const isApart = !onGateways && subject.hosts.every((host) => host === '');
  const isLonger = other.depth > Math.max(0, subject.leastDepth);
  return !isApart || isLonger || somePair(subject.services, other.services, (a, b) => a === b);
}

/** Estimated memory. */
export function bytesOf({ hosts, starts, services, parents, shape }: Footprint): number {
  const texts = [hosts, starts, services, shape, parents.flatMap(({ namespace, name }) => [namespace, name])].flat();
  return 500 + sum(texts.map(({ length }) => 60 + 2 * length));
}
