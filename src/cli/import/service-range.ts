/** Finds the source's Service range. */
import { DEFAULT_SERVICE_RANGE } from '../../apiserver/config/fields/network.ts';
import { at, texts } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { type Cidr, canonicalText, masked, parseLeniently } from '../../machinery/meta/cidr.ts';
import { isLocalFailure, type Source } from './source.ts';
import type { Staging } from './staging.ts';

const PREFIX_LENGTHS = { 4: { shortest: 8, longest: 24 }, 6: { shortest: 64, longest: 112 } } as const;

export const addressesOf = (service: KubeObject): Cidr[] =>
  texts(at(service, 'spec', 'clusterIPs')).flatMap((address) => parseLeniently(address) ?? []);

function* services(staging: Staging, own: KubeObject | undefined): Generator<KubeObject, void> {
  // `default/kubernetes` comes first, since it has the primary IP family.
  if (own !== undefined) yield own;
  for (const { object } of staging.entries('/registry/services/specs/')) yield object;
}

/** The Service `default/kubernetes`, which `--namespaces` may have left out. Undefined if it cannot be read. */
export async function readOwnService(source: Source): Promise<KubeObject | undefined> {
  const service = await source.get('/api/v1/namespaces/default/services/kubernetes').catch((error: unknown) => {
    if (!isLocalFailure(error)) throw error;
  });
  return service as KubeObject | undefined;
}

/** That of the default ServiceCIDR. Before Kubernetes 1.33 there is none, so it is a range around all Services. */
export function serviceRangeOf(staging: Staging, own: KubeObject | undefined): string {
  for (const { object } of staging.entries('/registry/servicecidrs/'))
    if (object.metadata.name === 'kubernetes') return texts(at(object, 'spec', 'cidrs')).join();
  const ranges = new Map<4 | 6, Cidr>();
  for (const service of services(staging, own))
    for (const ip of addressesOf(service)) {
      const { shortest, longest } = PREFIX_LENGTHS[ip.family];
      const range = ranges.get(ip.family) ?? { ...ip, length: longest };
      while (range.length > shortest && masked({ ...range, address: ip.address }) !== masked(range)) range.length--;
      ranges.set(ip.family, range);
    }
  return [...ranges.values()].map(canonicalText).join() || DEFAULT_SERVICE_RANGE;
}
