/**
 * Turns an Ingress and its Services into routes, and a list of what cannot be honored. The edge, the API's warnings, the
 * controller's events and the report all use this result.
 */

import { at, int, objects, text } from '../../machinery/api/fields.ts';
import type { JsonValue, KubeObject } from '../../machinery/api/object.ts';
import { ruleHostsOf } from '../../machinery/meta/ingress.ts';
import { repeatedIndexes } from '../../util/lists.ts';
import { utf8Bytes, utf8Text } from '../../util/utf8-bytes.ts';
import { spend, type WorkMeter } from '../../util/work-meter.ts';
import type { Problem } from '../resources/pod-warnings.ts';
import { type Options, readAnnotations, roleOf } from './annotations.ts';
import type { HttpMatch } from './gateway/types.ts';
import { hasOperators, meterPatterns, patternOf } from './patterns.ts';
import { coversHost, SERVE_UNPROTECTED } from './protections.ts';
import { type Backend, backendKey, portFor, type Services } from './services.ts';

const MAX_PROBLEMS = 16;
const MAX_SHOWN_LENGTH = 120;
const [ROUTE_STEPS, PROBLEM_STEPS] = [500, 50];

/** The hosts and paths of a namespace's Ingresses, with the hosts and matches of its HTTPRoutes. */
export const MAX_RULES = 5_000;
/** The stored size of a namespace's Ingresses, with their classes, Services and EndpointSlices. */
export const MAX_ROUTE_BYTES: number = 6 << 20;

export const TOO_LARGE: string = `the Ingresses of this namespace are not served, because they exceed ${MAX_RULES} hosts and paths, or ${MAX_ROUTE_BYTES >> 20} MiB with their Services and EndpointSlices, or have too many endpoints or annotations`;

export interface Route {
  /** Its owner: the name of an Ingress, or `ownerOf` an HTTPRoute. */
  ingress: string;
  /** Of the rule, or empty. */
  host: string;
  /** A character for each byte. Empty for the default backend. */
  path: string;
  /** `ImplementationSpecific` is served as `Prefix`. Only an HTTPRoute has `RegularExpression`. */
  type: 'Exact' | 'Prefix' | 'ImplementationSpecific' | 'RegularExpression';
  /** If one route of a host has this, all its paths are regular expressions. */
  usesRegex: boolean;
  /** That of an HTTPRoute is empty until a request has chosen one. */
  backend: Backend;
  options: Options;
  /** An annotation or policy that restricts access. A public cluster does not serve the route. */
  protection: string | undefined;
  role: ReturnType<typeof roleOf>;
  http?: HttpMatch;
}

export interface Plan {
  role: Route['role'];
  options: Options;
  /** Of its rules. An empty one stands for a rule without a host, and for no rules. */
  hosts: string[];
  routes: Route[];
  defaultRoute: Route | undefined;
  protection: string | undefined;
  /** Whether the protection also holds for the paths that other Ingresses have on its hosts. */
  protectsHosts: boolean;
  problems: Problem[];
}

type Paths = Pick<Route, 'host' | 'path' | 'type' | 'backend'>[];

const backendOf = (backend: JsonValue | undefined): Backend => ({
  service: text(at(backend, 'service', 'name')),
  port: text(at(backend, 'service', 'port', 'name')) || int(at(backend, 'service', 'port', 'number')),
});

const pathsOf = (ingress: KubeObject): Paths =>
  objects(at(ingress, 'spec', 'rules')).flatMap((rule) =>
    objects(at(rule, 'http', 'paths')).map(({ path, pathType, backend }) => ({
      host: text(rule.host),
      path: utf8Bytes(text(path) || '/'),
      type: pathType as Route['type'],
      backend: backendOf(backend),
    })),
  );

function defaultBackendOf(ingress: KubeObject): Backend | undefined {
  const backend = at(ingress, 'spec', 'defaultBackend');
  return backend === undefined ? undefined : backendOf(backend);
}

/** What an Ingress counts against {@link MAX_RULES}. */
export const ruleCountOf = (ingress: KubeObject): number =>
  objects(at(ingress, 'spec', 'rules')).reduce(
    (count, rule) => count + objects(at(rule, 'http', 'paths')).length,
    ruleHostsOf(ingress).length,
  );

/** The Services that {@link planIngress} needs. */
export function serviceNamesOf(ingress: KubeObject): string[] {
  const backends = [...pathsOf(ingress).map(({ backend }) => backend), defaultBackendOf(ingress)];
  return [...new Set(backends.flatMap((backend) => backend?.service || []))];
}

/** A target that equals the path rewrites nothing. */
export const isRewritten = (path: string, { rewriteTarget }: Options): boolean =>
  rewriteTarget !== undefined && path !== '' && path !== utf8Bytes(rewriteTarget);

const shownPath = ({ path }: Route): string => JSON.stringify(utf8Text(path.slice(0, MAX_SHOWN_LENGTH)));

export const shownRoute = (route: Route): string =>
  route.path === '' ? 'the default backend' : `path ${shownPath(route)}`;

