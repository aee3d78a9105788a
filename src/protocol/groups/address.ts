import type { Bindings } from '../bindings.ts';
import { Channel, type Keep } from '../wire/channel.ts';
import { decodeResponse } from '../wire/messages.ts';
import type { Caller } from '../wire/operations.ts';
import { CALL_HEADER, encodeCallHeader, PROTOCOL_VERSION } from '../wire/version.ts';
import { within } from '../within.ts';
import { deployedPlacement, type Location, locationOf, placementOf, tenantObject } from './placement.ts';

/** How long a replica may take to open a connection. */
export const DIAL_MS = 2_000;
/** Calls may wait for an isolate's connection, so its dial has as long as a call between regions. */
const SHARED_DIAL_MS = 4_000;
/** The runtime's retries outlast those times. Without them the caller sees a failure at once, and tries another replica. */
const NO_RETRIES = { maxRetries: 0 };

/** Name of a replica's Durable Object: a permanent id. */
export function replicaName(tenant: string, shard: string, id: number): string {
  return `${tenant}/${shard}/${id}`;
}

/** The number of *slots*, the processes or locations that replica ids cycle through; 0 if there are none. */
export function slotCount(env: Bindings): number {
  return Number(env.GUNWALE_REPLICA_SLOTS ?? placementOf(env)?.replicas ?? 0);
}

/**
 * A replica's slot follows from its id: of three slots, the first has 1, 4, 7 and so on. A process owns a slot and not
 * an id, so replacing a replica needs no new configuration.
 */
export function slotOf(env: Bindings, id: number): number {
  const slots = slotCount(env);
  return slots > 0 ? ((id - 1) % slots) + 1 : id;
}

/** The lowest id above `highest` in a slot. Without slots, the next id. */
export function spareId(env: Bindings, highest: number, slot: number): number {
  const slots = slotCount(env);
  return slots > 0 ? highest + 1 + ((((slot - highest - 1) % slots) + slots) % slots) : highest + 1;
}

/** Whether this process owns a replica: all of them unless `GUNWALE_OWN_REPLICAS` lists some slots. */
export function ownsReplica(env: Bindings, id: number): boolean {
  return env.REPLICA !== undefined && ownedSlots(env)?.includes(slotOf(env, id)) !== false;
}

function ownedSlots(env: Bindings): unknown[] | undefined {
  return env.GUNWALE_OWN_REPLICAS === undefined ? undefined : (JSON.parse(env.GUNWALE_OWN_REPLICAS) as unknown[]);
}

export interface ReplicaLink extends Caller {
  /** Opens a WebSocket. */
  upgrade(operation: string, signal: AbortSignal): Promise<Response>;
}

/** What a replica's Durable Object offers within its process. */
export interface ReplicaCalls {
  call(operation: string, body: Uint8Array, header?: string): Promise<Uint8Array>;
}

/**
 * The link to a replica: straight to its Durable Object where it lives in this process, else through the service that
 * leads to the gateway of the process that owns it. Throws TypeError when the configuration names neither. A replica
 * passes the callee's `depth` in the chain of invocations. `location` matters only to an object's first call.
 */
export function linkTo(
  env: Bindings,
  tenant: string,
  shard: string,
  id: number,
  depth?: number,
  location?: Location,
): ReplicaLink {
  const deployed = deployedPlacement(env, tenant);
  const hint = location ?? (deployed && locationOf(deployed, id));
  const header = encodeCallHeader(depth);
  const headers = { [CALL_HEADER]: header };
  const url = (operation: string) => `http://replica/${replicaName(tenant, shard, id)}/${operation}`;
  const own = ownsReplica(env, id)
    ? tenantObject(env, env.REPLICA!, tenant, replicaName(tenant, shard, id), hint, NO_RETRIES)
    : undefined;
  const fetcher: Pick<Fetcher, 'fetch'> | undefined = own ?? env[`REPLICA_PROCESS_${slotOf(env, id)}`];
  if (fetcher === undefined) throw new TypeError(`no route to replica ${id}`);
  return {
    upgrade: (operation, signal) =>
      fetcher.fetch(url(operation), { headers: { ...headers, Upgrade: 'websocket' }, signal }),
    async call(operation, body, timeoutMs) {
      if (own !== undefined) return within(timeoutMs, (own as unknown as ReplicaCalls).call(operation, body, header));
      // Not AbortSignal.timeout: its timer runs on after the response, and keeps the caller's object in memory.
      const abort = new AbortController();
      const timer = setTimeout(() => abort.abort(), timeoutMs);
      try {
        const response = await fetcher.fetch(url(operation), { method: 'POST', headers, body, signal: abort.signal });
        const bytes = new Uint8Array(await response.arrayBuffer());
        if (response.status !== 200) throw new Error(`replica ${id} answered with ${response.status}`);
        return bytes;
      } finally {
        clearTimeout(timer);
      }
    },
  };
}

/** Calls to a replica over one connection. `link` is called for each new connection. */
export function channelTo(link: () => ReplicaLink, keep: Keep, opened: () => void): Channel {
  return new Channel({ dial: () => dialCalls(link(), SHARED_DIAL_MS), dialMs: SHARED_DIAL_MS, keep, opened });
}

/** Opens the socket of a {@link Channel}. */
export async function dialCalls(link: ReplicaLink, timeoutMs: number = DIAL_MS): Promise<WebSocket> {
  const abort = new AbortController();
  const upgrade = link.upgrade('calls', abort.signal);
  const response = await within(timeoutMs, upgrade).catch((error) => {
    // Only on failure: the signal would also end a socket that opened. A pending dial may hold one of six connections.
    abort.abort();
    // A socket that opens after the timeout would keep the replica in memory.
    upgrade.then(closeUnused).catch(() => undefined);
    throw error;
  });
  if (response.webSocket !== null) return response.webSocket;
  const body = new Uint8Array(await response.arrayBuffer());
  const rejection = response.status === 200 ? decodeResponse(body) : undefined;
  if (rejection?.status === 'unsupportedVersion')
    throw new Error(`the replica reads protocol versions up to ${rejection.revision}, not ${PROTOCOL_VERSION}`);
  throw new Error(`the replica takes no calls: ${rejection?.status ?? response.status}`);
}

function closeUnused({ webSocket }: Response): void {
  webSocket?.accept();
  webSocket?.close(1000, 'too late');
}

/** Takes a replica's URL apart; the operation keeps its query. Undefined for any other URL. */
export function parseReplicaUrl(url: string): { name: string; id: number; operation: string } | undefined {
  const match = /^https?:\/\/[^/]+\/([^/?]+\/[^/?]+\/(\d+))\/([a-z]+(?:\?.*)?)$/.exec(url);
  return match === null ? undefined : { name: match[1]!, id: Number(match[2]), operation: match[3]! };
}
