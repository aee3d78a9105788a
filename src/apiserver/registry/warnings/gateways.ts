/** Warns the author of an HTTPRoute or Gateway of what the edge cannot honor, and that of an Ingress of what routes close. */
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { encodeStored } from '../../../machinery/codec/stored.ts';
import { PLAIN_META } from '../../../protocol/storage/keyspace.ts';
import { MemoryExhaustedError } from '../../../util/memory-budget.ts';
import type { RequestContext } from '../../context/context.ts';
import { closedIngresses } from '../../ingress/gateway/conflicts.ts';
import { reviewGateways } from '../../ingress/gateway/gateway-review.ts';
import { kindsOf, prefixOf } from '../../ingress/gateway/kinds.ts';
import { isProblem, ReviewSource } from '../../ingress/gateway/review-source.ts';
import { reviewRoutes } from '../../ingress/gateway/route-review.ts';
import { keyOf } from '../../resources/keys.ts';
import type { Problem } from '../../resources/pod-warnings.ts';

export const NOT_REVIEWED: Problem = {
  reason: 'MoreProblems',
  message: 'the server is too busy to check the routes of this namespace now. Any problems will appear as events',
};

const consistency = { type: 'leader' } as const;

const unlessBusy = <T>(work: Promise<T>, otherwise: T): Promise<T> =>
  work.catch((error: unknown) => {
    if (error instanceof MemoryExhaustedError) return otherwise;
    throw error;
  });

/** Its tables have the object as it is about to be stored. */
export function sourceFor(ctx: RequestContext, resource: Resource, object: KubeObject): ReviewSource {
  const { managedFields: _, ...metadata } = object.metadata;
  const { namespace = '', name = '' } = metadata;
  const { value, tag } = encodeStored({ ...object, metadata }, resource.custom ? 1 : 0);
  const written = {
    key: keyOf(resource, namespace, name),
    value,
    meta: { ...PLAIN_META, tag },
    createRevision: 1,
    modRevision: 1,
  };
  const options = { consistency, written, signal: ctx.request.signal };
  return new ReviewSource(ctx.keyspace, ctx.config, kindsOf(ctx.policy.bundle), options);
}

/** The names of the Ingresses that can change the problems of the written one. Undefined for all. */
export async function neighboringIngresses(source: ReviewSource, namespace: string): Promise<string[] | undefined> {
  const [prefix, neighbors] = [
    `/registry/ingress/${namespace}/`,
    await unlessBusy(source.neighbors(namespace), undefined),
  ];
  return neighbors?.get(prefix)?.map((key) => key.slice(prefix.length));
}

async function hasRoutes(ctx: RequestContext, source: ReviewSource, namespace: string): Promise<boolean> {
  const routes = source.kinds.rows.get('httproutes');
  const request = routes && { prefix: prefixOf(routes, namespace), limit: 1, keysOnly: true, consistency };
  return request !== undefined && (await ctx.keyspace.list(request)).records.length > 0;
}

async function review(
  ctx: RequestContext,
  source: ReviewSource,
  resource: Resource,
  object: KubeObject,
): Promise<Problem[]> {
  const { namespace = '', name = '' } = object.metadata;
  if (resource.resource === 'httproutes') return (await reviewRoutes(source, namespace, [object]))[0]!.problems;
  if (resource.resource === 'gateways') return (await reviewGateways(source, namespace, [object]))[0]!.problems;
  if (!(await hasRoutes(ctx, source, namespace))) return [];
  const compiled = await source.table(namespace);
  return isProblem(compiled) ? [compiled] : (closedIngresses(compiled).get(name) ?? []);
}

export const gatewayProblems: typeof review = (...args) => unlessBusy(review(...args), [NOT_REVIEWED]);
