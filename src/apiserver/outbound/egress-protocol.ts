import { parseJsonBytes } from '../../util/json-bytes.ts';
import type { EgressPolicy } from './destinations.ts';
import type { OutboundRequest } from './types.ts';

/**
 * How the Worker tells the egress service (src/egress/index.ts) whom to call: the call itself is the HTTP
 * request, and this header beside it says the rest.
 */
export const TARGET_HEADER = 'x-egress-target';
/** On an answer of the service itself: why there is none of the peer, percent-encoded. */
export const FAILURE_HEADER = 'x-egress-failure';
/** The status of such a response. Cloudflare would replace a 502, which earlier services send, with its own page. */
export const FAILURE_STATUS = 424;
/** On the service's failures and refusals, unless it is too old for {@link EgressCall}. */
export const VERSION_HEADER = 'x-egress-version';
/** Repeats the id of an {@link EgressCall}. The body is framed (egress-frames.ts) unless the next header is there. */
export const CALL_HEADER = 'x-egress-call';
/** The peer's status, on a response that is not framed: to HEAD, or to a WebSocket that the peer rejects. */
export const STATUS_HEADER = 'x-egress-status';
/** On the service's refusal of a call without its key. */
export const REFUSED_HEADER = 'x-egress-refused';
/** Carries the key, that shows that a call is the Worker's; `npm start` makes one for each start, which the runtime puts on. */
export const KEY_HEADER = 'x-egress-key';
/** Carries the key of a call with a policy. A service too old to enforce policies finds no key and rejects the call. */
export const GUARDED_KEY_HEADER = 'x-egress-guarded-key';
/** Value of the refusal header from a service that enforces policies. Older ones send `key`. */
export const WRONG_KEY = 'wrong-key';

/** On the response to a bridge of type `upgrade` or `log`. With 101 to the first, the peer's header lines in base64. */
export const BRIDGED_HEADER = 'x-egress-bridged';

/** WebSocket subprotocols: of exec and attach, the prefix of SPDY tunnels, and of logs as text. */
export const COMMAND_PROTOCOL = 'v5.channel.k8s.io';
/**
 * Delay between the handshake and an error that is already known. Older kubectl reads messages before it has opened its
 * streams, discards them, and then exits with 0.
 */
export const STREAM_SETUP_MS = 250;
export const TUNNEL_PREFIX = 'SPDY/3.1+';
export const BASE64_LOG_PROTOCOL = 'base64.binary.k8s.io';

/**
 * What the Worker's WebSocket is connected to, if not to a WebSocket of the peer. `path` replaces the path and query of the
 * target's URL. A service too old for bridges passes the WebSocket on to that URL.
 */
export type Bridge =
  /** The bytes of another upgraded protocol. */
  | { type: 'upgrade'; path: string; method: string; protocol: string }
  /** The body of a GET. */
  | { type: 'log'; path: string; subprotocol: string }
  /** Translated to SPDY. */
  | { type: 'remote-command' | 'port-forward' };

export interface BridgedRequest extends OutboundRequest {
  bridge?: Bridge;
}

/** Asks for a response that survives proxies and can be told from theirs. An older service ignores it. */
interface EgressCall {
  /** Random, so that a cached response has another. */
  id: string;
  /** Request headers that are not meant for the peer. */
  omit: readonly string[];
}

export interface EgressService {
  /** Calls `onConnected` if the connection stops counting against Cloudflare's limit before the peer has responded. */
  fetch(url: string, init: RequestInit, onConnected?: () => void): Promise<Response>;
}

/** Value of the target header, as base64 of JSON. */
export interface EgressTarget {
  url: string;
  policy?: EgressPolicy;
  /** The uid of the cluster that makes the call. */
  tenant?: string;
  authority?: string;
  insecure?: boolean;
  serverName?: string;
  dial?: { host: string; port: number };
  identity?: { certificate: string; key: string };
  /** Headers with a line for each value: the runtime's `fetch` would join them. */
  repeated?: Readonly<Record<string, readonly string[]>>;
  call?: EgressCall;
  bridge?: Bridge;
}

/** In place of a target: ends all calls of that tenant. An older service finds no URL and responds with 502. */
export interface EgressClose {
  close: string;
}

/** Writes a target as ASCII. One with a policy is nested, so an older service finds no URL even if a proxy adds the key. */
export function encodeTarget(target: EgressTarget | EgressClose): string {
  const bytes = new TextEncoder().encode(
    JSON.stringify('policy' in target && target.policy ? { guarded: target } : target),
  );
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));
}

/** Throws if the text is no target. */
export function decodeTarget(text: string): EgressTarget | EgressClose {
  const bytes = Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
  const sent = parseJsonBytes<EgressTarget | EgressClose | { guarded: EgressTarget }>(bytes);
  return 'guarded' in sent ? sent.guarded : sent;
}
