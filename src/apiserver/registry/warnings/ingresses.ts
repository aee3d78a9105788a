/** Warns the author of an Ingress of what the edge cannot honor. */

import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { ingressClassOf } from '../../../machinery/meta/ingress.ts';
import { builtinRow, lookUp, lookUpEach, namedAs } from '../../admission/lookup.ts';
import type { RequestContext } from '../../context/context.ts';
import { endpointSlicesOf } from '../../outbound/service.ts';

const classes = builtinRow('networking.k8s.io/v1', 'ingressclasses');
const services = builtinRow('v1', 'services');

export const isReviewed = ({ config }: RequestContext, { group, resource }: Resource): boolean =>
  config.ingress !== 'off' && group === 'networking.k8s.io' && resource === 'ingresses';

export async function ingressWarnings(ctx: RequestContext, ingress: KubeObject): Promise<string[]> {
  const { reviewIngress } = await import('../../ingress/review.ts');
  const installed = await lookUp(ctx, classes, '', ingressClassOf(ingress));
  const problems = await reviewIngress(ingress, installed, {
    services: (namespace, names) => Array.fromAsync(lookUpEach(ctx, services, namespace, namedAs(names))),
    slices: (namespace, name) => endpointSlicesOf(ctx.keyspace, { namespace, name }, { type: 'leader' }),
  });
  return problems.map(({ message }) => message);
}
