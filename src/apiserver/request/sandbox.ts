/** Keeps untrusted responses away from the host's origin, which the console and all clusters share. */
import type { ClientRequest } from './client-request.ts';

/** A browser applies these to the whole host. */
const HOST_WIDE = [
  'accept-ch',
  'alt-svc',
  'clear-site-data',
  'nel',
  'report-to',
  'secure-session-registration',
  'service-worker-allowed',
  'set-cookie',
  'set-cookie2',
  'set-login',
  'strict-transport-security',
  'use-as-dictionary',
];
/** Without `allow-same-origin`, the page runs in an origin of its own. */
const SANDBOX = 'sandbox allow-scripts allow-forms allow-popups allow-modals allow-downloads';
const FROM_LOOPBACK = /^(127\.0\.0\.1|::1)\s*(,|$)/;

/** True of requests through `kubectl proxy`. */
export const isForwardedFromLoopback = ({ headers }: Pick<ClientRequest, 'headers'>): boolean =>
  FROM_LOOPBACK.test(headers.get('x-forwarded-for') ?? '');

/** For every status and content type, because a 304 replaces cached headers. */
export function applySandbox(headers: Headers): void {
  for (const name of HOST_WIDE) headers.delete(name);
  const policy = headers.get('content-security-policy');
  // It comes first, so that no other policy can swallow it.
  if (policy?.split(',', 1)[0] !== SANDBOX)
    headers.set('content-security-policy', policy ? `${SANDBOX}, ${policy}` : SANDBOX);
}

/** The header lines of a 101 response, in base64, without those that apply to the whole host. */
export function sandboxedUpgradeLines(encoded: string): string {
  const lines = atob(encoded).split(/\r\n?|\n/);
  return btoa(lines.filter((line) => !HOST_WIDE.includes(line.split(':', 1)[0]!.trim().toLowerCase())).join('\r\n'));
}
