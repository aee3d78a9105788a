import { withConnection, withDeadline } from './deadline.ts';
import type { EgressPolicy } from './destinations.ts';
import {
  type BridgedRequest,
  type EgressService,
  type EgressTarget,
  encodeTarget,
  FAILURE_HEADER,
  GUARDED_KEY_HEADER,
  KEY_HEADER,
  REFUSED_HEADER,
  TARGET_HEADER,
  WRONG_KEY,
} from './egress-protocol.ts';
import { type Outbound, OutboundError } from './types.ts';

const OUTDATED =
  'the egress service is too old to restrict the destinations of this cluster: the operator must update it';

/** Where the egress service is. */
export interface EgressAddress {
  /** Anything but the path is up to `fetch`: a binding leads to one service only. */
  url: string;
  /** Put on every call; left out where the runtime does that. */
  key?: string;
  /** Reached over the network, so Cloudflare's limit of connections applies. */
  isRemote?: boolean;
}

/** Sends through the egress service (src/egress/index.ts), which does TLS and keeps connections open. */
export const egressOutbound =
  (
    egress: EgressService,
    { url, key, isRemote }: EgressAddress = { url: 'http://egress/' },
    policy?: EgressPolicy,
    tenant?: string,
  ): Outbound =>
  (request) =>
    (isRemote ? withConnection : withDeadline)(request, async (signal: AbortSignal, release?: () => void) => {
      const { method, headers = {}, body } = request;
      const init: RequestInit = {
        method,
        headers: {
          ...withoutReserved(headers),
          [TARGET_HEADER]: encodeTarget({ ...targetOf(request), policy, tenant }),
          ...(key && { [policy ? GUARDED_KEY_HEADER : KEY_HEADER]: key }),
        },
        signal,
        redirect: 'manual',
        ...(body === undefined ? {} : { body }),
      };
      const response = await (isRemote ? egress.fetch(url, init, release) : egress.fetch(url, init));
      const failure = response.headers.get(FAILURE_HEADER);
      if (failure === null && response.status === 403 && response.headers.has(REFUSED_HEADER))
        throw new OutboundError(
          request,
          policy && response.headers.get(REFUSED_HEADER) !== WRONG_KEY
            ? OUTDATED
            : 'the egress service refused the key',
        );
      if (failure === null) return response;
      await response.body?.cancel();
      throw new OutboundError(request, decodeURIComponent(failure));
    });

/** Throws if the service does not confirm it. */
export async function closeCalls(egress: EgressService, { url, key }: EgressAddress, tenant: string): Promise<void> {
  const headers = { [TARGET_HEADER]: encodeTarget({ close: tenant }), ...(key && { [KEY_HEADER]: key }) };
  const response = await egress.fetch(url, { method: 'POST', headers, redirect: 'manual' });
  await response.body?.cancel();
  if (response.status !== 204)
    throw new Error(`the egress service responded with ${response.status}; it may need an update`);
}

/** Proxied requests carry headers that the client chose. */
const withoutReserved = (headers: Readonly<Record<string, string>>): Record<string, string> =>
  Object.fromEntries(Object.entries(headers).filter(([name]) => !/^x-egress-(target|key|guarded-key)$/i.test(name)));

function targetOf(request: BridgedRequest): EgressTarget {
  const { url, authority, insecure, serverName, dial, identity, repeated, bridge } = request;
  return {
    url,
    ...(authority && { authority }),
    ...(insecure && { insecure }),
    ...(serverName && { serverName }),
    ...(dial && { dial }),
    ...(identity && { identity }),
    ...(repeated && { repeated }),
    ...(bridge && { bridge }),
  };
}
