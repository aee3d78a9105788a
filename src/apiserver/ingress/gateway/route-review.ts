/** What the edge makes of some HTTPRoutes of one namespace, on all their parents. */
import { at, list } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { BUILT_IN_PARENT, GATEWAY_CLASS, GATEWAY_GROUP, type RouteEntry } from '../../../machinery/meta/gateway.ts';
import { newMeter, type WorkMeter } from '../../../util/work-meter.ts';
import type { Problem } from '../../resources/pod-warnings.ts';
import { newPatternMeter } from '../patterns.ts';
import { bounded } from '../plan.ts';
import { entryPathsOf } from '../rules.ts';
import { readServices } from '../service-records.ts';
import { absoluteName } from '../services.ts';
import type { Compiled } from '../table.ts';
import { attachTo, type Parents, parentNamed } from './attached.ts';
import { routeConflicts } from './conflicts.ts';
import { idOf, type Placement } from './placement.ts';
import { readReferences } from './references.ts';
import { isProblem, type Name, type ReviewSource } from './review-source.ts';
import { deadEndProblem, planHttpRoute, type RoutePlan, refusalProblem } from './route-plan.ts';
import { hostsOf, identityOf, type ParentRef, parentRefsOf, readRoute } from './route-spec.ts';
import { quoted } from './schemas.ts';

const MAX_PARENT_NAMESPACES = 64;
/** The report follows a backend to these by itself. */
const FOLLOWED = ['ServiceNotFound', 'PortNotFound', 'UnsupportedBackend'];
const REMEDY = `To serve it, set spec.parentRefs[0].name to "${BUILT_IN_PARENT}"`;

/** One reference to a parent of the edge. */
export interface ParentReview {
  ref: ParentRef;
  /** Why the route is not accepted. */
  rejection: Problem | undefined;
  names: Name[];
  problems: Problem[];
  /** Set if the refused rules of others close all its matches. */
  closed?: Problem[];
}

export interface RouteReview extends Pick<RouteEntry, 'problems' | 'failures' | 'backends'> {
  route: KubeObject;
  parents: ParentReview[];
  names: Name[];
  /** The first backend that is not valid. */
  unresolved: Problem | undefined;
  /** The rules that cannot be honored, and whether there are others. */
  refused: { problems: Problem[]; isAll: boolean };
  /** What is not honored on any parent. */
  general: Problem[];
}

type Placed = Omit<ParentReview, 'ref' | 'rejection'>;

interface Draft {
  route: KubeObject;
  parents: ParentReview[];
  /** Of parents that nothing serves. */
  missing: Problem[];
  plan?: RoutePlan | Problem | undefined;
  /** A parent sends it requests. */
  isServed?: boolean;
}

function missingParent({ others }: Parents, { name }: ParentRef, home: string): Problem | [] {
  const gateway = `the Gateway ${quoted(name)} of the namespace "${home}"`;
  if (!others.has(name)) return { reason: 'ParentNotFound', message: `${gateway} does not exist. ${REMEDY}` };
  if (others.get(name) === undefined) return [];
  return {
    reason: 'OtherClass',
    message: `${gateway} has a class that does not exist. Give it the class "${GATEWAY_CLASS}"`,
  };
}

/** For the references that are not to Gateways. A Service is the parent in a mesh, whose pods do the routing. */
function otherParentProblems(route: KubeObject): Problem[] {
  const refs = list(at(route, 'spec', 'parentRefs'));
  const meshed = refs.filter((one) => at(one, 'kind') === 'Service').length;
  if (refs.length === 0) return [{ reason: 'ParentNotFound', message: `the HTTPRoute has no parent. ${REMEDY}` }];
  if (refs.length <= meshed + parentRefsOf(route).length) return [];
  const message = `a parent is ignored, because it is not a valid reference to the kind Gateway of the group "${GATEWAY_GROUP}"`;
  return [{ reason: 'UnsupportedParent', message }];
}

