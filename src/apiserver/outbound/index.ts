import { parseLeniently } from '../../machinery/meta/cidr.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import { within } from '../../protocol/within.ts';
import { withConnection } from './deadline.ts';
import {
  allowsAddress,
  allowsName,
  type Destination,
  denialOf,
  destinationOf,
  type EgressPolicy,
} from './destinations.ts';
import { edgeFetch } from './edge-limits.ts';
import { closeCalls, type EgressAddress, egressOutbound } from './egress.ts';
import type { EgressService } from './egress-protocol.ts';
import { remoteService } from './egress-remote.ts';
import { type Outbound, OutboundError } from './types.ts';

export { type Outbound, OutboundError, type OutboundRequest, unreachable } from './types.ts';

export const NO_EGRESS = 'a private authority, endpoint or identity needs the egress service';
const CLOSE_MS = 5_000;

/** Which way out a Worker has. */
export interface Ways {
  EGRESS?: Pick<Fetcher, 'fetch'>;
  EGRESS_URL?: string;
  EGRESS_KEY?: string;
  /** Set under `wrangler dev`, whose `fetch` reaches private addresses. Cloudflare's does not. */
  GUNWALE_LOCAL_FETCH?: string;
}

/**
 * The way out of this Worker: an egress service where there is one, by binding or by URL, which knows private
 * authorities and networks; otherwise the platform's `fetch`, which knows the public ones.
 */
export function outboundOf(ways: Ways, policy?: EgressPolicy, tenant?: string): Outbound {
  const service = serviceOf(ways);
  return service
    ? egressOutbound(...service, policy, tenant)
    : fetchOutbound(policy, Boolean(ways.GUNWALE_LOCAL_FETCH));
}

/** Ends a tenant's calls through the egress service. A failure is only logged: a service that is down has none. */
export async function closeEgressCalls(ways: Ways, tenant: string): Promise<void> {
  const service = serviceOf(ways);
  if (service === undefined) return;
  await within(CLOSE_MS, closeCalls(...service, tenant)).catch((error: unknown) =>
    logPlatformError("closing a cluster's streams", error),
  );
}

export function serviceOf({ EGRESS, EGRESS_URL, EGRESS_KEY }: Ways): [EgressService, EgressAddress] | undefined {
  // A binding that adds the key itself is local: the socket of `npm start`, or the gateway of a cluster's isolate.
  if (EGRESS !== undefined && EGRESS_KEY === undefined) return [EGRESS, { url: 'http://egress/' }];
  const address = { isRemote: true, ...(EGRESS_KEY !== undefined && { key: EGRESS_KEY }) };
  if (EGRESS !== undefined) return [remoteService(EGRESS), { url: 'http://egress/', ...address }];
  if (EGRESS_URL === undefined) return undefined;
  return [remoteService({ fetch: (input, init) => edgeFetch(String(input), init) }), { url: EGRESS_URL, ...address }];
}

/** A Worker cannot see what `fetch` resolves a name to, so names pass only where `fetch` reaches nothing private. */
function fetchDenial(policy: EgressPolicy, destination: Destination, isLocal: boolean): string | undefined {
  if (allowsName(policy, destination) || allowsAddress(policy, destination)) return undefined;
  if (parseLeniently(destination.host) || /^[^.]*\.?$|\.(localhost|local|internal)\.?$/.test(destination.host))
    return denialOf(destination);
  if (!isLocal) return undefined;
  return `egress to ${destination.host} is denied: "wrangler dev" cannot check its address; add it to the cluster's spec.egress.allow, or use "npm run dev"`;
}

const fetchOutbound =
  (policy: EgressPolicy | undefined, isLocal: boolean): Outbound =>
  (request) =>
    withConnection(request, (signal) => {
      const { url, method, body, authority, serverName, dial, identity, insecure } = request;
      if (authority || serverName || dial || identity || insecure) throw new OutboundError(request, NO_EGRESS);
      const denial = policy && fetchDenial(policy, destinationOf(new URL(url)), isLocal);
      if (denial) throw new OutboundError(request, denial);
      const headers = new Headers(request.headers);
      for (const [name, values] of Object.entries(request.repeated ?? {}))
        for (const value of values) headers.append(name, value);
      return edgeFetch(url, { method, signal, redirect: 'manual', cache: 'no-store', headers, ...(body && { body }) });
    });