export const routesOf = ({ routes, defaultRoute }: Pick<Plan, 'routes' | 'defaultRoute'>): Route[] =>
  defaultRoute ? [...routes, defaultRoute] : routes;

export const servicesBehind = ({ backend, http }: Route): string[] =>
  http?.rule.backends.map((one) => one.backend.service) ?? [backend.service];

const pathProblem = (route: Route, why: string): Problem => ({
  reason: 'InvalidPath',
  message: `path ${shownPath(route)} ${why}`,
});

export function regexProblems(routes: readonly Route[], meter: WorkMeter | undefined): Problem[] {
  const check = (route: Route): Problem | [] => {
    const pattern = patternOf(route.path);
    if (typeof pattern !== 'string') return [];
    return pathProblem(route, `is not a regular expression in RE2 syntax (${pattern.split(': ')[1]})`);
  };
  return meterPatterns(
    () => routes.filter(({ usesRegex, path }) => usesRegex && hasOperators(path)).flatMap(check),
    () => [{ reason: 'InvalidPath', message: 'the regular expressions of its paths are too large or too many' }],
    meter,
  );
}

function literalProblems(routes: readonly Route[]): Problem[] {
  const repeated = repeatedIndexes(routes.map(({ host, type, path }) => `${host} ${type === 'Exact'} ${path}`));
  return routes.flatMap((route, i) => {
    if (repeated.has(i)) return pathProblem(route, 'is repeated for its host, and only the first is served');
    if (route.usesRegex || route.type === 'Exact' || !hasOperators(route.path)) return [];
    return pathProblem(
      route,
      'is matched literally, unless an Ingress of its host has "use-regex" or "rewrite-target"',
    );
  });
}

function backendProblems(routes: readonly Route[], services: Services): Problem[] {
  const backends = new Map(routes.map(({ backend }) => [backendKey(backend), backend]));
  return [...backends.values()].flatMap((backend) => {
    const found = portFor(services, backend);
    return 'reason' in found ? found : (found.problems ?? []);
  });
}

function tlsProblems(ingress: KubeObject): Problem[] {
  if (!objects(at(ingress, 'spec', 'tls')).some(({ secretName }) => secretName)) return [];
  const message = "the certificate in spec.tls is ignored: the edge serves HTTPS with the deployment's own certificate";
  return [{ reason: 'UnsupportedField', message }];
}

/** `holder`: the object whose annotation waives it. */
export function protectionProblem(subject: string, isWaived: boolean, kind = 'Ingress', holder = 'it'): Problem {
  const outcome = isWaived
    ? `Because of "${SERVE_UNPROTECTED}", the ${kind} is served without it`
    : `A public cluster does not serve this ${kind}, unless ${holder} has the annotation "${SERVE_UNPROTECTED}: true"`;
  return {
    reason: 'ProtectionNotEnforced',
    message: `${subject} restricts access or may do so, but is not enforced. ${outcome}`,
  };
}

export function bounded(problems: Problem[]): Problem[] {
  const unique = [...new Map(problems.map((one) => [one.message, one])).values()];
  if (unique.length <= MAX_PROBLEMS) return unique;
  const message = `${unique.length - MAX_PROBLEMS} further problems are not listed`;
  return [...unique.slice(0, MAX_PROBLEMS), { reason: 'MoreProblems', message }];
}

/** `meter`: bounds the work on patterns for several Ingresses together. */
export function planIngress(object: KubeObject, services: Services, meter?: WorkMeter): Plan {
  const { options, ...own } = readAnnotations(object);
  const unhonored = [own, ...serviceNamesOf(object).flatMap((name) => services.get(name)?.unhonored ?? [])];
  spend(ROUTE_STEPS * ruleCountOf(object));
  for (const one of unhonored) spend(PROBLEM_STEPS * (one.problems.length + one.protections.length));
  const protections = unhonored.flatMap((one) => one.protections);
  const protection = options.servesUnprotected ? undefined : protections[0];
  const role = roleOf(object);
  const shared = { ingress: object.metadata.name!, options, protection, role };
  const routes = pathsOf(object).map((one) => ({
    ...one,
    ...shared,
    usesRegex: options.usesRegex || isRewritten(one.path, options),
  }));
  const backend = defaultBackendOf(object);
  const defaultRoute = backend && { ...shared, host: '', path: '', type: 'Prefix' as const, usesRegex: false, backend };
  const invalid = regexProblems(routes, meter);
  const problems = [
    ...protections.map((subject) => protectionProblem(subject, options.servesUnprotected)),
    ...backendProblems(routesOf({ routes, defaultRoute }), services),
    ...invalid,
    ...literalProblems(routes),
    ...unhonored.flatMap((one) => one.problems),
    ...tlsProblems(object),
  ];
  // Without its pattern, it is unknown which paths are protected.
  const protectsHosts =
    protection !== undefined && (role === 'master' || invalid.length > 0 || protections.some(coversHost));
  const hosts = ruleHostsOf(object);
  return { role, options, hosts, routes, defaultRoute, protection, protectsHosts, problems: bounded(problems) };
}
