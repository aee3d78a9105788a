/** The endpoints to which the Service proxy may forward a request. */
import { isEnabled } from '../../machinery/api/features.ts';
import { int, objectAt, objectsAt, text, texts } from '../../machinery/api/fields.ts';
import type { JsonObject } from '../../machinery/api/object.ts';
import { notFound } from '../../machinery/status/status.ts';
import { builtinRow, lookUp } from '../admission/lookup.ts';
import type { RequestContext } from '../context/context.ts';
import { endpointSlicesOf } from '../outbound/service.ts';

const endpoints = builtinRow('v1', 'endpoints');

export interface Backend {
  address: string;
  port: number;
  /** The endpoint's `targetRef`. */
  target: JsonObject;
}

interface Backends {
  /** The ready ones, in the order in which to try them. */
  backends: Backend[];
  /** What an error calls the Service. */
  shownName: string;
}

const shuffled = <T>(items: readonly T[]): T[] =>
  items
    .map((item) => ({ item, at: Math.random() }))
    .sort((a, b) => a.at - b.at)
    .map(({ item }) => item);

function portNamed(holder: JsonObject, portName: string): number | undefined {
  const found = objectsAt(holder, 'ports').find(({ name, port }) => text(name) === portName && int(port) > 0);
  return found && int(found.port);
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

/** In random order, but those of the cluster's primary IP family first. */
export function readyBackends(slices: readonly JsonObject[], portName: string, serviceRange = ''): Backend[] {
  const [primaryRange = ''] = serviceRange.split(',');
  const primary = primaryRange.includes(':') ? 'IPv6' : 'IPv4';
  const rank = ({ addressType }: JsonObject) => (addressType === primary ? 0 : 1);
  return shuffled(slices)
    .sort((a, b) => rank(a) - rank(b))
    .flatMap((slice) => {
      const port = portNamed(slice, portName);
      if (port === undefined) return [];
      return shuffled(objectsAt(slice, 'endpoints'))
        .filter((one) => objectAt(one, 'conditions').ready !== false)
        .map((one) => ({ address: texts(one.addresses)[0] ?? '', port, target: objectAt(one, 'targetRef') }));
    });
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
