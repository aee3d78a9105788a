import { StatusError, unauthorized } from '../../machinery/status/status.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { anonymous } from './anonymous.ts';
import { bearerToken } from './bearer.ts';
import { requestHeader } from './request-header.ts';
import type { Authenticated, AuthenticationDeps, Authenticator } from './types.ts';
import { websocketProtocol } from './websocket-protocol.ts';
import { clientCertificate } from './x509.ts';

/** In the order that they are asked: the first that knows the request decides. */
const authenticators: readonly Authenticator[] = [requestHeader, clientCertificate, bearerToken, websocketProtocol];

/**
 * The authentication stage: who a request comes from. A bad credential is only forgiven when another one is good;
 * else it is 401, on public paths too. Without any credential it is the anonymous user, where there is one.
 */
export async function authenticate(request: ClientRequest, deps: AuthenticationDeps): Promise<Authenticated> {
  let refused = false;
  const warnings: string[] = [];
  const warned = () => (warnings.length === 0 ? {} : { warnings });
  for (const authenticator of authenticators) {
    try {
      const result = await authenticator(request, deps);
      warnings.push(...(result?.warnings ?? []));
      if (result?.user !== undefined) return { user: result.user, ...warned() };
    } catch (error) {
      if (!(error instanceof StatusError) || error.status.code !== 401) throw error;
      refused = true;
    }
  }
  if (!refused) return { ...anonymous(deps), ...warned() };
  deps.onInvalid?.();
  throw unauthorized();
}