function namesOf(source: ReviewSource, { table }: Compiled, { owner, routes, gateway }: Placement): Name[] {
  const entryPathOf = entryPathsOf({ routes: [...routes.values()].flat(), defaultRoute: undefined });
  // Under the built-in parent, a route that serves nothing itself has a name for a host that others serve.
  const served = [...(table.labels.get(owner) ?? [])].filter(([host]) => routes.has(host) || table.paths.has(host));
  return served.flatMap(([host, label]) =>
    source.named({ host, label, path: entryPathOf(host), home: table.namespace, owner, isShared: gateway.isShared }),
  );
}

function reviewPlacement(source: ReviewSource, compiled: Compiled, placement: Placement, meter: WorkMeter): Placed {
  const conflicts = routeConflicts(compiled.table, placement, meter);
  const closed = conflicts.filter(({ reason }) => reason === 'RuleClosed');
  const honored = [...placement.routes.values()].flat().filter(({ http }) => !http!.rule.refusal);
  return {
    names: namesOf(source, compiled, placement),
    problems: [...placement.problems, ...conflicts, ...source.noAddress],
    ...(closed.length === honored.length && { closed }),
  };
}

async function reviewParents(
  source: ReviewSource,
  home: string,
  uses: { draft: Draft; ref: ParentRef }[],
): Promise<void> {
  const parents = await source.parents(home);
  const meter = newMeter();
  const known = new Map<Placement, Placed>();
  for (const { draft, ref } of uses) {
    const [identity, gateway] = [
      identityOf(draft.route),
      isProblem(parents) ? undefined : parentNamed(parents, ref.name),
    ];
    if (isProblem(parents) || gateway === undefined) {
      draft.missing.push(...[isProblem(parents) ? parents : missingParent(parents, ref, home)].flat());
      continue;
    }
    const attached = attachTo(parents, gateway, ref, { ...identity, hosts: hostsOf(draft.route) });
    const compiled = Array.isArray(attached) ? await source.table(home) : attached;
    if (isProblem(compiled)) {
      draft.parents.push({ ref, rejection: compiled, names: [], problems: [compiled] });
      continue;
    }
    const entry = compiled.placed.routes.get(idOf(identity));
    const placement = entry?.placements.find((one) => one.gateway.name === ref.name);
    // It has changed since it was read, and is reviewed again for that.
    if (placement === undefined) continue;
    if (home === identity.namespace) draft.plan = entry!.plan;
    draft.isServed ||= placement.routes.size > 0;
    const result = known.get(placement) ?? reviewPlacement(source, compiled, placement, meter);
    known.set(placement, result);
    draft.parents.push({ ref, rejection: undefined, ...result });
  }
}

/** For routes that are not in their own namespace's table. Messages then name Services as their author does. */
async function planApart(source: ReviewSource, home: string, drafts: Draft[]): Promise<void> {
  const plans = await source.read(async (reader) => {
    const meter = newPatternMeter();
    const specs = reader.compute(() => drafts.map(({ route }) => readRoute(route, meter)));
    const references = await readReferences(reader, source.kinds, home, specs);
    const serviceRange = source.config.serviceClusterIPRange;
    const services = await readServices(reader, { home, names: references.serviceNames, serviceRange });
    return reader.compute(() => specs.map((spec) => planHttpRoute(spec, { ...references, services })));
  });
  for (const [i, draft] of drafts.entries()) draft.plan = Array.isArray(plans) ? plans[i] : plans;
}

