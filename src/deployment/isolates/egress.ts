/** Passes an isolate's calls on to the egress service, whose key and address stay in the shared Worker. */
import {
  decodeTarget,
  type EgressTarget,
  encodeTarget,
  GUARDED_KEY_HEADER,
  KEY_HEADER,
  TARGET_HEADER,
} from '../../apiserver/outbound/egress-protocol.ts';
import { serviceOf } from '../../apiserver/outbound/index.ts';
import type { Bindings } from '../../protocol/bindings.ts';
import { traitsOf } from '../../protocol/cluster-traits.ts';

/** The service keeps connections by tenant, and can close a tenant's streams, so the gateway names the tenant. */
function ownTarget(header: string, uid: string): EgressTarget {
  const sent = decodeTarget(header);
  if ('close' in sent) throw new Error('an isolate may not close streams');
  const { policy, ...target } = sent;
  const allow = policy?.allow ?? (traitsOf(uid).trusted ? undefined : []);
  return { ...target, tenant: uid, ...(allow && { policy: { tenant: uid, allow } }) };
}

export function forwardEgress(
  env: Bindings,
  uid: string,
  { method, headers, body, signal }: Request,
): Promise<Response> {
  const [service, { url, key }] = serviceOf(env)!;
  const target = ownTarget(headers.get(TARGET_HEADER) ?? '', uid);
  headers.set(TARGET_HEADER, encodeTarget(target));
  for (const name of [KEY_HEADER, GUARDED_KEY_HEADER]) headers.delete(name);
  if (key) headers.set(target.policy ? GUARDED_KEY_HEADER : KEY_HEADER, key);
  return service.fetch(url, { method, headers, body, signal, redirect: 'manual' });
}
