import { unauthorized } from '../../machinery/status/status.ts';
import type { ClientHeaders } from '../request/client-request.ts';
import { requireToken } from './bearer.ts';
import type { Authenticator } from './types.ts';

/** Subprotocol in which a WebSocket client hands over its token, which browsers let it put nowhere else. */
export const BEARER_PROTOCOL = 'base64url.bearer.authorization.k8s.io.';

const protocolsOf = (headers: ClientHeaders): string[] =>
  (headers.get('sec-websocket-protocol') ?? '').split(',').map((protocol) => protocol.trim());

/** Subprotocols that a WebSocket client offers, without the one that carries its token: it is never chosen, nor passed on. */
export const offeredProtocols = (headers: ClientHeaders): string[] =>
  protocolsOf(headers).filter((protocol) => protocol !== '' && !protocol.startsWith(BEARER_PROTOCOL));

/** The text that unpadded base64url stands for. Throws Unauthorized for what is none, or no UTF-8. */
function decoded(encoded: string): string {
  try {
    if (!/^[A-Za-z0-9_-]*$/.test(encoded)) throw new TypeError('no base64url');
    const binary = atob(encoded.replaceAll('-', '+').replaceAll('_', '/'));
    const bytes = Uint8Array.from(binary, (c) => c.charCodeAt(0));
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    throw unauthorized();
  }
}

/**
 * A token among the subprotocols of a WebSocket request, beside one at least that can be chosen. Throws Unauthorized for
 * a token that is unreadable, repeated, alone, or that nobody takes.
 */
export const websocketProtocol: Authenticator = async ({ headers }, deps) => {
  if (headers.get('upgrade')?.toLowerCase() !== 'websocket') return undefined;
  const protocols = protocolsOf(headers);
  const carrying = protocols.filter((protocol) => protocol.startsWith(BEARER_PROTOCOL));
  if (carrying.length > 1) throw unauthorized();
  const token = decoded(carrying[0]?.slice(BEARER_PROTOCOL.length) ?? '');
  if (token === '') return undefined;
  if (carrying.length === protocols.length) throw unauthorized();
  return requireToken(token, deps);
};
