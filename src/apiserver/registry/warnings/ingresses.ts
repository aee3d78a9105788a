/** Warns the author of an Ingress, HTTPRoute or Gateway of what the edge cannot honor. */

import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { GATEWAY_GROUP } from '../../../machinery/meta/gateway.ts';
import { ingressClassOf, isEdgeClass } from '../../../machinery/meta/ingress.ts';
import { UnavailableError } from '../../../protocol/storage/keyspace.ts';
import { builtinRow, lookUp, lookUpAll, lookUpEach, namedAs } from '../../admission/lookup.ts';
import { servedLabelOf } from '../../config/ingress-names.ts';
import { originalUidOf } from '../../config/original-uid.ts';
import type { RequestContext } from '../../context/context.ts';
import type { ReviewSource } from '../../ingress/gateway/review-source.ts';
import { endpointSlicesOf } from '../../outbound/service.ts';
import type { Problem } from '../../resources/pod-warnings.ts';

const ingresses = builtinRow('networking.k8s.io/v1', 'ingresses');
const classes = builtinRow('networking.k8s.io/v1', 'ingressclasses');
const services = builtinRow('v1', 'services');

const REVIEWED = ['ingresses.networking.k8s.io', `httproutes.${GATEWAY_GROUP}`, `gateways.${GATEWAY_GROUP}`];

export const isReviewed = ({ config }: RequestContext, { group, resource }: Resource): boolean =>
  config.ingress !== 'off' && REVIEWED.includes(`${resource}.${group}`);

/** What the other Ingresses of the namespace do to this one. */
async function sharedProblems(ctx: RequestContext, source: ReviewSource, ingress: KubeObject): Promise<Problem[]> {
  const { neighboringIngresses } = await import('./gateways.ts');
  const { NamespaceReview } = await import('../../ingress/shared-review.ts');
  const { namespace = '', name = '' } = ingress.metadata;
  const [all, neighbors] = await Promise.all([lookUpAll(ctx, classes), neighboringIngresses(source, namespace)]);
  const installed = new Map(all.map((one) => [one.metadata.name, one]));
  const review = new NamespaceReview((one, host) => servedLabelOf(originalUidOf(ctx.config), one, host));
  review.add(ingress);
  const others = neighbors?.length === 0 ? [] : lookUpEach(ctx, ingresses, namespace, neighbors && namedAs(neighbors));
  for await (const other of others) {
    const className = ingressClassOf(other);
    if (other.metadata.name !== name && isEdgeClass(className, installed.get(className))) review.add(other);
    if (review.isTooLarge) break;
  }
  const problemsOf = await review.problems(async (names, visit) => {
    for await (const service of lookUpEach(ctx, services, namespace, namedAs(names))) visit(service);
  });
  return problemsOf(name);
}

async function ingressProblems(ctx: RequestContext, source: ReviewSource, ingress: KubeObject): Promise<Problem[]> {
  const { reviewIngress } = await import('../../ingress/review.ts');
  const installed = await lookUp(ctx, classes, '', ingressClassOf(ingress));
  const problems = await reviewIngress(ingress, installed, {
    services: (namespace, names) => Array.fromAsync(lookUpEach(ctx, services, namespace, namedAs(names))),
    slices: (namespace, name) => endpointSlicesOf(ctx.keyspace, { namespace, name }, { type: 'leader' }),
  });
  const shared = isEdgeClass(ingressClassOf(ingress), installed) ? await sharedProblems(ctx, source, ingress) : [];
  return [...shared, ...problems];
}

export async function ingressWarnings(ctx: RequestContext, resource: Resource, object: KubeObject): Promise<string[]> {
  const { gatewayProblems, NOT_REVIEWED, sourceFor } = await import('./gateways.ts');
  const source = sourceFor(ctx, resource, object);
  const problems: Problem[] = [];
  try {
    if (resource.group !== GATEWAY_GROUP) problems.push(...(await ingressProblems(ctx, source, object)));
    problems.push(...(await gatewayProblems(ctx, source, resource, object)));
  } catch (error) {
    // A read can be overdue only because many reviews run. If the storage is unavailable, the write itself says so.
    if (!(error instanceof UnavailableError)) throw error;
    problems.push(NOT_REVIEWED);
  }
  return [...new Set(problems.map(({ message }) => message))];
}
