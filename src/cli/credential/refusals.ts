/** Why an attempt to sign in has failed. */

import * as oidc from 'openid-client';
import { UnreachableError } from '../shared/http.ts';

/** An OAuth error code and its description. */
class Refusal extends Error {
  readonly code: string;

  constructor(code: string, description?: string | null) {
    super([code, description].filter(Boolean).join(': '));
    this.code = code;
  }
}

/** For the query that a provider redirects with. */
export function throwIfRefused(query: URLSearchParams): void {
  if (query.has('error')) throw new Refusal(query.get('error')!, query.get('error_description'));
}

/** What was refused. After `final`, no other attempt would help, or the user wants none. */
export type Refused = 'scope' | 'parameter' | 'flow' | 'final';

function refusalOf(error: Error): Refusal | undefined {
  if (error instanceof oidc.ResponseBodyError) return new Refusal(error.error, error.error_description);
  return error instanceof Refusal ? error : undefined;
}

export const isUnreachable = (error: Error): boolean => error.cause instanceof UnreachableError;

export function whatWasRefused(error: Error): Refused {
  const refusal = refusalOf(error);
  if (refusal === undefined) return isUnreachable(error) ? 'final' : 'flow';
  const { code, message } = refusal;
  // Keycloak refuses offline tokens with `not_allowed`, and Okta's access policies with `access_denied`.
  if (/scope|offline|policy evaluation/i.test(message)) return 'scope';
  if (/^(unauthorized_client|invalid_client|unsupported_\w+)$/.test(code)) return 'flow';
  if (/consent|admin/i.test(message)) return 'parameter';
  return ['access_denied', 'authorization_declined', 'expired_token'].includes(code) ? 'final' : 'parameter';
}

/** Only messages: the library's errors also hold responses, with their tokens. */
export function reasonOf(error: Error): string {
  const { cause, message } = refusalOf(error) ?? error;
  if (cause instanceof UnreachableError) return cause.message;
  if (cause instanceof Response)
    return `the provider responded with ${cause.status}, and not as OpenID Connect requires`;
  // A parser's message quotes its input.
  return cause instanceof Error && !(cause instanceof SyntaxError) ? `${message}: ${cause.message}` : message;
}