function finished({ route, parents, missing, plan, isServed }: Draft): RouteReview {
  const tooLarge = plan && isProblem(plan) ? plan : undefined;
  const { rules = [], problems: general = tooLarge ? [tooLarge] : [] } = plan && !isProblem(plan) ? plan : {};
  const refused = rules.flatMap(({ rule }) => (rule.refusal ? refusalProblem(rule.refusal) : []));
  const live = rules
    .map(({ rule }) => rule)
    .filter(({ refusal, filters }) => isServed && !refusal && !filters.redirect);
  const used = live
    .flatMap(({ backends }) => backends)
    .filter(({ weight, filters }) => weight > 0 && !filters.redirect);
  const isFollowed = ({ fault }: (typeof used)[number]): boolean =>
    fault === undefined || FOLLOWED.includes(fault.reason);
  const backends = used.filter(isFollowed).map(({ backend }) => ({
    ...absoluteName(route.metadata.namespace!, backend.service),
    port: Number(backend.port),
  }));
  const deadEnds = rules.flatMap(({ rule }) => deadEndProblem(rule));
  const ofParents = parents.flatMap(({ problems }) => problems);
  return {
    route,
    parents,
    names: [...new Map(parents.flatMap(({ names }) => names).map((name) => [name.label, name])).values()],
    unresolved: tooLarge ?? rules.flatMap(({ rule }) => rule.backends).find(({ fault }) => fault)?.fault,
    refused: { problems: refused, isAll: refused.length > 0 && refused.length === rules.length },
    general,
    problems: bounded([...otherParentProblems(route), ...missing, ...ofParents, ...general]),
    failures: bounded([
      ...ofParents.filter(({ reason }) => reason === 'TooManyRules' || reason === 'UnsupportedValue'),
      ...parents.flatMap(({ closed = [] }) => closed),
      ...(isServed && deadEnds.length === rules.length ? deadEnds : []),
      ...used.flatMap((one) => (isFollowed(one) ? [] : one.fault!)),
    ]),
    backends: [...new Map(backends.map((one) => [JSON.stringify(one), one])).values()],
  };
}

export const parentNamespacesOf = (route: KubeObject): string[] => [
  ...new Set(parentRefsOf(route).map(({ namespace }) => namespace ?? route.metadata.namespace!)),
];

/** The namespaces whose tables have the route. It reads only their Gateways. */
export async function homesOf(source: ReviewSource, route: KubeObject): Promise<string[]> {
  const [spec, homes] = [{ ...identityOf(route), hosts: hostsOf(route) }, [] as string[]];
  for (const [home, refs] of Map.groupBy(parentRefsOf(route), ({ namespace }) => namespace ?? spec.namespace)) {
    const parents = await source.parents(home);
    if (isProblem(parents)) continue;
    const isAttached = (ref: ParentRef): boolean => {
      const gateway = parentNamed(parents, ref.name);
      return gateway !== undefined && Array.isArray(attachTo(parents, gateway, ref, spec));
    };
    if (refs.some(isAttached)) homes.push(home);
  }
  // As in a review, its own namespace comes last.
  return homes.sort((a, b) => Number(a === spec.namespace) - Number(b === spec.namespace));
}

export async function reviewRoutes(
  source: ReviewSource,
  namespace: string,
  routes: KubeObject[],
): Promise<RouteReview[]> {
  const drafts = routes.map((route): Draft => ({ route, parents: [], missing: [] }));
  const uses = drafts.flatMap((draft) => parentRefsOf(draft.route).map((ref) => ({ draft, ref })));
  const byHome = Map.groupBy(uses, ({ ref }) => ref.namespace ?? namespace);
  // The namespace's own table comes last, so that the source still has it afterwards.
  const others = [...byHome.keys()].filter((home) => home !== namespace);
  const message = `its parent is not checked, because this namespace's routes have parents in more than ${MAX_PARENT_NAMESPACES} others`;
  for (const home of others.splice(MAX_PARENT_NAMESPACES))
    for (const { draft } of byHome.get(home)!) draft.missing.push({ reason: 'MoreProblems', message });
  for (const home of [...others, namespace]) if (byHome.has(home)) await reviewParents(source, home, byHome.get(home)!);
  const apart = drafts.filter(({ parents, plan }) => parents.length > 0 && plan === undefined);
  if (apart.length > 0) await planApart(source, namespace, apart);
  return drafts.map(finished);
}
