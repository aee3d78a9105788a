/**
 * Turns an HTTPRoute, its Services and its policies into rules, and a list of what cannot be honored. The edge, the API's
 * warnings, the status and the report all use this result.
 */
import { firstByKey } from '../../../util/lists.ts';
import { spend } from '../../../util/work-meter.ts';
import type { Problem } from '../../resources/pod-warnings.ts';
import { protectionProblem } from '../plan.ts';
import { coversHost } from '../protections.ts';
import { portFor, relativeName, type Services } from '../services.ts';
import type { MatchSpec } from './matches.ts';
import { forSection, type Policy } from './policies.ts';
import { isGranted, isService, type References } from './references.ts';
import type { BackendSpec, RouteSpec, RuleSpec } from './route-spec.ts';
import { quoted } from './schemas.ts';
import type { HttpRule, WeightedBackend } from './types.ts';

const PROBLEM_STEPS = 50;

export interface Surroundings extends References {
  services: Services;
}

export interface PlannedRule {
  rule: HttpRule;
  matches: MatchSpec[];
  /** A public cluster does not serve the rule. */
  protection: string | undefined;
}

export interface RoutePlan {
  rules: PlannedRule[];
  /** A protection that also holds for the paths that others have on its hosts. */
  hostProtection: string | undefined;
  problems: Problem[];
}

/** A protection, and whose annotation waives it. */
interface Protection {
  subject: string;
  isWaived: boolean;
  holder?: string;
}

interface Resolved {
  weighted: WeightedBackend;
  protections: Protection[];
  problems: Problem[];
}

/** The reasons are those of the condition `ResolvedRefs`. The grant comes first, so no message reveals a foreign Service. */
function referenceFault(route: RouteSpec, given: BackendSpec, { grants }: Surroundings): Problem | undefined {
  const { kind, namespace, name, port } = given;
  if (!isService(given))
    return {
      reason: 'InvalidKind',
      message: `a backend has the kind ${quoted(kind)}, but only Services are supported`,
    };
  if (!isGranted(grants, route, given)) {
    const message = `no ReferenceGrant in the namespace "${namespace}" lets this route use a Service ${quoted(name)}`;
    return { reason: 'RefNotPermitted', message };
  }
  if (name.includes('/')) return { reason: 'InvalidName', message: `${quoted(name)} is not the name of a Service` };
  return port === undefined ? { reason: 'InvalidPort', message: `the backend ${quoted(name)} has no port` } : undefined;
}

const unverified = ({ title }: Policy): Problem => ({
  reason: 'UnsupportedPolicy',
  message: `the ${title} asks to verify the certificates of pods, which the edge cannot do`,
});

function resolve(route: RouteSpec, given: BackendSpec, around: Surroundings): Resolved {
  const [{ home, services, policies }, { namespace, name, weight, filters }] = [around, given];
  const invalid = referenceFault(route, given, around);
  const backend = { service: invalid ? '' : relativeName(home, namespace, name), port: given.port ?? 0 };
  const port = invalid ?? portFor(services, backend);
  if ('reason' in port)
    return { weighted: { backend, weight, filters, fault: port }, protections: [], problems: [port] };
  const { labels, ports, unhonored, servesUnprotected } = services.get(backend.service)!;
  spend(PROBLEM_STEPS * (ports.length + unhonored.problems.length + unhonored.protections.length));
  const all = policies.of('Service', { namespace, name, labels });
  const own = forSection(
    all,
    port.name,
    ports.map((one) => one.name),
  );
  const { tls = [], other = [] } = Object.groupBy(own, ({ kind }) => (kind === 'BackendTLSPolicy' ? 'tls' : 'other'));
  const fault = tls[0] && unverified(tls[0]);
  // A route cannot waive what another namespace asks for.
  const waiver =
    namespace === route.namespace
      ? { isWaived: route.servesUnprotected }
      : { isWaived: servesUnprotected, holder: 'that Service' };
  const subjects = [...unhonored.protections, ...other.map(({ title }) => `${title} of the Service "${name}"`)];
  return {
    weighted: { backend, weight, filters, fault },
    protections: subjects.map((subject) => ({ subject, ...waiver })),
    problems: [...(fault ? [fault] : []), ...(port.problems ?? []), ...unhonored.problems],
  };
}

export const refusalProblem = (refusal: string): Problem => ({
  reason: 'UnsupportedValue',
  message: `${refusal}. Its requests get 500`,
});

export function deadEndProblem({ title, filters, backends, refusal }: HttpRule): Problem | [] {
  if (refusal !== undefined) return refusalProblem(refusal);
  if (filters.redirect !== undefined || backends.some(({ weight }) => weight > 0)) return [];
  return { reason: 'NoBackend', message: `${title} has no backend with a weight, so its requests get 500` };
}

export function planHttpRoute(route: RouteSpec, around: Surroundings): RoutePlan {
  const [policies, sections] = [around.policies.of('HTTPRoute', route), route.rules.map(({ name }) => name)];
  const [protections, problems] = [[] as Protection[], [] as Problem[]];
  const planRule = ({ name, matches, backends: given, ...rest }: RuleSpec): PlannedRule => {
    const resolved = given.map((one) => resolve(route, one, around));
    const subjects = [
      ...route.annotations.protections,
      ...forSection(policies, name, sections).map(({ title }) => title),
    ];
    spend(PROBLEM_STEPS * subjects.length);
    const own = subjects.map((subject) => ({ subject, isWaived: route.servesUnprotected }));
    const all = [...own, ...resolved.flatMap((one) => one.protections)];
    for (const one of all) protections.push(one);
    for (const problem of resolved.flatMap((one) => one.problems)) problems.push(problem);
    const rule = { ...rest, backends: resolved.map(({ weighted }) => weighted) };
    return { rule, matches, protection: all.find(({ isWaived }) => !isWaived)?.subject };
  };
  const rules = route.rules.map(planRule);
  const distinct = [...firstByKey(protections, ({ subject }) => subject).values()].reverse();
  return {
    rules,
    hostProtection: protections.find(({ subject, isWaived }) => !isWaived && coversHost(subject))?.subject,
    problems: [
      ...rules.flatMap(({ rule }) => deadEndProblem(rule)),
      ...distinct.map(({ subject, isWaived, holder }) => protectionProblem(subject, isWaived, 'HTTPRoute', holder)),
      ...problems,
      ...route.problems,
      ...route.annotations.problems,
    ],
  };
}
