/**
 * Ends the proxied streams of an issued credential when it is revoked or expires. The runtime stops a request's code once it
 * only forwards a backend's body, so these streams have to pass through the Worker. WebSockets are left alone: a Worker
 * cannot pause one, so relaying them would break large transfers such as `kubectl cp`.
 */

import type { Keyspace } from '../../protocol/storage/keyspace.ts';
import { contentLength } from '../../util/content-length.ts';
import { revocationOf } from '../authn/revocation.ts';
import type { RequestContext } from '../context/context.ts';
import type { Outbound } from '../outbound/index.ts';
import { type IssuedCredential, remainingMs } from '../policy/issued-credentials.ts';
import { COMPRESSED } from './headers.ts';

/** A shorter response is not worth a watch of its credential. */
const UNWATCHED_MS = 500;
const MAX_TIMER_MS = 2 ** 31 - 1;

/** `ctx.outbound`, for a response that goes on to the client. */
export function revocableOutbound({ outbound, policy, now, request }: RequestContext): Outbound {
  if (policy.endsWith === undefined) return outbound;
  const { endsWith, bare } = policy;
  return async (sent) => {
    const backend = new AbortController();
    const lifetime = lifetimeOf(endsWith, bare.records, now());
    const end = (): void => lifetime.abort();
    const disconnect = (): void => backend.abort();
    lifetime.signal.addEventListener('abort', disconnect);
    request.signal.addEventListener('abort', end);
    const signal = AbortSignal.any([request.signal, backend.signal]);
    const response = await outbound({ ...sent, signal }).catch((error: unknown) => {
      end();
      throw error;
    });
    const { webSocket, body, headers, status, statusText } = response;
    if (webSocket || body === null || sent.method === 'HEAD') {
      lifetime.signal.removeEventListener('abort', disconnect);
      end();
      return response;
    }
    const { readable, writable } = pipeFor(headers);
    body.pipeTo(writable).then(end, end);
    return new Response(readable, { status, statusText, headers });
  };
}

/** Keeps the response's length, unless reading the body decompresses it. */
export function pipeFor(headers: Headers): IdentityTransformStream {
  const length = COMPRESSED.test(headers.get('content-encoding') ?? '') ? undefined : contentLength(headers);
  return length === undefined ? new IdentityTransformStream() : new FixedLengthStream(length);
}

/** Aborted when the credential ends. The caller aborts it when the stream ends first. */
export function lifetimeOf(credential: IssuedCredential, keyspace: Keyspace, now: Date): AbortController {
  const lifetime = new AbortController();
  const end = (): void => lifetime.abort();
  const expiry = setTimeout(end, Math.min(remainingMs(credential, now), MAX_TIMER_MS));
  const watch = setTimeout(() => revocationOf(credential, keyspace, lifetime.signal).then(end, end), UNWATCHED_MS);
  lifetime.signal.addEventListener('abort', () => {
    clearTimeout(expiry);
    clearTimeout(watch);
  });
  return lifetime;
}
