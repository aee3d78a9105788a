/** The ready endpoints of EndpointSlices. */
import { int, objectAt, objectsAt, text, texts } from '../../machinery/api/fields.ts';
import type { JsonObject } from '../../machinery/api/object.ts';

export interface Backend {
  address: string;
  port: number;
  /** The endpoint's `targetRef`. */
  target: JsonObject;
}

export const shuffled = <T>(items: readonly T[]): T[] =>
  items
    .map((item) => ({ item, at: Math.random() }))
    .sort((a, b) => a.at - b.at)
    .map(({ item }) => item);

export function portNamed(holder: JsonObject, portName: string): number | undefined {
  const found = objectsAt(holder, 'ports').find(({ name, port }) => text(name) === portName && int(port) > 0);
  return found && int(found.port);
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
