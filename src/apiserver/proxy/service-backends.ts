/** The endpoints to which the Service proxy may forward a request. */

import { isEnabled } from '../../machinery/api/features.ts';
import { objectAt, objectsAt, text } from '../../machinery/api/fields.ts';
import { notFound } from '../../machinery/status/status.ts';
import { builtinRow, lookUp } from '../admission/lookup.ts';
import type { RequestContext } from '../context/context.ts';
import { endpointSlicesOf } from '../outbound/service.ts';
import { type Backend, portNamed, readyBackends, shuffled } from './ready-backends.ts';

const endpoints = builtinRow('v1', 'endpoints');

interface Backends {
  /** The ready ones, in the order in which to try them. */
  backends: Backend[];
  /** What an error calls the Service. */
  shownName: string;
}

async function fromEndpoints(ctx: RequestContext, name: string, portName: string, id: string): Promise<Backends> {
  const found = await lookUp(ctx, endpoints, ctx.info.namespace, name);
  if (found === undefined) throw notFound({ group: '', name: 'services' }, name);
  const subsets = objectsAt(found, 'subsets');
  const backends = shuffled(subsets).flatMap((subset) => {
    const port = portNamed(subset, portName);
    if (port === undefined) return [];
    const addresses = shuffled(objectsAt(subset, 'addresses'));
    return addresses.map((one) => ({ address: text(one.ip), port, target: objectAt(one, 'targetRef') }));
  });
  return { backends, shownName: subsets.length === 0 ? name : id };
}

async function fromSlices(ctx: RequestContext, name: string, portName: string): Promise<Backends> {
  const slices = await endpointSlicesOf(ctx.keyspace, { namespace: ctx.info.namespace, name }, { type: 'leader' });
  return { backends: readyBackends(slices, portName, ctx.config.serviceClusterIPRange), shownName: name };
}

/** `id` is the Service as the request names it, with scheme and port. Throws 404 where Endpoints are read and missing. */
export const backendsOf = (ctx: RequestContext, name: string, portName: string, id: string): Promise<Backends> =>
  isEnabled(ctx.config, 'ServiceProxyUsesEndpointSlices')
    ? fromSlices(ctx, name, portName)
    : fromEndpoints(ctx, name, portName, id);
