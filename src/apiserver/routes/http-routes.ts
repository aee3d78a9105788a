/** The names, problems and probes of HTTPRoutes and Gateways, whose status has no place for all of them. */
import type { KubeObject } from '../../machinery/api/object.ts';
import { GATEWAY_GROUP, type RouteEntry, type RouteReport } from '../../machinery/meta/gateway.ts';
import { dnsLabelErrors } from '../../machinery/meta/names.ts';
import type { Probe } from '../../machinery/meta/probes.ts';
import { badRequest, forbidden } from '../../machinery/status/status.ts';
import { lookUp } from '../admission/lookup.ts';
import { mayDoAny, requireAny } from '../admission/permission.ts';
import type { RequestContext } from '../context/context.ts';
import { respondJson } from '../context/json-body.ts';
import { closedIngresses } from '../ingress/gateway/conflicts.ts';
import { reviewGateways } from '../ingress/gateway/gateway-review.ts';
import { kindsOf } from '../ingress/gateway/kinds.ts';
import { isProblem, type Name, ReviewSource } from '../ingress/gateway/review-source.ts';
import { homesOf, type RouteReview, reviewRoutes } from '../ingress/gateway/route-review.ts';
import { Page } from '../ingress/page.ts';
import { relativeName } from '../ingress/services.ts';
import type { Problem } from '../resources/pod-warnings.ts';
import type { AppDeps, PathHandler } from './deps.ts';

export const RESOURCES = { HTTPRoute: 'httproutes', Gateway: 'gateways' } as const;

const sourceOf = ({ keyspace, config, policy, request }: RequestContext): ReviewSource =>
  new ReviewSource(keyspace, config, kindsOf(policy.bundle), { signal: request.signal });

/** Undefined if it does not exist, or its CRD does not. */
export async function lookUpServed(
  ctx: RequestContext,
  kind: keyof typeof RESOURCES,
  namespace: string,
  name: string,
): Promise<KubeObject | undefined> {
  const row = kindsOf(ctx.policy.bundle).rows.get(RESOURCES[kind]);
  const object = row && (await lookUp(ctx, row, namespace, name));
  return object && { ...object, kind };
}

const reviewRoute = async (ctx: RequestContext, route: KubeObject): Promise<RouteReview> =>
  (await reviewRoutes(sourceOf(ctx), route.metadata.namespace!, [route]))[0]!;

/** For an HTTPRoute or a Gateway. */
export async function reviewServed(
  ctx: RequestContext,
  object: KubeObject,
): Promise<{ names: Name[]; problems: Problem[] }> {
  if (object.kind === 'HTTPRoute') return reviewRoute(ctx, object);
  return (await reviewGateways(sourceOf(ctx), object.metadata.namespace!, [object]))[0]!;
}

export async function probeRoute(ctx: RequestContext, deps: AppDeps, route: KubeObject): Promise<Probe[]> {
  const homes = await homesOf(sourceOf(ctx), route);
  try {
    return (await (await deps.edge?.())?.probeRoute(route, homes, ctx.request.signal)) ?? [];
  } catch (error) {
    if (!(error instanceof Page)) throw error;
    const { names, backends } = await reviewRoute(ctx, route);
    if (names.length === 0 || backends.length === 0) return [];
    const service = relativeName(route.metadata.namespace!, backends[0]!.namespace, backends[0]!.name);
    return [{ service, url: names[0]!.url, status: error.status, message: error.message }];
  }
}

function entryOf(kind: RouteEntry['kind'], name: string, review: Partial<RouteEntry>): RouteEntry {
  const { names = [], problems = [], failures = [], backends = [] } = review;
  return { kind, name, names: names.map(({ host, url }) => ({ host, url })), problems, failures, backends };
}

export const serveRouteReport: PathHandler = async (ctx, _policy, { config }) => {
  const namespace = ctx.url.searchParams.get('namespace') ?? '';
  const [fault] = dnsLabelErrors(namespace);
  if (fault !== undefined) throw badRequest(`namespace: ${fault}`);
  const listing = (resource: string, group = GATEWAY_GROUP) => [{ verb: 'list', group, resource, namespace }];
  await requireAny(ctx, listing('httproutes'), () =>
    forbidden(
      { group: GATEWAY_GROUP, name: 'httproutes' },
      '',
      `their report requires the verb "list" on "httproutes" in the namespace "${namespace}"`,
    ),
  );
  if (config.ingress === 'off') return respondJson({ entries: [] } satisfies RouteReport);
  const source = sourceOf(ctx);
  const routes = await reviewRoutes(source, namespace, await source.objects('httproutes', namespace));
  const visible = (await mayDoAny(ctx, listing('gateways'))) ? await source.objects('gateways', namespace) : [];
  const gateways = await reviewGateways(source, namespace, visible);
  const sharesHosts = routes.some(({ names }) => names.some(({ home }) => home === namespace));
  const compiled =
    sharesHosts && (await mayDoAny(ctx, listing('ingresses', 'networking.k8s.io'))) && (await source.table(namespace));
  const entries = [
    ...routes.flatMap((one) =>
      one.parents.length + one.problems.length > 0 ? entryOf('HTTPRoute', one.route.metadata.name!, one) : [],
    ),
    ...gateways.flatMap((one) =>
      one.listeners || one.problems.length > 0 ? entryOf('Gateway', one.gateway.metadata.name!, one) : [],
    ),
    ...[...(compiled && !isProblem(compiled) ? closedIngresses(compiled) : [])].map(([name, problems]) =>
      entryOf('Ingress', name, { problems }),
    ),
  ];
  return respondJson({ entries } satisfies RouteReport);
};
